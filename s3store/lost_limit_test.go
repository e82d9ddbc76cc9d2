package s3store_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/s3store"
)

// A carelessClient passes on the options of reads, but not those of writes. If broken is set, it fails a PUT
// without calling the SDK.
type carelessClient struct {
	*s3.Client
	broken error
}

func (c carelessClient) PutObject(ctx context.Context, in *s3.PutObjectInput, _ ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if c.broken != nil {
		return nil, c.broken
	}
	return c.Client.PutObject(ctx, in)
}

func (c carelessClient) CompleteMultipartUpload(ctx context.Context, in *s3.CompleteMultipartUploadInput, _ ...func(*s3.Options)) (*s3.CompleteMultipartUploadOutput, error) {
	return c.Client.CompleteMultipartUpload(ctx, in)
}

func (c carelessClient) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput, _ ...func(*s3.Options)) (*s3.DeleteObjectOutput, error) {
	return c.Client.DeleteObject(ctx, in)
}

// warnings returns a context whose warnings about time limits are written to the result.
func warnings(t *testing.T) (context.Context, *strings.Builder) {
	log := new(strings.Builder)
	return storefault.WithLogger(t.Context(), slog.New(slog.NewTextHandler(log, nil))), log
}

func TestDroppedOptionsOfAWriteWarnOnce(t *testing.T) {
	c, _ := compliant()
	for name, write := range map[string]func(context.Context, guard.Store) error{
		"PutObject": putWithin,
		"CompleteMultipartUpload": func(ctx context.Context, s guard.Store) error {
			_, err := limitedWrites[1].write(ctx, s, longAgo)
			return err
		},
		"DeleteObject": func(ctx context.Context, s guard.Store) error {
			_, err := s.(guard.LimitedDeleter).DeleteWithin(ctx, "k", guard.DeleteRequest{Limit: longAgo})
			return err
		},
	} {
		for client, want := range map[s3store.S3API]int{carelessClient{Client: c}: 1, &sizeClient{Client: c}: 0} {
			ctx, log := warnings(t)
			s := s3store.New(client, "bucket", nil)
			if err := errors.Join(write(ctx, s), write(ctx, s)); err != nil || strings.Count(log.String(), "WARN") != want || strings.Count(log.String(), name) != want {
				t.Errorf("%s through %T: %v, and logged %q", name, client, err, log)
			}
		}
	}
}

func TestNoWarningIfNoLimitWasLost(t *testing.T) {
	c, _ := compliant()
	ctx, log := warnings(t)
	unlimited := create(ctx, s3store.New(carelessClient{Client: c}, "bucket", nil))
	unsent := putWithin(ctx, s3store.New(carelessClient{c, errors.New("the circuit is open")}, "bucket", nil))
	if unlimited != nil || unsent == nil || log.Len() > 0 {
		t.Errorf("%v, %v, and logged %q", unlimited, unsent, log)
	}
}

// An authorizing transport adds an Authorization header to a copy of each request.
type authorizing struct {
	next  http.RoundTripper
	value string
}

func (a authorizing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", a.value)
	return a.next.RoundTrip(r)
}

func TestTransportThatSignsAgain(t *testing.T) {
	const signature = "AWS4-HMAC-SHA256 Credential=other/00010101/us-east-1/s3/aws4_request"
	skewed := reply{status: 403, code: "RequestTimeTooSkewed"}
	writes := map[string]func(context.Context, client) error{
		"aws":      func(ctx context.Context, c client) error { return putWithin(ctx, c.aws(t)) },
		"minio-go": func(ctx context.Context, c client) error { return putWithin(ctx, c.minio(t)) },
		"a change": func(ctx context.Context, c client) error {
			_, err := c.forwarder().Within(retag(t).WithContext(ctx), longAgo)
			return err
		},
	}
	for name, c := range map[string]struct {
		authorization string
		reply         reply
		want          error
		named, warned bool
	}{
		"without a date":    {signature, skewed, guard.ErrDenied, true, false},
		"two signatures":    {signature, reply{status: 400, code: "InvalidArgument", message: "Only one auth mechanism allowed"}, guard.ErrRejected, true, false},
		"a wrong signature": {signature, reply{status: 403, code: "SignatureDoesNotMatch"}, guard.ErrDenied, true, false},
		"accepted":          {signature, stored, nil, false, true},
		"another rejection": {signature, reply{status: 400, code: "InvalidArgument", message: "Invalid storage class"}, guard.ErrRejected, false, false},
		"a proxy's login":   {"Basic YTpi", skewed, guard.ErrExpired, false, false},
	} {
		for sdk, write := range writes {
			ctx, log := warnings(t)
			err := write(ctx, client{url: secureURL, transport: authorizing{script(c.reply), c.authorization}})
			named := err != nil && strings.Contains(err.Error(), "signs requests again")
			if !errors.Is(err, c.want) || named != c.named || strings.Contains(log.String(), "signs requests again") != c.warned {
				t.Errorf("%s, %s: %v, and logged %q", name, sdk, err, log)
			}
		}
	}
}
