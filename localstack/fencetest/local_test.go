package fencetest_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/localstack/fencetest"
)

// offline returns a configuration whose HTTP client is a stub. It fails t if a client sends a request or loads
// credentials, which can take requests too.
func offline(t *testing.T, region string) aws.Config {
	return aws.Config{
		Region: region, RetryMaxAttempts: 1,
		HTTPClient: smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			t.Error("sent a request to", r.URL)
			return nil, errors.ErrUnsupported
		}),
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			t.Error("loaded credentials")
			return aws.Credentials{}, errors.ErrUnsupported
		}),
	}
}

// wantFailure calls Bucket and Table, whose failures must contain want.
func wantFailure(t *testing.T, want string, s3Client *s3.Client, dynamoClient *dynamodb.Client) {
	t.Helper()
	for name, test := range map[string]func(testing.TB){
		"Bucket": func(u testing.TB) { fencetest.Bucket(u, s3Client) },
		"Table":  func(u testing.TB) { fencetest.Table(u, dynamoClient) },
	} {
		if u := runUserTest(t, test); !strings.Contains(u.failure, want) {
			t.Errorf("%s: got %q, want %q", name, u.failure, want)
		}
	}
}

// sdkRegions returns a region of each partition that the SDK knows, so that a new partition fails the test.
func sdkRegions(t *testing.T) (regions []string) {
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/aws/aws-sdk-go-v2").Output()
	check(t, err)
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "internal/endpoints/awsrulesfn/partitions.json"))
	check(t, err)
	var file struct {
		Partitions []struct {
			Outputs struct{ ImplicitGlobalRegion string }
		}
	}
	check(t, json.Unmarshal(text, &file))
	for _, p := range file.Partitions {
		regions = append(regions, p.Outputs.ImplicitGlobalRegion)
	}
	if len(regions) < 8 {
		t.Fatalf("found only %q", regions)
	}
	return regions
}

func TestEveryPartitionIsRefused(t *testing.T) {
	for _, region := range sdkRegions(t) {
		for _, dualStack := range []aws.DualStackEndpointState{aws.DualStackEndpointStateDisabled, aws.DualStackEndpointStateEnabled} {
			for _, fips := range []aws.FIPSEndpointState{aws.FIPSEndpointStateDisabled, aws.FIPSEndpointStateEnabled} {
				cfg := offline(t, region)
				s3Client := s3.NewFromConfig(cfg, func(o *s3.Options) {
					o.EndpointOptions.UseDualStackEndpoint = dualStack
					if !strings.HasPrefix(region, "cn-") { // S3 has no FIPS endpoint there
						o.EndpointOptions.UseFIPSEndpoint = fips
					}
				})
				wantFailure(t, " is AWS", s3Client, dynamodb.NewFromConfig(cfg, func(o *dynamodb.Options) {
					o.EndpointOptions.UseDualStackEndpoint = dualStack
					o.EndpointOptions.UseFIPSEndpoint = fips
					o.EndpointDiscovery.EnableEndpointDiscovery = aws.EndpointDiscoveryEnabled
					o.AccountIDEndpointMode = aws.AccountIDEndpointModeRequired
				}))
			}
		}
	}
}

// A resolver computes a client's endpoint.
type resolver[P any] struct{ endpoint func(P) string }

func resolveWith[P any](endpoint func(P) string) *resolver[P] { return &resolver[P]{endpoint} }

func (r *resolver[P]) ResolveEndpoint(_ context.Context, params P) (smithyendpoints.Endpoint, error) {
	u, err := url.Parse(r.endpoint(params))
	return smithyendpoints.Endpoint{URI: *u}, err
}

func TestExplicitEndpointsOfAWSAreRefused(t *testing.T) {
	for _, endpoint := range []string{
		"https://s3.amazonaws.com",
		"https://S3.US-EAST-1.AMAZONAWS.COM",
		"http://s3.us-east-1.amazonaws.com.:80/",
		"https://bucket.vpce-0a1b2c3d-4e5f.s3.us-east-1.vpce.amazonaws.com",
		"https://vpce-0a1b2c3d-4e5f.dynamodb.cn-north-1.vpce.amazonaws.com.cn",
		"https://111122223333.ddb.us-east-1.amazonaws.com",
		"https://111122223333.ddb.us-east-1.api.aws",
		"https://s3express-use1-az4.us-east-1.amazonaws.com",
		"https://s3express-control.us-east-1.amazonaws.com",
		"https://s3.eusc-de-east-1.amazonaws.eu.",
	} {
		t.Run(endpoint, func(t *testing.T) {
			cfg := offline(t, "us-east-1")
			cfg.BaseEndpoint = &endpoint
			wantFailure(t, " is AWS", s3.NewFromConfig(cfg), dynamodb.NewFromConfig(cfg))

			cfg.BaseEndpoint = new("http://127.0.0.1:1") // the resolvers ignore it
			wantFailure(t, " is AWS",
				s3.NewFromConfig(cfg, s3.WithEndpointResolverV2(resolveWith(func(s3.EndpointParameters) string { return endpoint }))),
				dynamodb.NewFromConfig(cfg, dynamodb.WithEndpointResolverV2(resolveWith(func(dynamodb.EndpointParameters) string { return endpoint }))))
		})
	}
}

// A resolver can choose AWS only for some requests, which the dry run does not reveal.
func TestEachRequestIsChecked(t *testing.T) {
	cfg := offline(t, "us-east-1")
	cfg.Credentials = aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test", AccountID: "111122223333"}, nil
	})
	wantFailure(t, " is AWS",
		s3.NewFromConfig(cfg, s3.WithEndpointResolverV2(resolveWith(func(p s3.EndpointParameters) string {
			if p.Key == nil {
				return "https://s3.amazonaws.com"
			}
			return "http://127.0.0.1:1"
		}))),
		dynamodb.NewFromConfig(cfg, dynamodb.WithEndpointResolverV2(resolveWith(func(p dynamodb.EndpointParameters) string {
			if account := aws.ToString(p.AccountId); account != "" {
				return "https://" + account + ".ddb.us-east-1.amazonaws.com"
			}
			return "http://127.0.0.1:1"
		}))))
}

func TestClientWithoutARegionSendsNothing(t *testing.T) {
	cfg := offline(t, "")
	wantFailure(t, "egion", s3.NewFromConfig(cfg), dynamodb.NewFromConfig(cfg))
}

func TestOtherHostsAreAllowed(t *testing.T) {
	for _, host := range []string{"localhost", "[::1]", "aws", "s3.localhost.localstack.cloud", "s3.amazonaws.com.test", "notamazonaws.com"} {
		stub := smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) { return nil, errors.New("reached the stub") })
		cfg := aws.Config{Region: "us-east-1", BaseEndpoint: new("http://" + host + ":1"), HTTPClient: stub, RetryMaxAttempts: 1}
		wantFailure(t, "reached the stub", s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true }), dynamodb.NewFromConfig(cfg))
	}
}
