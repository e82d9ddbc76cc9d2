package s3store

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/storefault"
)

// LimitTransport returns a transport that adds time limits and
// [Options.ExpectedBucketOwner] to the requests of a minio-go client:
//
//	minio.New(host, &minio.Options{Transport: s3store.LimitTransport(base), ...})
//
// It passes every request to base, or to minio-go's default transport if base is nil.
// Requests whose [guard.Condition] has a time limit are signed in the query. A
// [MinIOStore] whose client has another transport returns [guard.ErrUnsupported] for
// these requests, and for all requests if it has an ExpectedBucketOwner. It also
// returns no Date for a write or a missing object.
//
// The query string of a time-limited request is as sensitive as its credentials until
// it expires. If base logs or traces requests, it must omit the query string.
func LimitTransport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
		if t, err := minio.DefaultTransport(true); err == nil {
			base = t
			t.MaxIdleConnsPerHost = pool.Most
		}
	}
	return limitTransport{base}
}

type limitTransport struct{ base http.RoundTripper }

// CloseIdleConnections implements the optional method that http.Client looks for.
func (t limitTransport) CloseIdleConnections() {
	if c, ok := t.base.(interface{ CloseIdleConnections() }); ok {
		c.CloseIdleConnections()
	}
}

// RoundTrip implements http.RoundTripper.
func (t limitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	p, _ := r.Context().Value(passKey{}).(*pass)
	if p == nil {
		return t.base.RoundTrip(r)
	}
	out, err := p.sign(r)
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	// base is the caller's transport. If it sends requests of its own with this context,
	// they must not inherit the pass.
	out = out.WithContext(context.WithValue(out.Context(), passKey{}, nil))
	var resp *http.Response
	if p.limit.IsZero() {
		resp, err = t.base.RoundTrip(out)
	} else {
		resp, err = sendOrReset(out, t.base.RoundTrip)
		if p.signedAgain = r.Method != http.MethodGet && storefault.SignedAgain(resp); p.signedAgain {
			p.bucket.warnIfSignedAgain(r.Context(), resp)
		}
	}
	if err == nil {
		p.date = date(resp.Header)
		p.version = resp.Header.Get("x-amz-version-id")
		p.hasCode = resp.Header.Get("x-minio-error-code") != ""
	}
	return resp, err
}

// A pass carries data between one minio-go call and the transport, through the context.
type pass struct {
	bucket bucket
	limit  guard.Limit
	form   *payloadForm // set if there is a limit
	owner  string       // the expected bucket owner
	creds  aws.Credentials
	// deleting are the headers of a time-limited DELETE, for which minio-go has no options.
	deleting setHeaders
	// ask makes the transport report its presence and send nothing.
	ask bool

	transportRecord
	cancel context.CancelFunc
}

// A transportRecord holds what the transport records.
type transportRecord struct {
	seen        bool
	region      string    // the region that the last request was signed for
	sent        time.Time // when it was signed, by this machine's clock
	date        time.Time // the Date of the last response
	version     string    // the version id in that response
	hasCode     bool      // that response has the store's error code in a header
	unsigned    bool      // see answer.unsigned
	signedAgain bool      // see answer.signedAgain
	refused     error
}

type passKey struct{}

// in returns a context for the call that ends when the transport refuses a request, since
// minio-go would retry.
func (p *pass) in(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, p.cancel = context.WithCancel(ctx)
	return ctx, p.cancel
}

// sign returns the request to send, with its time limit and the expected bucket owner.
func (p *pass) sign(r *http.Request) (*http.Request, error) {
	p.seen = true
	if p.ask {
		p.cancel()
		return nil, context.Canceled
	}
	_, p.region, _ = scope(r.Header.Get("Authorization"))
	p.sent = signedAt(r.Header)
	p.unsigned = unsignedBody(r, p.limit)
	if r.Method == http.MethodDelete && len(p.deleting) > 0 {
		r = r.Clone(r.Context())
		p.deleting.Marshal(r.Header)
	}
	var err error
	if p.owner != "" {
		r, err = owned(r, p.creds, p.owner)
	}
	// A GET is minio-go's lookup of the bucket's region, which needs no time limit.
	if err == nil && !p.limit.IsZero() && r.Method != http.MethodGet {
		r, err = limited(signer(), r, p.creds, p.limit, p.form)
	}
	if err != nil {
		p.refused = err
		if p.cancel != nil {
			p.cancel()
		}
	}
	return r, err
}
