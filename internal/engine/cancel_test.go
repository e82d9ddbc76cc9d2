package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// siblingErrors are the causes with which an errgroup may cancel a call, because another call has failed.
var siblingErrors = []error{&engine.Refusal{Reason: engine.ErrExists}, &engine.Refusal{Reason: engine.ErrStale}, engine.ErrNotFound}

func wantOnlyCanceled(t *testing.T, what string, err, cause error) {
	t.Helper()
	if !errors.Is(err, context.Canceled) || errors.Is(err, cause) {
		t.Errorf("%s, cancelled with %q: %v", what, cause, err)
	}
}

func TestCancelledUploadOmitsTheCause(t *testing.T) {
	m := mems3.New()
	m.Overwrite("source", strings.Repeat("x", 6*mib), nil)
	large := engine.Bytes(make([]byte, 16*mib))
	g := newGuard(m)
	for name, write := range map[string]func(context.Context) error{
		"put": func(ctx context.Context) error { return errorOf(g.Put(ctx, token(t, 1), "k", large, nil)) },
		"stream": func(ctx context.Context) error {
			return errorOf(g.PutStream(ctx, token(t, 1), "k", zeros{}, &engine.PutOptions{Concurrency: 1}))
		},
		"copy": func(ctx context.Context) error {
			return errorOf(g.Copy(ctx, token(t, 1), "k", engine.CopyFrom{Key: "source"}, nil))
		},
		"adopt": func(ctx context.Context) error {
			return errorOf(newOwner(m).Adopt(ctx, ownerToken(t, 1), "source", nil))
		},
	} {
		for _, cause := range siblingErrors {
			ctx, cancel := context.WithCancelCause(t.Context())
			m.SwapBefore(func(op, _ string) error {
				if strings.HasSuffix(op, "-part") {
					cancel(cause)
					return context.Canceled
				}
				return nil
			})
			wantOnlyCanceled(t, name, write(ctx), cause)
			cancel(nil)
		}
	}
	noUploads(t, m)
}

func TestCancelledReadOfAStreamOmitsTheCause(t *testing.T) {
	for _, cause := range siblingErrors {
		synctest.Test(t, func(t *testing.T) {
			r, _ := io.Pipe()
			defer r.Close()
			ctx, cancel := context.WithCancelCause(t.Context())
			go func() {
				synctest.Wait()
				cancel(cause)
			}()
			wantOnlyCanceled(t, "stream", errorOf(newGuard(mems3.New()).PutStream(ctx, token(t, 1), "k", r, nil)), cause)
		})
	}
}

// An Owner's context ends as soon as the Guard has read the newer owner's claim.
func TestUploadCancelledByATakeoverIsStale(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.claimEnds(g, 1, false, engine.Claimed)
		ctx, cancel := context.WithCancel(e.Context())
		defer cancel()
		e.aheadOfFirst("upload-part", "out/k", func() {
			e.claimEnds(e.guard(nil), 2, false, engine.Claimed)
			e.is(errorOf(g.ExclusiveScope(e.Context(), "s3://mem/", "job")), nil)
			cancel()
		})
		_, err := g.Put(ctx, e.token(1), "out/k", engine.Bytes(make([]byte, 6*mib)), &engine.PutOptions{Concurrency: 1})
		e.deeplyEqual(wantRefusal(e.T, err, engine.ErrStale).Key, "out/k")
	})
}

func TestUploadCancelledByALostLeaseSaysSo(t *testing.T) {
	m := mems3.New()
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	m.SwapBefore(func(op, _ string) error {
		if op == "upload-part" {
			cancel(engine.ErrLeaseLost)
			return context.Canceled
		}
		return nil
	})
	_, err := newGuard(m).Put(ctx, token(t, 1), "k", engine.Bytes(make([]byte, 16*mib)), nil)
	if !errors.Is(err, engine.ErrLeaseLost) || !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}
