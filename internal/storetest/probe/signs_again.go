package probe

import (
	"context"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
)

// unlessSignedAgain returns f, the finding of prop, unless that blames the store for a time limit which the
// client's transport has spoiled. A profile applies to every client, so the property then stays untested.
func (p *probe) unlessSignedAgain(ctx context.Context, prop property, f finding) finding {
	needsLimit := prop.name != limitETagForm && (f.limit == LimitTimeLimited || f.limit == LimitScopes)
	if needsLimit && p.signsAgain(ctx) {
		return found(Skipped, "%s", storefault.SignsAgain)
	}
	return f
}

// signsAgain reports whether the client's transport adds a signature of its own to a time-limited request.
func (p *probe) signsAgain(ctx context.Context) bool {
	if p.client == nil {
		return false
	}
	signed := false
	o := p.client.Options()
	next := o.HTTPClient
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		limited := r.URL.Query().Has("X-Amz-Expires")
		resp, err := next.Do(r)
		if limited && err == nil && resp.Request != nil {
			signed = storefault.SignedAgain(resp)
		}
		return resp, err
	})
	// Only the request matters, and not whether the store accepts it.
	late := engine.IfAbsent().Within(engine.Limit{From: time.Now().Add(-longAgo).Truncate(time.Second), For: lasts})
	_, _ = p.over(s3.New(o)).Put(ctx, p.key("transport"), p.content("transport").request(late))
	return signed
}
