package s3store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/auth"
	"github.com/aws/smithy-go/encoding/httpbinding"
	smithyendpoints "github.com/aws/smithy-go/endpoints"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/store/silence"
)

// A Limit is the time window in which a store accepts a request, by the store's own clock. It begins at the time From,
// and lasts for the duration For.
type Limit = engine.Limit

// A Forwarder sends requests created elsewhere to one bucket, with the endpoint, the
// region and the credentials of a client. It implements [http.RoundTripper]: the path of
// a request's URL is the key, and the host is ignored. RoundTrip sends each request once, and
// returns the response unchanged, whatever its status. The body of a request is held in
// memory. As an exception, a request without a body is repeated if the store rejects it for clock skew.
type Forwarder struct {
	bucket
	client *s3.Client
	skew   atomic.Int64 // how far the store's clock is ahead, as a time.Duration
}

// NewForwarder returns a Forwarder to bucket. opts may be nil.
func NewForwarder(client *s3.Client, bucket string, opts *Options) *Forwarder {
	return &Forwarder{bucket: newBucket(bucket, opts), client: client}
}

// RoundTrip implements http.RoundTripper.
func (f *Forwarder) RoundTrip(r *http.Request) (*http.Response, error) {
	o := f.options(r.Context())
	out, err := f.toStore(r, o)
	if err != nil {
		return nil, err
	}
	return f.send(out, o)
}

// send sends a request that was signed with the options o, and corrects clock skew. It keeps a correction
// only if the store accepts it, since the Date of a response may come from a proxy.
func (f *Forwarder) send(r *http.Request, o s3.Options) (*http.Response, error) {
	client := f.client.Options()
	resp, err := sendSigned(f.signatures.client(client.HTTPClient), r.Clone(r.Context()), o) // a transport may change its copy
	if err != nil || client.DisableClockSkewCorrection || r.ContentLength != 0 || !tooSkewed(r, resp) {
		return resp, err
	}
	_ = resp.Body.Close()
	now := date(resp.Header)
	skew := time.Until(now)
	_, o.Region, _ = parseAuthorization(r.Header.Get("Authorization"))
	if err := signAt(r.Context(), o, r, r.Header.Get(payloadHeader), now); err != nil {
		return nil, err
	}
	resp, err = sendSigned(f.signatures.client(client.HTTPClient), r, o)
	if err == nil && resp.StatusCode < 500 && resp.StatusCode != http.StatusForbidden && resp.StatusCode != http.StatusTooManyRequests {
		f.skew.Store(int64(skew))
	}
	return resp, err
}

// tooSkewed reports whether the store has rejected r for its signing time. The response to a HEAD has no error code.
func tooSkewed(r *http.Request, resp *http.Response) bool {
	const threshold = 4 * time.Minute // the SDK's
	sent := signedAt(r.Header)
	now := date(resp.Header)
	if resp.StatusCode != http.StatusForbidden || sent.IsZero() || now.IsZero() || now.Sub(sent).Abs() < threshold {
		return false
	}
	return r.Method == http.MethodHead || bytes.Contains(peek(resp), []byte("RequestTimeTooSkewed"))
}

// options returns the client's options for one request.
func (f *Forwarder) options(ctx context.Context) s3.Options {
	o := address.Options(ctx, f.client)
	o.Credentials = pinned(o.Credentials)
	return o
}

// sendSigned sends a request that was signed with the options o.
func sendSigned(client aws.HTTPClient, r *http.Request, o s3.Options) (*http.Response, error) {
	resp, err := silence.Limit{}.Send(r, client.Do)
	if err == nil {
		invalidateIfExpired(o.Credentials, resp)
	}
	return resp, err
}

var opChange = op{"change", "s3:PutObjectTagging, s3:DeleteObjectTagging or s3:PutObjectAcl is not allowed"}

// maxAnswer limits the body of the response to a change, in bytes.
const maxAnswer = 1 << 20

// Within sends a request that changes an object, such as its tags or its ACL, signed so that
// the store rejects it outside the time limit l. It makes one attempt, whose error says
// whether the request may have been applied. If a complete response arrived, Within returns it, even
// along with an error. The response's body is held in memory.
//
// A change of tags or of the ACL passes through the client's middleware, which can add headers to it.
func (f *Forwarder) Within(r *http.Request, l Limit) (*http.Response, error) {
	key := strings.TrimPrefix(r.URL.Path, "/")
	if err := f.checkLimit(opChange, key, l); err != nil {
		return nil, err
	}
	if err := f.checkSignature(opChange, key, l, func() error { return f.head(r, l) }); err != nil {
		return nil, err
	}
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	return withPayloadFallback(f.bucket, func(form *payloadForm) (*http.Response, error) {
		attempt := r.WithContext(r.Context()) // a shallow copy
		attempt.Body = io.NopCloser(bytes.NewReader(body))
		resp, err := sdkcall.Through(f.client, f.name, attempt, body, func(r *http.Request) (*http.Response, error) {
			return f.within(r, key, l, form)
		})
		if resp != nil {
			resp.Request = r // the signed request is as sensitive as the credentials
		}
		return resp, err
	})
}

// head sends a HEAD with the time limit l for the object of change.
func (f *Forwarder) head(change *http.Request, l Limit) error {
	r := (&http.Request{Method: http.MethodHead, URL: &url.URL{Path: change.URL.Path}}).WithContext(change.Context())
	o := f.options(r.Context())
	out, err := f.toStore(r, o)
	if err != nil {
		return err
	}
	resp, err := sendSigned(limitClient{f.signatures.client(o.HTTPClient), o.Credentials, l, new(payloadForm)}, out, o)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// within sends one request for [Forwarder.Within].
func (f *Forwarder) within(r *http.Request, key string, l Limit, form *payloadForm) (*http.Response, error) {
	o := f.options(r.Context())
	tracker := &requestTracker{host: f.host}
	out, err := f.toStore(r.WithContext(tracker.watch(r.Context())), o)
	if err != nil {
		return nil, err
	}
	a := answer{limited: true, lookupFailed: tracker.lookupFailed, owner: f.opts.ExpectedBucketOwner}
	resp, err := sendSigned(limitClient{f.signatures.client(o.HTTPClient), o.Credentials, l, form}, out, o)
	if err != nil {
		return nil, f.fail(opChange, key, err, tracker.notSent(err), a, "")
	}
	defer resp.Body.Close()
	a.signedAgain = storefault.SignedAgain(resp)
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, f.fail(opChange, key, err, false, a, "")
	}
	// A store may quote the signed query, which is as sensitive as the credentials.
	body = signedParameter.ReplaceAll(body, []byte("${1}xxxxx"))
	answered := *resp
	answered.Request = r // without the signature
	answered.Body = io.NopCloser(bytes.NewReader(body))
	answered.ContentLength = int64(len(body))
	answered.Header.Del("Content-Length")
	if resp.StatusCode/100 == 2 {
		return &answered, nil
	}
	var said struct{ Code, Message string }
	_ = xml.Unmarshal(body, &said) // without a code, the status decides
	a.status = resp.StatusCode
	a.code = said.Code
	a.message = said.Message
	a.date = date(resp.Header)
	return &answered, f.fail(opChange, key, fmt.Errorf("%s: %s (status %d)", a.code, a.message, a.status), false, a, "")
}

func readBody(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: read the body: %w", guard.ErrNotSent, err)
	}
	return body, nil
}

// toStore returns r as a request to the store.
func (f *Forwarder) toStore(r *http.Request, o s3.Options) (*http.Request, error) {
	if err := f.checkKind(); err != nil {
		return nil, err
	}
	ctx := r.Context()
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	o, err = withoutOlderResolver(o)
	if err != nil {
		return nil, err
	}
	u, at, err := endpointURL(ctx, o, &f.name, strings.TrimPrefix(r.URL.Path, "/"), r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	out, err := http.NewRequestWithContext(ctx, r.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", guard.ErrNotSent, err)
	}
	out.URL = u
	for name, values := range r.Header {
		out.Header[name] = values
	}
	fold(out.Header)
	// The response is passed on unchanged, not decompressed.
	out.Header.Set("Accept-Encoding", "identity")
	if owner := f.opts.ExpectedBucketOwner; owner != "" {
		if asked := out.Header.Get(expectedOwner); asked != "" && asked != owner {
			return nil, fmt.Errorf("%w: %w: the request expects the bucket %s to belong to account %.40s, and s3fence to %s",
				guard.ErrNotSent, guard.ErrDenied, f.name, asked, owner)
		}
		out.Header.Set(expectedOwner, owner)
	}
	if f.opts.RequestPayer {
		out.Header.Set("X-Amz-Request-Payer", "requester")
	}
	sum := sha256.Sum256(body)
	if err := f.sign(ctx, o, at, out, hex.EncodeToString(sum[:])); err != nil {
		return nil, err
	}
	return out, nil
}

// withoutOlderResolver translates the SDK's deprecated EndpointResolver, if the client has one,
// into options that use BaseEndpoint. The SDK prefers that resolver to all other settings.
//
//nolint:staticcheck // deprecated, and still in use
func withoutOlderResolver(o s3.Options) (s3.Options, error) {
	if o.EndpointResolver == nil {
		return o, nil
	}
	at, err := o.EndpointResolver.ResolveEndpoint(o.Region, o.EndpointOptions)
	if errors.As(err, new(*aws.EndpointNotFoundError)) {
		return o, nil
	}
	if err != nil {
		return o, fmt.Errorf("%w: resolve the endpoint: %w", guard.ErrNotSent, err)
	}
	return s3.Options{
		BaseEndpoint: &at.URL, EndpointResolverV2: s3.NewDefaultEndpointResolverV2(), UsePathStyle: o.UsePathStyle || at.HostnameImmutable,
		Region: cmp.Or(at.SigningRegion, o.Region), Credentials: o.Credentials,
		EndpointOptions: s3.EndpointResolverOptions{DisableHTTPS: o.EndpointOptions.DisableHTTPS && !at.HostnameImmutable},
	}, nil
}

// endpointURL is where the client would send a request for key. bucket is nil for a
// request that addresses no bucket.
func endpointURL(ctx context.Context, o s3.Options, bucket *string, key, query string) (*url.URL, smithyendpoints.Endpoint, error) {
	if o.UseDualstack { //nolint:staticcheck // deprecated, and still in use
		o.EndpointOptions.UseDualStackEndpoint = cmp.Or(o.EndpointOptions.UseDualStackEndpoint, aws.DualStackEndpointStateEnabled)
	}
	at, err := o.EndpointResolverV2.ResolveEndpoint(ctx, s3.EndpointParameters{
		Bucket: bucket, Key: optional(key), Region: &o.Region, Endpoint: o.BaseEndpoint, ForcePathStyle: &o.UsePathStyle,
		UseFIPS:      aws.Bool(o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled),
		UseDualStack: aws.Bool(o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled),
		Accelerate:   &o.UseAccelerate, UseArnRegion: &o.UseARNRegion,
	})
	if err != nil {
		return nil, at, fmt.Errorf("%w: %w", guard.ErrNotSent, err)
	}
	u := at.URI
	if o.EndpointOptions.DisableHTTPS {
		u.Scheme = "http"
	}
	u.Path = strings.TrimSuffix("/"+strings.TrimPrefix(u.Path, "/"), "/") + "/" + key // url.JoinPath may omit the first slash
	u.RawPath = httpbinding.EscapePath(u.Path, false)
	u.RawQuery = query
	return &u, at, nil
}

// sign adds the endpoint's headers to r, and signs r for the endpoint's region.
func (f *Forwarder) sign(ctx context.Context, o s3.Options, at smithyendpoints.Endpoint, r *http.Request, payload string) error {
	for name := range at.Headers {
		r.Header.Set(name, at.Headers.Get(name))
	}
	schemes, _ := auth.GetAuthOptions(&at.Properties)
	for _, s := range schemes {
		region, _ := smithyhttp.GetSigV4SigningRegion(&s.SignerProperties)
		o.Region = cmp.Or(region, o.Region)
	}
	return signAt(ctx, o, r, payload, time.Now().Add(time.Duration(f.skew.Load())))
}

func signAt(ctx context.Context, o s3.Options, r *http.Request, payload string, now time.Time) error {
	if o.Credentials == nil { // s3.New turns anonymous credentials into none
		return nil
	}
	creds, err := o.Credentials.Retrieve(ctx)
	if err != nil {
		return fmt.Errorf("%w: no credentials: %w", guard.ErrNotSent, sdkerr.WithoutKeys(err))
	}
	r.Header.Set("X-Amz-Content-Sha256", payload)
	sign := toSign(r)
	if err := signers.For(creds).SignHTTP(ctx, creds, sign, payload, "s3", o.Region, now); err != nil {
		return fmt.Errorf("%w: %w", guard.ErrNotSent, err)
	}
	// The signer adds headers, and normalises the host and the query.
	maps.Copy(r.Header, sign.Header)
	r.Host = sign.Host
	r.URL = sign.URL
	return nil
}
