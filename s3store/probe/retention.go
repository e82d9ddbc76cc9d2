package probe

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/address"
	"github.com/s3fence/s3fence/s3store"
)

// ErrRetention means that the bucket keeps each new object under retention, and does not
// let the probe ask for a shorter period. Set [Options.Leave] to test such a bucket.
var ErrRetention = errors.New("the bucket keeps each new object under retention, so the probe's objects could not be removed, and no more were written")

// briefly is how long the probe's objects are under retention. It is longer than a request
// takes, since the store rejects a date that has passed.
const briefly = 20 * time.Second

// A retention gives each of the probe's objects a short retention period, which overrides
// the bucket's default.
type retention struct {
	mode types.ObjectLockRetentionMode
	// ahead is how far the store's clock is ahead of this machine's.
	ahead time.Duration

	mu sync.Mutex
	// ends is when the last retention period ends, by this machine's clock.
	ends time.Time
}

// until returns the retain-until date for the next object.
func (r *retention) until() *time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ends = time.Now().Add(briefly)
	return aws.Time(r.ends.Add(r.ahead).UTC().Truncate(time.Second))
}

// ask is a client option that makes writes request the retention.
func (r *retention) ask(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("s3fence:retention", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		mode := types.ObjectLockMode(r.mode)
		switch p := in.Parameters.(type) {
		case *s3.PutObjectInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = r.until()
			in.Parameters = &c
		case *s3.CreateMultipartUploadInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = r.until()
			in.Parameters = &c
		case *s3.CopyObjectInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = r.until()
			in.Parameters = &c
		}
		return next.HandleInitialize(ctx, in)
	}), middleware.Before)
}

// over returns the store through another client.
func (p *probe) over(c *s3.Client) guard.Store {
	if p.Open != nil {
		return notedStore{p.Open(c), &p.left}
	}
	return notedStore{s3store.New(c, p.Bucket, nil), &p.left}
}

// underRetention prepares a run in a bucket whose default retention is d. The last
// argument is the metadata of the response that reported it.
func (p *probe) underRetention(ctx context.Context, d types.DefaultRetention, answer middleware.Metadata) (finding, error) {
	r := &retention{mode: d.Mode}
	r.ahead, _ = awsmiddleware.GetAttemptSkew(answer)
	s := p.S3
	store := p.Store
	why, err := p.retainBriefly(ctx, r)
	switch {
	case err != nil:
		return finding{}, err
	case why == "":
		return found(Info, "every object is kept for %s; the probe's objects ask for %d s", period(d), int(briefly.Seconds())), nil
	case !p.opts.Leave:
		return finding{}, fmt.Errorf("%w: a retention of %d s was not possible: %s", ErrRetention, int(briefly.Seconds()), why)
	}
	p.S3 = s
	p.Store = store
	p.stays = true
	return found(Info, "every object is kept for %s, the probe's too: %s", period(d), why), nil
}

// period is a default retention in words.
func period(d types.DefaultRetention) string {
	n := aws.ToInt32(d.Days)
	unit := "day"
	if y := aws.ToInt32(d.Years); y > 0 {
		n = y
		unit = "year"
	}
	if n == 1 {
		return "a " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}

// retainBriefly makes all further objects request r, and writes one to verify that the
// store applies it. If not, why gives the reason.
func (p *probe) retainBriefly(ctx context.Context, r *retention) (why string, err error) {
	if p.client == nil {
		return "it requires the SDK's own client", nil
	}
	c := address.Clone(p.client, s3.WithAPIOptions(r.ask))
	p.Store = p.over(c)
	p.S3 = notedS3{c, &p.left}
	key := p.key("retained")
	w := p.content("retained")
	res, err := p.Store.Put(ctx, key, w.request(guard.IfAbsent()))
	if err != nil {
		if a := judge(err); (a == none && !denied(err)) || a == failed {
			return "", err
		}
		return words(err), nil
	}
	p.retention = r
	out, err := c.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: &p.Bucket, Key: &key, VersionId: &res.VersionID}, once)
	switch {
	case err != nil && judge(err) == none && !denied(err), p.repeats(err):
		return "", err
	case err != nil:
		return "it can't be read: " + words(err), nil
	case out.Retention == nil || out.Retention.RetainUntilDate == nil || out.Retention.RetainUntilDate.After(r.ends.Add(r.ahead)):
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
		left := time.Until(p.retention.ends.Add(time.Second)) // dates are in whole seconds
		if left <= 0 {
			return
		}
		if p.opts.Progress != nil {
			p.opts.Progress(p.total, p.total, fmt.Sprintf("cleanup: objects are under retention for %d s more", int(left.Seconds())+1))
		}
		time.Sleep(min(left, time.Second))
	}
}
