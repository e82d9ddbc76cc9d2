// Package connect creates the SDK's clients from the command's settings.
package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/address"
)

// OwnEndpoint is the [Clients.Endpoint] that selects S3's own endpoint whatever the SDK's settings say.
const OwnEndpoint = rules.AWSEndpoint

// Clients has the settings that take precedence over the SDK's own. It is safe for concurrent use.
type Clients struct {
	Endpoint, DynamoDBEndpoint string
	Region, Profile            string
	// DynamoDBRegion is the Region of the table's ARN, if any. It replaces Region for DynamoDB.
	DynamoDBRegion string
	// OfRun means that Endpoint is a surrounding run's, and was not given for this command.
	OfRun bool
	// CABundle is the name of a file with the certificates to trust.
	CABundle string
	// Addressing is auto, path or virtual.
	Addressing       string
	ExpectedOwner    string
	RequestPayer     bool
	NoVerify, NoSign bool
	// Log gets the SDK's messages, at debug level.
	Log *slog.Logger
	// HTTP, unless nil, takes the place of the network. It is for tests.
	HTTP aws.HTTPClient
	// RetryBudget, unless nil, is the command's.
	RetryBudget *site.RetryBudget
	// DynamoDBTimeout, unless zero, limits a call to DynamoDB with the SDK's retries. Set it before the first call.
	DynamoDBTimeout time.Duration

	mu  sync.Mutex
	cfg *aws.Config

	regions address.Regions

	silentAttempts atomic.Int64 // since DynamoDB's last response
}

// Config reads the SDK's configuration once, since each copy would fetch credentials of its own.
func (c *Clients) Config(ctx context.Context) (aws.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg != nil {
		return *c.cfg, nil
	}
	switch c.Addressing {
	case "", "auto", "path", "virtual":
	default:
		return aws.Config{}, usage.Errorf("--addressing %q is not one of auto, path, virtual; it may come from S3FENCE_ADDRESSING", c.Addressing)
	}
	opts := []func(*config.LoadOptions) error{
		config.WithRegion(c.Region), config.WithSharedConfigProfile(c.Profile),
		config.WithLogger(awsenv.Logger(ctx, c.Log)),
		// A server that never responds must not block a command forever. Package engine finds out whether the request was applied.
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(tune, c.trust)),
	}
	if c.CABundle != "" {
		pem, err := readBundle(c.CABundle)
		if err != nil {
			return aws.Config{}, err
		}
		opts = append(opts, func(o *config.LoadOptions) error {
			o.CustomCABundle = bytes.NewReader(pem) // anew for each use of the options
			return nil
		})
	}
	if c.HTTP != nil {
		opts = append(opts, config.WithHTTPClient(c.HTTP))
	}
	if c.NoSign {
		opts = append(opts, config.WithCredentialsProvider(aws.AnonymousCredentials{}))
	}
	cfg, err := loadAWS(ctx, opts...)
	if err == nil { // this endpoint defaults to that of all services
		err = address.CheckEndpoint(aws.ToString(sts.NewFromConfig(cfg).Options().BaseEndpoint))
	}
	if err == nil {
		c.cfg = &cfg
	}
	return cfg, err
}

// SigningWith returns clients like c that have other credentials.
func (c *Clients) SigningWith(ctx context.Context, credentials aws.CredentialsProvider) (*Clients, error) {
	cfg, err := c.Config(ctx)
	cfg.Credentials = credentials
	return &Clients{
		Endpoint: c.Endpoint, DynamoDBEndpoint: c.DynamoDBEndpoint, DynamoDBRegion: c.DynamoDBRegion, Addressing: c.Addressing,
		ExpectedOwner: c.ExpectedOwner, RequestPayer: c.RequestPayer, Log: c.Log, cfg: &cfg,
	}, err
}

// S3 returns a client for S3.
func (c *Clients) S3(ctx context.Context) (*s3.Client, error) {
	cfg, err := c.Config(ctx)
	if err != nil {
		return nil, err
	}
	if c.OfRun {
		if err := awsenv.CheckProfile(awsenv.Environ(), c.Profile); err != nil {
			return nil, err
		}
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) {
		switch c.Endpoint {
		case "":
		case OwnEndpoint:
			o.BaseEndpoint = nil
		default:
			o.BaseEndpoint = &c.Endpoint
		}
		o.HTTPClient = rotating(c.bounded(o.HTTPClient), cfg.Credentials)
		o.HTTPSignerV4 = newFreshSigner(v4.SignerOptions{DisableURIPathEscaping: true})
		o.UsePathStyle = c.Addressing == "path" || (c.Addressing != "virtual" && o.BaseEndpoint != nil)
		// The SDK would log a line for each object that was stored without a checksum.
		o.DisableLogOutputChecksumValidationSkipped = true
		o.Region = cmp.Or(o.Region, address.FirstRegion)
		if c.RequestPayer { // here, since doctor also sends requests that bypass our own store
			o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue("X-Amz-Request-Payer", "requester"))
		}
		if c.ExpectedOwner != "" {
			o.APIOptions = append(o.APIOptions, smithyhttp.SetHeaderValue("X-Amz-Expected-Bucket-Owner", c.ExpectedOwner))
		}
	})
	return client, checkAddress(client.Options().Region, client.Options().BaseEndpoint)
}

// Bucket returns a client for one bucket, in whatever region that is.
func (c *Clients) Bucket(ctx context.Context, name string) (*s3.Client, error) {
	client, err := c.S3(ctx)
	if err != nil {
		return nil, err
	}
	return c.regions.Client(client, name), nil
}

// regionOr returns the region that other endpoints expect if the user named none.
func regionOr(region string, endpoint *string) string {
	if region == "" && endpoint != nil {
		return address.FirstRegion
	}
	return region
}

// ErrRegion means that there is no usable region, which is part of the host's name.
var ErrRegion = errors.New("no AWS region")

var regionName = regexp.MustCompile(`^[a-zA-Z0-9-]+$`)

// checkAddress refuses the settings with which a client can't send a request.
func checkAddress(region string, endpoint *string) error {
	return cmp.Or(address.CheckEndpoint(aws.ToString(endpoint)), checkRegion(region, endpoint))
}

// checkRegion refuses a region that can't be part of a host name. The SDKs would say
// "Invalid region" or "not a valid host label", even for a missing region, without saying
// where it comes from.
func checkRegion(region string, endpoint *string) error {
	const from = "it is taken from --region, AWS_REGION, AWS_DEFAULT_REGION, or the region of the profile in ~/.aws/config (AWS_CONFIG_FILE)"
	switch {
	case region == "":
		return fmt.Errorf("%w: none is given; %s", ErrRegion, from)
	case endpoint == nil && !regionName.MatchString(region): // with an endpoint, it is only used to sign
		return fmt.Errorf("%w: %q is not the name of a region; %s", ErrRegion, region, from)
	}
	return nil
}

// trust makes a transport trust any certificate, if the user asked for that.
func (c *Clients) trust(t *http.Transport) {
	if c.NoVerify {
		if t.TLSClientConfig == nil {
			t.TLSClientConfig = new(tls.Config)
		}
		t.TLSClientConfig.InsecureSkipVerify = true
	}
}

// maxBundle limits the bytes of a file of certificates. A system's takes about 200 KiB.
const maxBundle = 16 << 20

// readBundle reads a file of certificates, which the SDK would read to any length, and only
// without a byte order mark.
func readBundle(name string) ([]byte, error) {
	f, err := os.Open(awsenv.Environ().Expand(name))
	if err != nil {
		return nil, fmt.Errorf("read the CA bundle: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(usage.Text(f), maxBundle+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the CA bundle: %w", err)
	case len(b) > maxBundle:
		return nil, usage.Errorf("%s is larger than 16 MiB: --ca-bundle and AWS_CA_BUNDLE name a file of PEM certificates", name)
	case !x509.NewCertPool().AppendCertsFromPEM(b):
		return nil, fmt.Errorf("%s contains no certificate: --ca-bundle and AWS_CA_BUNDLE name a file of PEM certificates", name)
	}
	return b, nil
}
