package site

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/store/address"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/store/silence"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/s3store"
)

// ForScratch returns a site for a command that writes only test objects to bucket, and may write under
// prefix. If the bucket has a default retention, those objects request a short one. If they can't, a
// warning precedes the first write.
func (s Site) ForScratch(ctx context.Context, bucket, prefix string) (Site, Bucket, error) {
	b, err := s.Bucket(ctx, bucket)
	if err != nil || b.Client == nil {
		return s, b, err
	}
	brief := sync.OnceValue(func() *probe.BriefRetention { return s.briefRetention(ctx, b, bucket, prefix) })
	scratch := b.with(bucket, func(stack *middleware.Stack) error {
		if (stack.ID() == "PutObject" || stack.ID() == "CreateMultipartUpload") && brief() != nil {
			return brief().Ask(stack)
		}
		return nil
	})
	changed := s
	changed.Bucket = func(ctx context.Context, name string) (Bucket, error) {
		if name == bucket {
			return scratch, nil
		}
		return s.Bucket(ctx, name)
	}
	return changed, scratch, nil
}

// with returns the bucket with a further API option.
func (b Bucket) with(name string, option func(*middleware.Stack) error) Bucket {
	b.Client = address.Clone(b.Client, s3.WithAPIOptions(option))
	b.Store = front.Unseal(s3store.New(b.Client, name, b.Options))
	return b
}

// briefRetention returns the retention to request, or nil if none is needed or possible.
func (s Site) briefRetention(ctx context.Context, b Bucket, bucket, prefix string) *probe.BriefRetention {
	reading, cancel := context.WithTimeout(ctx, settingTimeout)
	defer cancel()
	usual, ahead, err := probe.DefaultRetention(reading, b.Client, bucket)
	if usual == nil && err == nil {
		return nil
	}
	brief := &probe.BriefRetention{Mode: types.ObjectLockRetentionModeGovernance, Ahead: ahead}
	warning := "if the bucket has a default retention, the test objects can't be deleted until it ends"
	if usual != nil {
		brief.Mode = usual.Mode
		warning = "because of the bucket's default retention, the test objects can't be deleted for " + probe.RetentionPeriod(*usual)
	}
	switch err := tryRetention(ctx, b, bucket, prefix, brief); {
	case err == nil:
		return brief
	case ctx.Err() != nil:
	case usual == nil && sdkerr.Code(err) == "InvalidRequest": // the bucket has no Object Lock
	case errors.Is(err, engine.ErrDenied):
		s.Options.Logger.WarnContext(ctx, warning+"; a shorter retention needs s3:PutObjectRetention", "url", b.Store.URL(prefix))
	default:
		s.Options.Logger.WarnContext(ctx, warning, "url", b.Store.URL(prefix), "error", err)
	}
	return nil
}

// tryRetention writes an empty object with a brief retention, and checks the result if the role may read it.
func tryRetention(ctx context.Context, b Bucket, bucket, prefix string, brief *probe.BriefRetention) error {
	store := b.with(bucket, brief.Ask).Store
	key := s3text.Folder(prefix) + "s3fence-retention-" + rand.Text()
	err := engine.New(store, nil).Retry(ctx, func(ctx context.Context) error {
		_, err := store.Put(ctx, key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
		if errors.Is(err, engine.ErrPreconditionFailed) { // an earlier attempt's response was lost
			return nil
		}
		return err
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settingTimeout)
	defer cancel()
	out, err := b.Client.GetObjectRetention(ctx, &s3.GetObjectRetentionInput{Bucket: &bucket, Key: &key}, silence.Option)
	_ = store.Delete(ctx, key) // the command's own cleanup reports a role that can't delete
	if err == nil && !brief.Applied(out.Retention) {
		return errors.New("the store does not apply a shorter retention")
	}
	return nil
}
