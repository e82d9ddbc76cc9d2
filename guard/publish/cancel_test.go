package publish_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An errgroup cancels its context with the error of another call.
func TestCancelledPublishOmitsTheCause(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	m := mems3.New()
	m.Before = func(op, _ string) error {
		if op == "put" {
			cancel(&guard.Refusal{Reason: guard.ErrExists})
		}
		return nil
	}
	_, err := newPublisher(newGuard(t, m)).Publish(ctx, token(t, 1), "ds", toPublish(bodies{"a": "a", "b": "b"}), nil)
	if !errors.Is(err, context.Canceled) || errors.Is(err, guard.ErrExists) {
		t.Error(err)
	}
}
