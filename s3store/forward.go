package s3store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/encoding/httpbinding"

	"github.com/s3fence/s3fence/guard"
)

// A Forwarder sends requests created elsewhere to one bucket, with the endpoint, the
// region and the credentials of a client. It implements [http.RoundTripper]: the path of
// a request's URL is the key, and the host is ignored. It sends each request once, and
// returns the answer unchanged, whatever its status. The body of a request is held in
// memory.
type Forwarder struct {
	client *s3.Client
	bucket string
	opts   Options
	signer *v4.Signer
}

// NewForwarder returns a Forwarder to bucket. opts may be nil.
func NewForwarder(client *s3.Client, bucket string, opts *Options) *Forwarder {
	f := &Forwarder{client: client, bucket: bucket, signer: v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })}
	if opts != nil {
		f.opts = *opts
	}
	return f
}

// RoundTrip implements http.RoundTripper.
func (f *Forwarder) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, o := r.Context(), f.client.Options()
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, fmt.Errorf("%w: read the body: %w", guard.ErrNotSent, err)
		}
	}
	u, err := f.url(ctx, o, strings.TrimPrefix(r.URL.Path, "/"), r.URL.RawQuery)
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
	// The answer is passed on unchanged, not decompressed.
	out.Header.Set("Accept-Encoding", "identity")
	if f.opts.ExpectedBucketOwner != "" {
		out.Header.Set("X-Amz-Expected-Bucket-Owner", f.opts.ExpectedBucketOwner)
	}
	if f.opts.RequestPayer {
		out.Header.Set("X-Amz-Request-Payer", "requester")
	}
	sum := sha256.Sum256(body)
	if err := f.sign(ctx, o, out, hex.EncodeToString(sum[:])); err != nil {
		return nil, err
	}
	return o.HTTPClient.Do(out)
}

// url is where the client would send a request for key.
func (f *Forwarder) url(ctx context.Context, o s3.Options, key, query string) (*url.URL, error) {
	at, err := o.EndpointResolverV2.ResolveEndpoint(ctx, s3.EndpointParameters{
		Bucket: &f.bucket, Region: &o.Region, Endpoint: o.BaseEndpoint, ForcePathStyle: &o.UsePathStyle,
		UseFIPS:      aws.Bool(o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled),
		UseDualStack: aws.Bool(o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled),
		Accelerate:   &o.UseAccelerate, UseArnRegion: &o.UseARNRegion,
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", guard.ErrNotSent, err)
	}
	u := at.URI
	u.Path = strings.TrimSuffix(u.Path, "/") + "/" + key
	u.RawPath = httpbinding.EscapePath(u.Path, false)
	u.RawQuery = query
	return &u, nil
}

func (f *Forwarder) sign(ctx context.Context, o s3.Options, r *http.Request, payload string) error {
	if o.Credentials == nil || aws.IsCredentialsProvider(o.Credentials, (*aws.AnonymousCredentials)(nil)) {
		return nil
	}
	creds, err := o.Credentials.Retrieve(ctx)
	if err != nil {
		return fmt.Errorf("%w: no credentials: %w", guard.ErrNotSent, err)
	}
	r.Header.Set("X-Amz-Content-Sha256", payload)
	if err := f.signer.SignHTTP(ctx, creds, r, payload, "s3", o.Region, time.Now()); err != nil {
		return fmt.Errorf("%w: %w", guard.ErrNotSent, err)
	}
	return nil
}
