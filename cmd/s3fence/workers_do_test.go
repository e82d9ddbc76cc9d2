package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

func putText(key, text string) func(context.Context, *s3fence.Job) error {
	return func(ctx context.Context, job *s3fence.Job) error {
		_, err := job.Put(ctx, key, s3fence.Bytes([]byte(text)), nil)
		return err
	}
}

func TestDo(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "the call that began last wins", func(a workersAdmin) {
		w, _ := a.used()
		a.check(w.Do(a.Context(), func(ctx context.Context, older *s3fence.Job) error {
			for _, text := range []string{"same", "same", "same", "newest"} {
				a.check(w.Do(a.Context(), putText("out/k", text)))
			}
			res, err := older.Delete(ctx, "out/k", nil)
			if res.Outcome != worker.Superseded {
				a.Errorf("the older job's delete has the outcome %q", res.Outcome)
			}
			return err
		}))
		a.holds("out/k", "newest")
	})
	withWorkersAdmin(t, "it fails as an event does", func(a workersAdmin) {
		w, _ := a.used()
		mine := errors.New("mine")
		if err := w.Do(a.Context(), func(context.Context, *s3fence.Job) error { return mine }); !errors.Is(err, mine) {
			a.Errorf("work that fails: %v", err)
		}
		for _, accepts := range []bool{false, true} {
			err := w.Do(a.Context(), func(ctx context.Context, job *s3fence.Job) error {
				if err := putText("outside", "")(ctx, job); accepts {
					job.Accept(err)
				}
				return nil
			})
			if errors.Is(err, guard.ErrScopeMismatch) == accepts {
				a.Errorf("a failed write, accepted %t: %v", accepts, err)
			}
		}
		named := worker.New(a.local.Store("other").Guard(nil), a.local, "named", nil)
		if err := named.Do(a.Context(), putText("k", "")); err != nil {
			a.Errorf("a named worker: %v", err)
		}
	})
	withWorkersAdmin(t, "a cancelled call finishes its request", func(a workersAdmin) {
		warm, _ := a.used()
		w, err := s3fence.NewWorker(nil, workersURL, &s3fence.WorkerOptions{Embedded: slowLocal{a.local}})
		a.check(err)
		ctx, cancel := context.WithCancel(a.Context())
		time.AfterFunc(time.Second, cancel)
		a.check(w.Do(ctx, putText("out/slow", "text")))
		a.handles(warm, "delete the slow output", "out/slow", noObject)
	})
}

// A lossyLocal gives no response to a put outside .s3fence/, and does not apply it.
type lossyLocal struct{ *localstack.Local }

func (l lossyLocal) Store(bucket string) guard.Store {
	return front.Seal(lostPuts{front.Unseal(l.Local.Store(bucket))})
}

type lostPuts struct{ engine.Store }

func (s lostPuts) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if engine.IsOwn(key) {
		return s.Store.Put(ctx, key, req)
	}
	_, err := io.Copy(io.Discard, io.NewSectionReader(req.Body.Reader(), 0, req.Body.Size()))
	return engine.PutResult{}, errors.Join(err, engine.ErrSilent)
}

func TestBlockedKeyCanBeSeen(t *testing.T) {
	t.Parallel()
	for key, code := range map[string]int{"out/k": 0, "out/a/new": 1, "out/after-leave": 1} {
		withWorkersAdmin(t, key, func(a workersAdmin) {
			if key == "out/after-leave" { // the URL's next scope has another name
				a.run(0, "", "init --workers --scope "+workersURL)
				a.run(0, "", leaveWorkers)
			}
			warm, _ := a.used()
			stat := "stat s3://demo/" + key
			unblocked := a.run(code, "", stat)
			w, err := s3fence.NewWorker(nil, workersURL, &s3fence.WorkerOptions{Embedded: lossyLocal{a.local}, Logger: slog.New(slog.DiscardHandler)})
			a.check(err)
			if err := w.Do(a.Context(), putText(key, "lost")); !errors.Is(err, guard.ErrOutcomeUnknown) {
				a.Fatalf("a put without a response: %v", err)
			}
			r, ok := errors.AsType[*guard.Refusal](a.deliver(warm, "blocked", key, noObject))
			if !ok || r.PossibleFrom.IsZero() {
				a.Fatalf("a delete of the blocked key: %v", r)
			}
			until := r.PossibleFrom.UTC().Format(time.RFC3339)
			a.run(code, "may block this key until "+until, stat)
			a.run(code, `"blocked_until":"`+until, stat+" --json")

			time.Sleep(time.Until(r.PossibleFrom))
			if got := a.run(code, "", stat); got != unblocked {
				a.Errorf("afterwards, stat says:\n%s", got)
			}
			a.handles(warm, "blocked", key, noObject)
		})
	}
}
