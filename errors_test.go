package s3fence_test

import (
	"bytes"
	"context"
	"errors"
	"log"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// withKilledOwner returns a store in which the lease of reports is as a killed owner leaves it.
func withKilledOwner(t *testing.T) *localstack.Local {
	l := open(t)
	if err := own(t, s3fence.Options{Embedded: l}).Close(); err != nil {
		t.Fatal(err)
	}
	leases := issuer.NewS3(front.Unseal(l.Store("bucket")), "")
	scope := scopename.Of(reports)
	last, err := leases.Lease(t.Context(), scope)
	if err != nil {
		t.Fatal(err)
	}
	dead := issuer.LeaseRecord{Owner: "the killed one", Version: engine.WriteID{1}, TTL: 30 * time.Second}
	if _, err := leases.SwapLease(t.Context(), scope, last.Version, dead, engine.Record{}); err != nil {
		t.Fatal(err)
	}
	return l
}

// ownWithin calls Own with a deadline, and without the delay of the bypass check. It returns how long that took and what it logged.
func ownWithin(t *testing.T, l *localstack.Local, limit time.Duration) (took time.Duration, said string, err error) {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var logged bytes.Buffer
	begun := time.Now()
	o, err := s3fence.Own(ctx, nil, reports, &s3fence.Options{Embedded: l, SkipBypassCheck: true, Logger: slog.New(slog.NewTextHandler(&logged, nil))})
	if err == nil {
		err = o.Close()
	}
	return time.Since(begun), logged.String(), err
}

func TestOwnLongAfterAKilledOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := withKilledOwner(t)
		time.Sleep(24 * time.Hour)
		if took, said, err := ownWithin(t, l, 25*time.Second); err != nil || took > 0 || said != "" {
			t.Errorf("after %v: %v\n%s", took, err, said)
		}
	})
}

func TestOwnWithADeadlineShorterThanTheTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := withKilledOwner(t)
		_, said, err := ownWithin(t, l, 25*time.Second)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "the killed one") || !strings.Contains(err.Error(), "5s") {
			t.Errorf("the first call: %v", err)
		}
		if strings.Count(said, reports+" is leased by the killed one") != 1 || !strings.Contains(said, "waiting up to 30s") {
			t.Errorf("the first call said %q", said)
		}
		if took, _, err := ownWithin(t, l, 25*time.Second); err != nil || took != 5*time.Second {
			t.Errorf("the second call, after %v: %v", took, err)
		}
	})
}

// A mortal store stops answering, as it seems to when its process is killed.
type mortal struct {
	engine.Store
	dead atomic.Bool
}

func (s *mortal) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if s.dead.Load() {
		return engine.PutResult{}, engine.ErrDenied
	}
	return s.Store.Put(ctx, key, r)
}

// killWriter leaves the permit in the fence of reports, as an owner does that is killed while it writes.
func killWriter(t *testing.T, l *localstack.Local, number engine.Number) {
	first := own(t, s3fence.Options{Embedded: l, Number: number, SkipBypassCheck: true})
	store := &mortal{Store: front.Unseal(l.Store("bucket"))}
	g := engine.New(store, &engine.Options{Holder: "the killed one"})
	_, err := g.Put(t.Context(), first.Session().Token(), "reports/a", engine.Bytes(nil), nil)
	store.dead.Store(true)
	if err := errors.Join(err, first.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestOwnExplainsTheFullWait(t *testing.T) {
	for name, run := range map[string]int64{"a counter": 0, "a number": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := open(t)
				killWriter(t, l, engine.Number{Run: run})
				var said bytes.Buffer
				defer log.SetOutput(log.Writer())
				log.SetOutput(&said) // where slog.Default writes

				ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
				defer cancel()
				begun := time.Now()
				_, err := s3fence.Own(ctx, nil, reports, &s3fence.Options{Embedded: l, Number: engine.Number{Run: 2 * run}})
				if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, new(*engine.WaitError)) || time.Since(begun) != 25*time.Second {
					t.Fatalf("after %v: %v", time.Since(begun), err)
				}
				t.Log(&said, err)
				for _, words := range []string{reports, "the killed one", "deadline exceeded", "00:02:46 UTC"} {
					if !strings.Contains(err.Error(), words) {
						t.Errorf("the error lacks %q", words)
					}
				}
				for _, words := range []string{reports, "the killed one", "waiting up to 2m46s"} {
					if strings.Count(said.String(), words) != 1 {
						t.Errorf("the log does not say %q once", words)
					}
				}
			})
		})
	}
}

func TestOwnNamesTheFolderAtAnyDeadline(t *testing.T) {
	_, _, err := ownWithin(t, open(t), 0)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.HasPrefix(err.Error(), "own "+reports) {
		t.Error(err)
	}
}
