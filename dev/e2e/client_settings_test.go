//go:build unix

package e2e

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/auth"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	"github.com/aws/smithy-go/logging"
	"github.com/aws/smithy-go/metrics"
	"github.com/aws/smithy-go/middleware"
	"github.com/aws/smithy-go/tracing"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/s3store"
)

// A setting is one use of a field of s3.Options.
type setting struct {
	// set changes options that already work with the store.
	set func(*s3.Options)
	// proxy, if set, admits only the requests that show the setting.
	proxy func(*http.Request) bool
	// skips has the operations of an owner's client for which the setting is documented as ignored. The setting
	// calls noteUse whenever it takes effect.
	skips string
	// why is the reason why the field can't matter, or the test that covers it.
	why string
}

const otherRegion = "eu-west-3"

// settings has the uses of each field of s3.Options.
//
//nolint:staticcheck // some fields are deprecated, and still in use
var settings = map[string][]setting{
	"APIOptions": {{set: s3.WithAPIOptions(smithyhttp.AddHeaderValue("Proxy-Key", "1")), proxy: demands("Proxy-Key", false)}},
	"AppID": {{skips: "GetObject", set: func(o *s3.Options) {
		o.AppID = "reports"
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			if strings.Contains(r.UserAgent(), "app/reports") {
				noteUse(r.Context())
			}
			return http.DefaultTransport.RoundTrip(r)
		})
	}}},
	"AuthSchemePreference": {{set: func(o *s3.Options) { o.AuthSchemePreference = []string{"sigv4"} }}},
	"AuthSchemeResolver":   {{skips: "GetObject", set: func(o *s3.Options) { o.AuthSchemeResolver = observer{} }}},
	"AuthSchemes": {{skips: "GetObject PutObject", set: func(o *s3.Options) {
		o.AuthSchemes = s3.New(s3.Options{HTTPSignerV4: observer{}}).Options().AuthSchemes
	}}},
	"BaseEndpoint": {{set: func(o *s3.Options) { *o.BaseEndpoint += "/" }}},
	"ClientLogMode": {
		{set: func(o *s3.Options) { o.ClientLogMode = aws.LogResponseWithBody }},
		{set: func(o *s3.Options) {
			o.ClientLogMode = aws.LogRequestWithBody | aws.LogSigning | aws.LogRetries | aws.LogDeprecatedUsage
		}},
	},
	"ContinueHeaderThresholdBytes": {{set: func(o *s3.Options) { o.ContinueHeaderThresholdBytes = 1 }}},
	"Credentials": {{set: func(o *s3.Options) {
		keys := o.Credentials
		o.Credentials = aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			c, err := keys.Retrieve(ctx)
			c.CanExpire = true // at once
			return c, err
		})
	}}},
	"DefaultsMode":                              {{set: func(o *s3.Options) { o.DefaultsMode = aws.DefaultsModeStandard }}},
	"DisableClockSkewCorrection":                {{set: func(o *s3.Options) { o.DisableClockSkewCorrection = true }}, {why: "TestWrongClock has the default"}},
	"DisableLogOutputChecksumValidationSkipped": {{why: "s3fence never logs that warning"}},
	"DisableMultiRegionAccessPoints":            {{why: "s3fence does not support multi-region access points"}},
	"DisableS3ExpressSessionAuth":               {{why: "an owner's client does not support directory buckets"}},
	"EndpointOptions": {
		{set: withoutTLS},
		{set: func(o *s3.Options) {
			withoutTLS(o)
			o.EndpointResolver = s3.EndpointResolverFromURL(*o.BaseEndpoint)
			o.BaseEndpoint = nil
		}},
		{set: func(o *s3.Options) {
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
			o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
			resolveIf(o, func(p s3.EndpointParameters) bool { return *p.UseFIPS && *p.UseDualStack })
		}},
	},
	"EndpointResolver": {{proxy: signedFor(otherRegion), set: func(o *s3.Options) {
		o.EndpointResolver = s3.EndpointResolverFromURL(*o.BaseEndpoint, func(e *aws.Endpoint) { e.SigningRegion = otherRegion })
		o.BaseEndpoint = nil
	}}},
	"EndpointResolverV2": {
		{set: resolver(func(_ s3.EndpointParameters, e *smithyendpoints.Endpoint) {
			e.URI.Path = strings.TrimPrefix(e.URI.Path, "/")
		})}, // as url.JoinPath leaves it
		{proxy: demands("Proxy-Key", false), set: resolver(func(_ s3.EndpointParameters, e *smithyendpoints.Endpoint) {
			e.Headers = http.Header{"Proxy-Key": {"1"}}
		})},
		{proxy: signedFor(otherRegion), set: resolver(func(_ s3.EndpointParameters, e *smithyendpoints.Endpoint) {
			auth.SetAuthOptions(&e.Properties, signingFor(otherRegion))
		})},
		{proxy: hasRouteOfKey, set: resolver(func(p s3.EndpointParameters, e *smithyendpoints.Endpoint) {
			e.Headers = http.Header{"Route": {aws.ToString(p.Key)}}
		})},
	},
	"ExpressCredentials": {{why: "an owner's client does not support directory buckets"}},
	"HTTPClient": {{proxy: demands("Proxy-Key", true), set: func(o *s3.Options) {
		o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
			r.Header.Add("Proxy-Key", "1")
			return http.DefaultTransport.RoundTrip(r)
		})
	}}},
	"HTTPSignerV4":             {{skips: "GetObject PutObject", set: func(o *s3.Options) { o.HTTPSignerV4 = observer{} }}},
	"IdempotencyTokenProvider": {{why: "only RenameObject has a token, and only directory buckets have that operation"}},
	"Interceptors":             {{skips: "GetObject", set: func(o *s3.Options) { o.Interceptors.AddBeforeTransmit(observer{}) }}},
	"Logger": {{skips: "GetObject", set: func(o *s3.Options) {
		o.ClientLogMode = aws.LogRequest
		o.Logger = observer{}
	}}},
	"MeterProvider":              {{skips: "GetObject", set: func(o *s3.Options) { o.MeterProvider = observer{} }}},
	"Protocol":                   {{why: "s3.New overwrites it, and S3 has one protocol"}},
	"Region":                     {{proxy: signedFor(otherRegion), set: func(o *s3.Options) { o.Region = otherRegion }}},
	"RequestChecksumCalculation": {{set: func(o *s3.Options) { o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired }}},
	"ResponseChecksumValidation": {{set: func(o *s3.Options) { o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenSupported }}},
	"RetryMaxAttempts":           {{set: func(o *s3.Options) { o.RetryMaxAttempts = 1 }}},
	"RetryMode":                  {{set: func(o *s3.Options) { o.RetryMode = aws.RetryModeAdaptive }}},
	"Retryer": {
		{set: func(o *s3.Options) { o.Retryer = retry.AddWithMaxAttempts(retry.NewStandard(), 8) }},
		{why: "TestOwnKeepsCallersClient counts the attempts"},
	},
	"RuntimeEnvironment": {{why: "it only chooses a DefaultsMode"}},
	"TracerProvider":     {{skips: "GetObject", set: func(o *s3.Options) { o.TracerProvider = observer{} }}},
	"UseARNRegion": {{set: func(o *s3.Options) {
		o.UseARNRegion = true
		resolveIf(o, func(p s3.EndpointParameters) bool { return *p.UseArnRegion })
	}}},
	"UseAccelerate": {{set: func(o *s3.Options) {
		o.UseAccelerate = true
		resolveIf(o, func(p s3.EndpointParameters) bool { return *p.Accelerate || p.Bucket == nil })
	}}},
	"UseDualstack": {{set: func(o *s3.Options) {
		o.UseDualstack = true
		resolveIf(o, func(p s3.EndpointParameters) bool { return *p.UseDualStack })
	}}},
	"UsePathStyle": {{set: func(o *s3.Options) {
		o.UsePathStyle = false
		resolveIf(o, func(p s3.EndpointParameters) bool { return !*p.ForcePathStyle })
	}}},
}

func TestEveryClientOptionHasARow(t *testing.T) {
	t.Parallel()
	page := readDocs(t, "docs/reference/go.md")
	fields := 0
	for field := range reflect.TypeFor[s3.Options]().Fields() {
		if !field.IsExported() {
			continue
		}
		fields++
		uses := settings[field.Name]
		if len(uses) == 0 {
			t.Errorf("s3.Options.%s has no row in settings", field.Name)
		}
		for _, s := range uses {
			if s.skips != "" && !strings.Contains(page, "`"+field.Name+"`") {
				t.Errorf("docs/reference/go.md does not say that %s is ignored", field.Name)
			}
		}
	}
	if fields != len(settings) {
		t.Errorf("settings has %d rows for %d fields", len(settings), fields)
	}
}

// With each setting, whatever works with the plain client also works with an owner's.
func TestClientSettings(t *testing.T) {
	t.Parallel()
	for field, uses := range settings {
		for _, s := range uses {
			if s.why != "" {
				continue
			}
			t.Run(field, func(t *testing.T) {
				t.Parallel()
				ctx := t.Context()
				u, endpoint := proxied(t, func(r *http.Request) bool { return s.proxy == nil || s.proxy(r) })
				client := clientWith(u, endpoint, s.set)
				if err := everyCall(ctx, client, u.bucket, "plain/"); err != nil {
					t.Fatalf("without s3fence: %v", err)
				}
				owner := ownOut(t, u, client)
				if err := everyCall(ctx, owner.Client(), u.bucket, "out/"); err != nil {
					t.Error(err)
				}
				listed := 0
				for _, err := range s3store.New(client, u.bucket, nil).Guard(nil).Walk(ctx, "out/", nil) {
					if err != nil {
						t.Errorf("a Guard's listing: %v", err)
					}
					listed++
				}
				if listed != 1 {
					t.Errorf("a Guard has listed %d objects, want one", listed)
				}
				if s.skips == "" {
					return
				}
				if skips := skipped(t, client, u.bucket, "plain/k"); skips != "" {
					t.Errorf("the plain client skips it for %q", skips)
				}
				if skips := skipped(t, owner.Client(), u.bucket, "out/k"); skips != s.skips {
					t.Errorf("the owner's client skips it for %q, but the manual says %q", skips, s.skips)
				}
			})
		}
	}
}

// The settings of one call, and a signing region from middleware, behave as docs/reference/go.md says.
func TestSettingsOfACall(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	var withHeader atomic.Value // the method of the last request with the call's header
	u, endpoint := proxied(t, func(r *http.Request) bool {
		if r.Header.Get("Proxy-Key") != "" {
			withHeader.Store(r.Method)
		}
		return signedFor("us-east-1")(r)
	})
	owner := ownOut(t, u, clientWith(u, endpoint, func(*s3.Options) {}))
	for name, c := range map[string]struct {
		option      func(*s3.Options)
		write, read string // what the errors say
	}{
		"Region":                  {option: func(o *s3.Options) { o.Region = otherRegion }},
		"a header":                {option: s3.WithAPIOptions(smithyhttp.AddHeaderValue("Proxy-Key", "1"))},
		"an unknown x-amz header": {option: s3.WithAPIOptions(smithyhttp.AddHeaderValue("X-Amz-Vendor", "1")), write: "NotImplemented"},
		"Credentials": {
			option: func(o *s3.Options) { o.Credentials = u.client().Options().Credentials },
			write:  "InvalidAccessKeyId", read: "InvalidAccessKeyId",
		},
		"HTTPClient": {write: "asked for localhost", read: "asked for localhost", option: func(o *s3.Options) {
			o.Retryer = aws.NopRetryer{}
			o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
				return nil, errors.New("asked for " + r.URL.Host)
			})
		}},
	} {
		if err := putAndGet["PutObject"](ctx, owner.Client(), u.bucket, "out/k"); err != nil {
			t.Fatal(err)
		}
		for _, call := range [][2]string{{"PutObject", c.write}, {"GetObject", c.read}} {
			withHeader.Store("")
			err := putAndGet[call[0]](ctx, owner.Client(), u.bucket, "out/k", c.option)
			if (err == nil) != (call[1] == "") || (err != nil && !strings.Contains(err.Error(), call[1])) {
				t.Errorf("%s, %s: %v, want %q", name, call[0], err, call[1])
			}
			if arrived := withHeader.Load() != ""; arrived != (name == "a header" && call[0] == "GetObject") {
				t.Errorf("%s, %s: the header has arrived: %t", name, call[0], arrived)
			}
		}
	}
}

func TestSigningRegionFromMiddleware(t *testing.T) {
	t.Parallel()
	u, endpoint := proxied(t, signedFor(otherRegion))
	client := clientWith(u, endpoint, s3.WithSigV4SigningRegion(otherRegion))
	if err := everyCall(t.Context(), client, u.bucket, "plain/"); err != nil {
		t.Fatalf("without s3fence: %v", err)
	}
	owned := ownOut(t, u, client).Client()
	if err := putAndGet["PutObject"](t.Context(), owned, u.bucket, "out/k"); err != nil {
		t.Error(err)
	}
	if err := putAndGet["GetObject"](t.Context(), owned, u.bucket, "out/k"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("the manual says that a read is signed for the client's Region, but it got %v", err)
	}
}

// clientWith returns a client of the endpoint with the user's keys, and the options that set chooses.
func clientWith(u user, endpoint string, set func(*s3.Options)) *s3.Client {
	o := s3.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, UsePathStyle: true, RequestChecksumCalculation: aws.RequestChecksumCalculationWhenSupported,
		Credentials: credentials.NewStaticCredentialsProvider(u.env["AWS_ACCESS_KEY_ID"], u.env["AWS_SECRET_ACCESS_KEY"], u.env["AWS_SESSION_TOKEN"]),
	}
	set(&o)
	return s3.New(o)
}

// ownOut owns out/ in the user's bucket until the test ends.
func ownOut(t *testing.T, u user, client *s3.Client) *s3fence.Owner {
	t.Helper()
	owner, err := s3fence.Own(context.WithoutCancel(t.Context()), client, u.url+"out/", &s3fence.Options{TTL: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := owner.Close(); err != nil {
			t.Error(err)
		}
	})
	return owner
}

var putAndGet = map[string]func(ctx context.Context, c *s3.Client, bucket, key string, options ...func(*s3.Options)) error{
	"PutObject": func(ctx context.Context, c *s3.Client, bucket, key string, options ...func(*s3.Options)) error {
		_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("x")}, options...)
		return err
	},
	"GetObject": func(ctx context.Context, c *s3.Client, bucket, key string, options ...func(*s3.Options)) error {
		out, err := c.GetObject(ctx, &s3.GetObjectInput{Bucket: &bucket, Key: &key}, options...)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, out.Body)
		return errors.Join(err, out.Body.Close())
	},
}

type useKey struct{}

// noteUse tells [skipped] that a setting has taken effect for the operation of ctx.
func noteUse(ctx context.Context) {
	if note, ok := ctx.Value(useKey{}).(func(string)); ok {
		note(middleware.GetOperationName(ctx))
	}
}

// skipped makes a read and a write, and returns the operations for which nothing has called [noteUse].
func skipped(t *testing.T, c *s3.Client, bucket, key string) string {
	t.Helper()
	var skips []string
	for _, operation := range []string{"GetObject", "PutObject"} {
		var used atomic.Bool
		ctx := context.WithValue(t.Context(), useKey{}, func(by string) { used.CompareAndSwap(false, by == operation) })
		if err := putAndGet[operation](ctx, c, bucket, key); err != nil {
			t.Fatal(err)
		}
		if !used.Load() {
			skips = append(skips, operation)
		}
	}
	return strings.Join(skips, " ")
}

// An observer implements the SDK's extension points, and calls [noteUse] from each.
type observer struct {
	logging.Nop
	tracing.NopTracerProvider
	metrics.NopMeterProvider
}

func (observer) WithContext(ctx context.Context) logging.Logger {
	return logging.LoggerFunc(func(logging.Classification, string, ...any) { noteUse(ctx) })
}

func (observer) BeforeTransmit(ctx context.Context, _ *smithyhttp.InterceptorContext) error {
	noteUse(ctx)
	return nil
}

func (observer) SignHTTP(
	ctx context.Context, c aws.Credentials, r *http.Request, payload, service, region string, at time.Time, options ...func(*v4.SignerOptions),
) error {
	noteUse(ctx)
	return v4.NewSigner().SignHTTP(ctx, c, r, payload, service, region, at, options...)
}

func (observer) ResolveAuthSchemes(ctx context.Context, p *s3.AuthResolverParameters) ([]*auth.Option, error) {
	noteUse(ctx)
	return append(signingFor(p.Region), &auth.Option{SchemeID: auth.SchemeIDAnonymous}), nil
}

func (observer) Tracer(string, ...tracing.TracerOption) tracing.Tracer { return observer{} }

func (o observer) StartSpan(ctx context.Context, name string, options ...tracing.SpanOption) (context.Context, tracing.Span) {
	noteUse(ctx)
	return o.NopTracerProvider.Tracer("").StartSpan(ctx, name, options...)
}

func (o observer) Meter(scope string, _ ...metrics.MeterOption) metrics.Meter {
	return observedMeter{o.NopMeterProvider.Meter(scope)}
}

func (observer) Record(ctx context.Context, _ float64, _ ...metrics.RecordMetricOption) { noteUse(ctx) }

type observedMeter struct{ metrics.Meter }

func (observedMeter) Float64Histogram(string, ...metrics.InstrumentOption) (metrics.Float64Histogram, error) {
	return observer{}, nil
}

func signingFor(region string) []*auth.Option {
	o := &auth.Option{SchemeID: auth.SchemeIDSigV4}
	smithyhttp.SetSigV4SigningName(&o.SignerProperties, "s3")
	smithyhttp.SetSigV4SigningRegion(&o.SignerProperties, region)
	smithyhttp.SetDisableDoubleEncoding(&o.SignerProperties, true)
	return []*auth.Option{o}
}

// signedFor returns a proxy's rule that admits only signatures for the region.
func signedFor(region string) func(*http.Request) bool {
	return func(r *http.Request) bool {
		return strings.Contains(r.Header.Get("Authorization")+r.URL.Query().Get("X-Amz-Credential"), "/"+region+"/")
	}
}

// hasRouteOfKey is a proxy's rule that admits a read of an object only if the resolver has seen its key.
func hasRouteOfKey(r *http.Request) bool {
	return r.Method != http.MethodHead || !strings.HasSuffix(r.URL.Path, "/k") || strings.HasSuffix(r.Header.Get("Route"), "/k")
}

func withoutTLS(o *s3.Options) {
	o.BaseEndpoint = new(strings.Replace(*o.BaseEndpoint, "http:", "https:", 1))
	o.EndpointOptions.DisableHTTPS = true
}

// A resolverFunc is used by pointer, because the SDK compares resolvers.
type resolverFunc struct {
	resolve func(s3.EndpointParameters) (smithyendpoints.Endpoint, error)
}

func (f *resolverFunc) ResolveEndpoint(_ context.Context, p s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
	return f.resolve(p)
}

// resolver returns an option with a resolver that returns the base endpoint in path style, after change.
func resolver(change func(s3.EndpointParameters, *smithyendpoints.Endpoint)) func(*s3.Options) {
	return s3.WithEndpointResolverV2(&resolverFunc{func(p s3.EndpointParameters) (smithyendpoints.Endpoint, error) {
		u, err := url.Parse(*p.Endpoint + "/" + aws.ToString(p.Bucket))
		if err != nil {
			return smithyendpoints.Endpoint{}, err
		}
		e := smithyendpoints.Endpoint{URI: *u}
		change(p, &e)
		return e, nil
	}})
}

// resolveIf gives o a resolver that leads to the store only if its parameters are as expected.
func resolveIf(o *s3.Options, expected func(s3.EndpointParameters) bool) {
	resolver(func(p s3.EndpointParameters, e *smithyendpoints.Endpoint) {
		if !expected(p) {
			e.URI.Path = "/other-parameters"
		}
	})(o)
}
