package e2e

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// The calls of an owner's client have the caller's retryer, middleware and context values.
func TestOwnKeepsCallersClient(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIONoKMS(t)
	bucket := serverstest.Name(t)
	makeBuckets(t, m, bucket)
	target, _ := url.Parse(m.URL)
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // it is signed
	}}
	var mu sync.Mutex
	var traces []string // of the requests for the program's keys
	throttle := 0
	entry := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		own := strings.Contains(r.URL.String(), "mine")
		if own {
			traces = append(traces, strings.Join(r.Header.Values("Trace"), ","))
			throttle--
		}
		throttled := own && throttle >= 0
		mu.Unlock()
		if throttled {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))

	type traceKey struct{}
	client := s3.New(serverstest.S3Client(serverstest.At(m, entry)).Options(), func(o *s3.Options) {
		o.Retryer = retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts = 8
			o.MaxBackoff = time.Millisecond
		})
		o.RetryMaxAttempts = 0
		o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
			return stack.Build.Add(middleware.BuildMiddlewareFunc("trace", func(
				ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler,
			) (middleware.BuildOutput, middleware.Metadata, error) {
				if trace, ok := ctx.Value(traceKey{}).(string); ok {
					in.Request.(*smithyhttp.Request).Header.Add("Trace", trace)
				}
				return next.HandleBuild(ctx, in)
			}), middleware.After)
		})
	})
	g := vouched.Guard(front.Unseal(s3store.New(client, bucket, nil)), nil)
	tok, _, err := g.ProfileToken(t.Context(), "")
	if err == nil {
		_, err = g.SaveProfile(t.Context(), tok, "", engine.Profile{
			Endpoint: strings.TrimPrefix(entry, "http://"), Bucket: bucket, Pass: true, Probe: probe.Version, TimeLimited: true, LimitedWrites: true,
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	owner, err := s3fence.Own(t.Context(), client, "s3://"+bucket+"/out/", &s3fence.Options{TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close()

	c := owner.Client()
	key := new("out/mine")
	for _, tt := range []struct {
		name      string
		throttled int
		call      func(context.Context) (any, error)
	}{
		{"put", 0, func(ctx context.Context) (any, error) {
			return c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: key, Body: strings.NewReader("x")})
		}},
		{"get", 6, func(ctx context.Context) (any, error) {
			out, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: key})
			if err == nil {
				err = out.Body.Close()
			}
			return out, err
		}},
		{"head", 6, func(ctx context.Context) (any, error) {
			return c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: key})
		}},
		{"list", 0, func(ctx context.Context) (any, error) {
			return c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: key})
		}},
		{"delete", 0, func(ctx context.Context) (any, error) {
			return c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: key})
		}},
	} {
		mu.Lock()
		traces = nil
		throttle = tt.throttled
		mu.Unlock()
		_, err := tt.call(context.WithValue(t.Context(), traceKey{}, tt.name))
		mu.Lock()
		if err != nil || len(traces) == 0 || strings.Join(traces, "") != strings.Repeat(tt.name, len(traces)) {
			t.Errorf("%s: %v; its requests had the traces %q", tt.name, err, traces)
		}
		mu.Unlock()
	}
}
