package probe

import (
	"context"
	"errors"
	"fmt"
	"time"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/s3store"
)

// ErrRetention means that the bucket keeps each new object under retention, and does not
// let the probe ask for a shorter period. Set [Options.Leave] to test such a bucket.
var ErrRetention = errors.New("the bucket keeps each new object under retention, so the probe's objects could not be removed, and no more were written")

// over returns the store through another client.
func (p *probe) over(c *s3.Client) engine.Store {
	if p.Open != nil {
		return notedStore{p.Open(c), p}
	}
	return notedStore{front.Unseal(s3store.New(c, p.Bucket, nil)), p}
}

// underRetention prepares a run in a bucket whose default retention is d. The last
// argument is the metadata of the response that reported it.
func (p *probe) underRetention(ctx context.Context, d types.DefaultRetention, answer middleware.Metadata) (finding, error) {
	r := &BriefRetention{Mode: d.Mode}
	r.Ahead, _ = awsmiddleware.GetAttemptSkew(answer)
	s := p.S3
	store := p.Store
	why, err := p.retainBriefly(ctx, r)
	switch {
	case err != nil:
		return finding{}, err
	case why == "":
		return found(Info, "every object is kept for %s; the probe's objects ask for %d s", RetentionPeriod(d), RetentionSeconds), nil
	case !p.opts.Leave:
		return finding{}, fmt.Errorf("%w: a retention of %d s was not possible: %s", ErrRetention, RetentionSeconds, why)
	}
	p.S3 = s
	p.Store = store
	p.stays = true
	return found(Info, "every object is kept for %s, the probe's too: %s", RetentionPeriod(d), why), nil
}

// retainBriefly makes all further objects request r, and writes one to verify that the
// store applies it. If not, why gives the reason.
func (p *probe) retainBriefly(ctx context.Context, r *BriefRetention) (why string, err error) {
	if p.client == nil {
		return "it requires the SDK's own client", nil
	}
	c := address.Clone(p.client, s3.WithAPIOptions(r.Ask))
	p.Store = p.over(c)
	p.S3 = notedS3{c, p}
	key := p.key("retained")
	w := p.content("retained")
	res, err := p.Store.Put(ctx, key, w.request(engine.IfAbsent()))
	if err != nil {
		if a := judge(err); (a == none && !denied(err)) || a == failed {
			return "", err
		}
		return words(err), nil
	}
	p.retention = r
	out, err := call(ctx, p, reads, c.GetObjectRetention, &s3.GetObjectRetentionInput{Bucket: &p.Bucket, Key: &key, VersionId: &res.VersionID})
	switch {
	case err != nil && judge(err) == none && !denied(err), inconclusive(err):
		return "", err
	case err != nil:
		return "it can't be read: " + words(err), nil
	case !r.Applied(out.Retention):
		return "the store applied a different retention", nil
	}
	p.client = c
	return "", nil
}

// awaitRetention waits until what was written can be removed.
func (p *probe) awaitRetention() {
	if p.retention == nil || p.stays {
		return
	}
	for {
		left := time.Until(p.retention.Ends().Add(time.Second)) // dates are in whole seconds
		if left <= 0 {
			return
		}
		if p.opts.Progress != nil {
			p.opts.Progress(p.total, p.total, fmt.Sprintf("cleanup: objects are under retention for %d s more", int(left.Seconds())+1))
		}
		time.Sleep(min(left, time.Second))
	}
}
