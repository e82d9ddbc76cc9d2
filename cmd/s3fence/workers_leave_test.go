package main

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

const (
	leaveWorkers    = "leave --yes " + workersURL
	leaveAllWorkers = "leave -r --yes " + workersURL
)

// A oneWrite is the store of a process that stops after its first write.
type oneWrite struct {
	engine.Store
	wrote bool
}

func (s *oneWrite) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if s.wrote {
		return engine.PutResult{}, engine.ErrDenied
	}
	s.wrote = true
	return s.Store.Put(ctx, key, r)
}

// takes checks that do takes about as long as want.
func (a workersAdmin) takes(want time.Duration, do func()) {
	a.Helper()
	began := time.Now()
	do()
	if took := time.Since(began); took < want || took > want+waitMargin {
		a.Fatalf("it took %s, want %s", took, want)
	}
}

// isLeft checks that the scope has ended, and that new workers can follow it. warm and paused are of the old scope.
func (a workersAdmin) isLeft(warm *s3fence.Worker, paused *s3fence.Job) {
	a.Helper()
	a.hasItems(0)
	if err := a.deliver(a.worker(), "next", "out/k", "next"); !errors.Is(err, engine.ErrIssuerRefuses) || !strings.Contains(err.Error(), "left") {
		a.Fatalf("an event after the scope was left: %v", err)
	}
	a.run(0, "", "init --workers --scope "+workersURL)
	if _, err := a.write(paused, "out/paused", "old"); err == nil {
		a.Error("the event of an old token has succeeded")
	}
	a.holds("out/paused", noObject)
	a.recovers(warm, "first", "out/k", "again")
	a.handles(a.worker(), "paused", "out/deleted", "redelivered")
	a.handles(a.worker(), "last", "out/k", noObject)
	a.hasItems(0)
}

func TestLeaveWorkers(t *testing.T) {
	t.Parallel()
	for _, command := range []string{leaveWorkers, leaveAllWorkers, "leave -r --yes s3://demo"} {
		withWorkersAdmin(t, command, func(a workersAdmin) {
			warm, paused := a.used()
			a.keeps(func() { a.run(0, "would end", command+" --dryrun") })
			a.keeps(func() { a.run(2, "--yes", strings.Replace(command, "--yes", "", 1)) })
			a.hasItems(2)
			a.takes(workersWait, func() { a.run(0, "removed 2 key items", command) })
			a.holds("out/k", "second")
			a.takes(0, func() { a.run(0, `"outcome":"left"`, command+" --json") })
			a.isLeft(warm, paused)
		})
		withWorkersAdmin(t, command+", interrupted", func(a workersAdmin) {
			warm, paused := a.used()
			a.takes(0, func() { a.run(17, "repeat this", command+" --no-wait") })
			ctx, cancel := context.WithCancel(a.Context())
			time.AfterFunc(time.Minute, cancel)
			a.runIn(ctx, 130, "repeat this", command)
			a.hasItems(2)
			a.run(14, "has just ended", "init --workers --scope "+workersURL)
			a.takes(workersWait-time.Minute, func() { a.run(0, `"key_items_removed":2`, command+" --json") })
			a.isLeft(warm, paused)
		})
	}
	withWorkersAdmin(t, "interrupted between the swaps", func(a workersAdmin) {
		warm, paused := a.used()
		if _, err := engine.New(&oneWrite{Store: a.store()}, nil).EndWorkers(a.Context(), "s3://demo/", workersName, paused.Token().Issuer(), []string{workersURL}); !errors.Is(err, engine.ErrDenied) {
			a.Fatal(err)
		}
		a.run(0, "removed 2 key items", leaveWorkers)
		a.isLeft(warm, paused)
	})
	withWorkersAdmin(t, "a job follows", func(a workersAdmin) {
		warm, _ := a.used()
		a.run(0, "", leaveWorkers)
		a.run(0, "", "init --scope "+workersURL)
		a.run(0, "replaced", "put --allow-empty --scope "+workersURL+" - "+workersURL+"k")
		for range 2 {
			if a.deliver(warm, "next", "out/k", "next") == nil {
				a.Error("a worker has succeeded in a job's scope")
			}
		}
		a.holds("out/k", "")
	})
	withWorkersAdmin(t, "a mistyped prefix", func(a workersAdmin) {
		a.used()
		a.keeps(func() { a.run(14, "nothing was changed", "leave --yes --scope "+workersURL+" s3://demo/other/") })
		a.keeps(func() { a.run(2, "which scope", "leave --yes s3://demo/other/") })
	})
}

// A completion of very many parts can be applied after the fence's wait.
func TestLeaveWorkersWaitsForOpenAttempts(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "long attempt", func(a workersAdmin) {
		_, paused := a.used()
		table := private.Lookup[engine.WorkerTable](a.local)
		open := engine.ItemChange{Set: engine.ItemAttributes{engine.ItemVersion: "a", "open_a": strconv.FormatInt(time.Now().Add(1000*time.Second).Unix(), 10) + " absent"}}
		for _, id := range []engine.IssuerID{paused.Token().Issuer(), {1}} { // the second is of another store's bucket
			_, err := table.SwapItem(a.Context(), engine.ItemKey{Scope: workersName, Name: "key#" + id.String() + "#hash"}, open)
			a.check(err)
		}
		a.takes(1000*time.Second, func() { a.run(0, "removed 3 key items", leaveWorkers) })
		a.hasItems(1)
	})
}

func TestLeaveDamagedWorkers(t *testing.T) {
	t.Parallel()
	for name, faults := range workersFaults {
		for _, command := range []string{leaveWorkers, leaveAllWorkers} {
			withWorkersAdmin(t, name+"/"+strings.Fields(command)[1], func(a workersAdmin) {
				warm, paused := a.used()
				a.suffers(faults)
				if command == leaveAllWorkers && (name == "damaged fence" || name == "only the counter survives") {
					a.keeps(func() { a.try(a.Context(), command) }) // nothing in the bucket says what the scope owns
					a.run(0, "", reconcileWorkers)
				}
				a.keeps(func() { a.run(0, "would end", command+" --dryrun") })
				a.takes(workersWait, func() { a.run(0, "removed 2 key items", command) })
				a.isLeft(warm, paused)
			})
		}
	}
}
