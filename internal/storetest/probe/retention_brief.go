package probe

// This file keeps a bucket's default Object Lock retention from locking the objects of a test.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// RetentionSeconds is how long a test's objects are under retention. It is longer than a request takes, since the
// store rejects a date that has passed.
const RetentionSeconds = 20

// A BriefRetention gives each object a short retention period, which overrides the bucket's default.
type BriefRetention struct {
	Mode types.ObjectLockRetentionMode
	// Ahead is how far the store's clock is ahead of this machine's.
	Ahead time.Duration

	mu   sync.Mutex
	ends time.Time
}

// Ends returns when the last retention period ends, by this machine's clock.
func (b *BriefRetention) Ends() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ends
}

// Applied reports whether an object's retention, which may be nil, is no longer than was requested. An event
// hold keeps the object until somebody releases it, whatever its date.
func (b *BriefRetention) Applied(got *types.ObjectLockRetention) bool {
	if got == nil || got.RetainUntilDate == nil || got.EventHold == types.ObjectLockEventHoldOn {
		return false
	}
	return !got.RetainUntilDate.After(b.Ends().Add(b.Ahead))
}

// until returns the retain-until date for the next object.
func (b *BriefRetention) until() *time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ends = time.Now().Add(RetentionSeconds * time.Second)
	return aws.Time(b.ends.Add(b.Ahead).UTC().Truncate(time.Second))
}

// Ask is a client option that makes writes request the retention.
func (b *BriefRetention) Ask(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("s3fence:retention", func(
		ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
	) (middleware.InitializeOutput, middleware.Metadata, error) {
		mode := types.ObjectLockMode(b.Mode)
		switch p := in.Parameters.(type) {
		case *s3.PutObjectInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = b.until()
			in.Parameters = &c
		case *s3.CreateMultipartUploadInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = b.until()
			in.Parameters = &c
		case *s3.CopyObjectInput:
			c := *p
			c.ObjectLockMode = mode
			c.ObjectLockRetainUntilDate = b.until()
			in.Parameters = &c
		}
		return next.HandleInitialize(ctx, in)
	}), middleware.Before)
}

// DefaultRetention returns a bucket's default retention, or nil if it has none. ahead is as in [BriefRetention], and is
// known even if the store denies the request.
func DefaultRetention(ctx context.Context, c *s3.Client, bucket string) (d *types.DefaultRetention, ahead time.Duration, err error) {
	out, err := c.GetObjectLockConfiguration(ctx, &s3.GetObjectLockConfigurationInput{Bucket: &bucket})
	if failed, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		switch failed.HTTPStatusCode() {
		case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
			return nil, 0, nil
		}
		if date, err := http.ParseTime(failed.Response.Header.Get("Date")); err == nil {
			ahead = time.Until(date)
		}
	}
	if err != nil {
		return nil, ahead, err
	}
	lock := out.ObjectLockConfiguration
	if lock == nil || lock.Rule == nil || lock.Rule.DefaultRetention == nil || lock.Rule.DefaultRetention.Mode == "" {
		return nil, 0, nil
	}
	ahead, _ = awsmiddleware.GetAttemptSkew(out.ResultMetadata)
	return lock.Rule.DefaultRetention, ahead, nil
}

// RetentionPeriod is a default retention in words.
func RetentionPeriod(d types.DefaultRetention) string {
	fixed := duration(d.Days, d.Years)
	if d.DefaultEventHold == nil {
		return fixed
	}
	held := duration(d.DefaultEventHold.Days, d.DefaultEventHold.Years) + " after the release of an event hold"
	if aws.ToInt32(d.Days) == 0 && aws.ToInt32(d.Years) == 0 {
		return held
	}
	return fixed + ", and for " + held
}

func duration(days, years *int32) string {
	n := aws.ToInt32(days)
	unit := "day"
	if y := aws.ToInt32(years); y > 0 {
		n = y
		unit = "year"
	}
	if n == 1 {
		return "a " + unit
	}
	return fmt.Sprintf("%d %ss", n, unit)
}
