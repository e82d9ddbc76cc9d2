package awsenv

// This file decides when a Rotation switches to other signing keys, and retries the request that caused the switch.

import (
	"cmp"
	"context"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

// replace is called when a request signed with used has been rejected. It changes to the newest keys that pass
// the trial, if the used ones fail it or are known to be unfit. It reports whether we now sign with other keys.
func (r *Rotation) replace(ctx context.Context, used *generation, unfit bool) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*trialTimeout)
	defer cancel()
	r.poll(true)
	others := r.successors(used, unfit)
	if len(others) > 0 && (unfit || r.fails(ctx, used)) {
		for _, g := range slices.Backward(others) {
			if r.verdict(ctx, g) == nil {
				r.change(used, g)
				break
			}
		}
	}
	return r.signing() != used
}

// successors returns the keys that may take the place of used, the newest last. Keys that have failed get
// another trial only while the files have them. Unfit (read-only) keys can also be replaced by older
// ones, since somebody may have signed in after the agent's last update, but not by other read-only keys.
func (r *Rotation) successors(used *generation, unfit bool) (others []*generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if used != r.current {
		return nil
	}
	candidates := r.seen[slices.Index(r.seen, used)+1:]
	if unfit {
		candidates = slices.DeleteFunc(slices.Clone(r.seen), func(g *generation) bool { return g.denied && !g.trusted })
	}
	for _, g := range candidates {
		if !g.failed() || g == r.seen[len(r.seen)-1] {
			others = append(others, g)
		}
	}
	return others
}

// change makes us sign with other keys, unless another request has caused a change meanwhile.
func (r *Rotation) change(from, to *generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.current == from && slices.Contains(r.seen, to) {
		r.current = to
	}
}

// fails reports whether the keys are certainly rejected in a trial.
func (r *Rotation) fails(ctx context.Context, g *generation) bool {
	return r.verdict(ctx, g) != nil && ctx.Err() == nil
}

// verdict returns the result of a trial that begins after this call, or else the error of ctx. It waits
// through an outage.
func (r *Rotation) verdict(ctx context.Context, g *generation) error {
	for {
		r.mu.Lock()
		earlier := g.trying != nil // that trial may have had its response before the keys expired
		trying := r.try(g)
		r.mu.Unlock()
		if earlier && ended(ctx, trying) {
			r.mu.Lock()
			trying = r.try(g)
			r.mu.Unlock()
		}
		if !ended(ctx, trying) {
			return ctx.Err()
		}
		r.mu.Lock()
		err := g.err
		r.mu.Unlock()
		if err == nil || !isOutage(err) {
			return err
		}
		if !pause(ctx) {
			return ctx.Err()
		}
	}
}

// ended waits for the end of a trial, and reports false if ctx ends first.
func ended(ctx context.Context, trying <-chan struct{}) bool {
	select {
	case <-trying:
		return true
	case <-ctx.Done():
		return false
	}
}

// Client returns a client for requests that are signed with r's credentials. If a server rejects a request
// and that makes r change its keys, the request is retried. One with a time limit, or with a body that can
// be read only once, fails with [engine.ErrNotSent] instead, and package engine or the SDK retries it.
func (r *Rotation) Client(next aws.HTTPClient) aws.HTTPClient { return rotatingClient{r, next} }

type rotatingClient struct {
	keys *Rotation
	next aws.HTTPClient
}

// refusals are the statuses with which servers reject keys, among other things. A HEAD response has no
// further detail.
var refusals = []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}

// signedBy finds the access key id, the region and the service in a signature's header or parameter.
var signedBy = regexp.MustCompile(`^(?:\S+ Credential=)?(.+?)/\d{8}/([^/]*)/([^/]+)/aws4_request`)

// Do implements aws.HTTPClient.
func (c rotatingClient) Do(r *http.Request) (*http.Response, error) {
	used := c.keys.signing()
	resp, err := c.next.Do(r)
	if err != nil {
		return resp, err
	}
	if r.Method == http.MethodPut && resp.StatusCode == http.StatusOK {
		c.keys.trust(used)
	}
	if !slices.Contains(refusals, resp.StatusCode) {
		return resp, nil
	}
	signature := signedBy.FindStringSubmatch(cmp.Or(r.Header.Get("Authorization"), r.URL.Query().Get("X-Amz-Credential")))
	if signature == nil {
		return resp, nil
	}
	// The keys may have changed since the request was signed.
	if c.keys.hasID(r.Context(), signature[1]) && !c.keys.replace(r.Context(), used, c.keys.onlyReads(used, r.Method, resp.StatusCode)) {
		return resp, nil
	}
	_ = resp.Body.Close()
	resigned, ok := c.signedAnew(r, signature[2], signature[3])
	if !ok {
		return nil, keysChanged{}
	}
	if c.keys.signing() != used { // the new keys may turn out to be unfit
		return c.Do(resigned)
	}
	return c.next.Do(resigned)
}

// onlyReads notes the rejection of a request, and reports whether it shows that we have changed to keys
// that may not write. They would pass every trial, and so never be replaced.
func (r *Rotation) onlyReads(used *generation, method string, status int) bool {
	if method == http.MethodGet || method == http.MethodHead || status != http.StatusForbidden {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	used.denied = true
	return !used.trusted
}

// trust notes that the store has accepted a PUT with the keys.
func (r *Rotation) trust(g *generation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	g.trusted = true
}

// hasID reports whether the credentials that we sign with have this access key id, as far as is known.
func (r *Rotation) hasID(ctx context.Context, access string) bool {
	creds, err := r.signing().provider.Retrieve(ctx)
	return err != nil || creds.AccessKeyID == access
}

// signedAnew returns a request to S3 with a signature of the present keys, if its body can be sent again.
func (c rotatingClient) signedAnew(r *http.Request, region, service string) (_ *http.Request, ok bool) {
	resigned := r.Clone(r.Context())
	if r.Header.Get("Authorization") == "" || service != "s3" {
		return nil, false
	}
	if r.Body != nil && r.Body != http.NoBody {
		if r.GetBody == nil {
			return nil, false
		}
		body, err := r.GetBody()
		if err != nil {
			return nil, false
		}
		resigned.Body = body
	}
	creds, err := c.keys.Retrieve(r.Context())
	if err != nil {
		return nil, false
	}
	// The first signature has the SDK's correction for a wrong clock.
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return nil, false
	}
	resigned.Header.Del("X-Amz-Security-Token")
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	err = sdkcall.WithoutAcceptEncoding(resigned, func() error {
		return signer.SignHTTP(r.Context(), creds, resigned, r.Header.Get("X-Amz-Content-Sha256"), service, region, at)
	})
	return resigned, err == nil
}

// keysChanged is the error of a request that was rejected, and is worth retrying with the current keys.
type keysChanged struct{}

func (keysChanged) Error() string { return "the request was refused, and there are newer keys" }

func (keysChanged) Unwrap() error { return engine.ErrNotSent }

// RetryableError tells the SDK to retry.
func (keysChanged) RetryableError() bool { return true }
