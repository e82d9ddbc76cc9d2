package s3fence_test

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
)

// A job that was replaced, and has not noticed, gets no token of another scope.
func TestOwnInsideAReplacedOwner(t *testing.T) {
	for _, by := range []string{"context", "run"} {
		t.Run(by, func(t *testing.T) {
			l := open(t)
			job := own(t, s3fence.Options{Embedded: l, Number: guard.Number{Run: 1}, TTL: 24 * time.Hour})
			ctx := context.WithoutCancel(job.Context())
			if by == "run" {
				ctx = t.Context()
				t.Setenv("S3FENCE_RUNS", url.Values{job.Session().Token().String(): {""}}.Encode())
			}
			step := func() error {
				o, err := s3fence.Own(ctx, nil, "s3://bucket/step/", &s3fence.Options{Embedded: l})
				if err != nil {
					return err
				}
				return o.Close()
			}
			if err := step(); err != nil {
				t.Errorf("a step of the current owner: %v", err)
			}
			own(t, s3fence.Options{Embedded: l, Number: guard.Number{Run: 2}})
			if err := step(); !errors.Is(err, s3fence.ErrStale) {
				t.Errorf("a step of the replaced owner: %v", err)
			}
			if by == "context" {
				_ = job.Close()
				if err := step(); err != nil {
					t.Errorf("after the replaced owner was closed: %v", err)
				}
			}
		})
	}
}

// A mirror in a second store may have the job's own URL. The job is replaced while it waits for that lease.
func TestOwnOfTheSameURLInAnotherStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := open(t)
		second := open(t)
		job := own(t, s3fence.Options{Embedded: first, TTL: 24 * time.Hour})
		holder := own(t, s3fence.Options{Embedded: second})
		step := make(chan error)
		go func() {
			o, err := s3fence.Own(job.Context(), nil, reports, &s3fence.Options{Embedded: second, Wait: time.Hour})
			if err == nil {
				_ = o.Close()
			}
			step <- err
		}()
		time.Sleep(time.Second)
		own(t, s3fence.Options{Embedded: first, TakeOver: true})
		if err := holder.Close(); err != nil {
			t.Error(err)
		}
		if err := <-step; !errors.Is(err, s3fence.ErrStale) {
			t.Errorf("a step of the replaced owner: %v", err)
		}
	})
}

func TestOwnFailsWithoutTheFenceOfItsRun(t *testing.T) {
	job := own(t, s3fence.Options{Embedded: open(t), Number: guard.Number{Run: 1}, TTL: 24 * time.Hour})
	t.Setenv("S3FENCE_RUNS", url.Values{job.Session().Token().String(): {""}}.Encode())
	_, err := s3fence.Own(t.Context(), nil, "s3://bucket/step/", &s3fence.Options{Embedded: open(t)})
	if err == nil || !strings.Contains(err.Error(), "can't be read, so that run may have been replaced") {
		t.Errorf("got %v", err)
	}
	if err := job.Close(); err != nil {
		t.Error(err)
	}
}
