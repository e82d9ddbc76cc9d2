package main

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

const (
	reconcileWorkers = "token reconcile --yes --scope " + workersURL
	reconcileAll     = "token reconcile --all --yes --scan s3://demo"
)

// isRepaired checks a scope that has just been repaired. warm and paused are from before the repair.
func (a workersAdmin) isRepaired(warm *s3fence.Worker, paused *s3fence.Job) {
	a.Helper()
	if pointer, _ := a.read(workersPointer); !strings.Contains(pointer, `"s3fence_counter":4`) {
		a.Fatalf("the pointer is %s", pointer)
	}
	floor := time.Now().Unix() * 1_000_000
	a.keeps(func() { a.run(0, ": 0 reconciled", reconcileAll) })

	time.Sleep(workersWait - time.Second)
	err := a.deliver(a.worker(), "early", "out/k", "early")
	r, ok := errors.AsType[*engine.Refusal](err)
	if !ok || r.Reason != engine.ErrLeaseHeld || time.Until(r.PossibleFrom) > waitMargin {
		a.Fatalf("an event during the wait: %v", err)
	}
	time.Sleep(time.Until(r.PossibleFrom))
	if _, err := a.write(paused, "out/paused", "old"); err == nil {
		a.Error("the event of an old token has succeeded")
	}
	a.holds("out/paused", noObject)
	a.handles(a.worker(), "early", "out/k", "early")
	a.handles(a.worker(), "first", "out/k", "first") // it counts as new
	a.handles(a.worker(), "paused", "out/deleted", "redelivered")
	a.recovers(warm, "second", "out/k", "second")
	if n := a.begin(warm, "last").Token().Number(); n <= floor {
		a.Errorf("the counter has issued %d, which is not above %d", n, floor)
	}
}

func TestReconcileWorkers(t *testing.T) {
	t.Parallel()
	for name, faults := range workersFaults {
		for _, command := range []string{reconcileWorkers, reconcileAll} {
			withWorkersAdmin(t, name+"/"+strings.Fields(command)[2], func(a workersAdmin) {
				warm, paused := a.used()
				a.suffers(faults)
				a.keeps(func() { a.run(0, "would .*workers' earlier tokens", command+" --dryrun") })
				a.run(0, "its workers can write again after", command)
				a.isRepaired(warm, paused)
			})
		}
	}
}

var hintedRepair = regexp.MustCompile(`s3fence (token reconcile .*)`)

func TestWorkersErrorsLeadToTheRepair(t *testing.T) {
	t.Parallel()
	for name, faults := range workersFaults {
		withWorkersAdmin(t, name, func(a workersAdmin) {
			warm, paused := a.used()
			a.suffers(faults)
			err := a.deliver(a.worker(), "next", "out/k", "next")
			python := hint.Command{
				Cobra: newRoot(), ScopeName: workersName, URLs: []string{workersURL}, Lookups: new(hint.Lookups),
				TraitsOf: func(*cobra.Command) traits.Command { return traits.Command{} },
			}
			a.check(python.Cobra.Flags().Parse([]string{workersURL}))
			hints := strings.Join(python.ForWorker(err), "\n")
			command := hintedRepair.FindStringSubmatch(hints)
			if command == nil {
				a.Fatalf("a worker gets %v, with the hints %q", err, hints)
			}
			a.run(0, "", strings.Replace(command[1], "--dryrun", "", 1)+" --yes")
			a.isRepaired(warm, paused)
		})
	}
}

func TestStatusOfWorkersLeadsToTheRepair(t *testing.T) {
	t.Parallel()
	for name, faults := range workersFaults {
		if name == "only the counter survives" { // nothing in the bucket shows a scope
			continue
		}
		withWorkersAdmin(t, name, func(a workersAdmin) {
			warm, paused := a.used()
			a.suffers(faults)
			code, output := a.try(a.Context(), "status --scope "+workersURL)
			command := hintedRepair.FindStringSubmatch(output)
			if code == 0 || command == nil {
				a.Fatalf("status exits with %d:\n%s", code, output)
			}
			a.run(0, "", strings.Replace(command[1], "--dryrun", "", 1)+" --yes")
			a.isRepaired(warm, paused)
			a.run(0, "", "status --scope "+workersURL)
		})
	}
}

func TestReconcileWorkersWithoutEvidence(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "--all keeps them running", func(a workersAdmin) {
		warm, _ := a.used()
		a.editTable("UPDATE scopes SET number = 50000000") // deletes have used these numbers
		a.keeps(func() { a.run(0, ": 0 reconciled", reconcileAll) })
		a.handles(warm, "next", "out/k", "next")
	})
	withWorkersAdmin(t, "a named scope is repaired", func(a workersAdmin) {
		warm, paused := a.used()
		a.editTable("UPDATE scopes SET number = 2; DELETE FROM events WHERE event LIKE '%paused'") // no object is above that
		a.keeps(func() { a.run(2, "--yes", "token reconcile --scope "+workersURL) })
		a.run(0, `"outcome":"reconciled".*"floor":\d+,"quiet":"`, reconcileWorkers+" --json")
		a.isRepaired(warm, paused)
	})
	withWorkersAdmin(t, "twice in one second", func(a workersAdmin) {
		warm, _ := a.used()
		a.run(0, "", reconcileWorkers)
		paused := a.begin(a.worker(), "paused")
		rollBack(a)
		a.run(0, "", reconcileWorkers)
		a.isRepaired(warm, paused)
	})
}

func TestInterruptedReconcileOfWorkers(t *testing.T) {
	t.Parallel()
	for _, command := range []string{reconcileWorkers, reconcileAll} {
		withWorkersAdmin(t, "after the counter/"+strings.Fields(command)[2], func(a workersAdmin) {
			warm, paused := a.used()
			_, err := a.local.Reconcile(a.Context(), workersName, issuer.ReconcileOptions{AtLeast: time.Now().Unix() * 1_000_000})
			a.check(err)
			a.handles(warm, "meanwhile", "out/k", "meanwhile")
			time.Sleep(time.Hour)
			a.run(0, "fenced out", command)
			a.isRepaired(warm, paused)
		})
		withWorkersAdmin(t, "between the swaps/"+strings.Fields(command)[2], func(a workersAdmin) {
			warm, paused := a.used()
			floor, err := engine.NewToken(paused.Token().Issuer(), workersName, paused.Token().Number())
			a.check(err)
			if _, err = engine.New(&oneWrite{Store: a.store()}, nil).RepairWorkers(a.Context(), floor, engine.WorkersRepair{Owns: []string{workersURL}}); !errors.Is(err, engine.ErrDenied) {
				a.Fatal(err)
			}
			time.Sleep(time.Hour)
			if err := a.deliver(warm, "next", "out/k", "next"); !errors.Is(err, engine.ErrFenceLost) {
				a.Fatalf("a worker gets: %v", err)
			}
			a.run(0, "was interrupted", command)
			a.isRepaired(warm, paused)
		})
	}
}

func TestReconcileRefusesWorkers(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "another prefix", func(a workersAdmin) {
		a.used()
		a.keeps(func() { a.run(2, "owns only its own prefix", reconcileWorkers+" --exclusive s3://demo/other/") })
	})
	withWorkersAdmin(t, "a damaged pointer", func(a workersAdmin) {
		warm, paused := a.used()
		a.replace(workersPointer, "damaged", engine.Headers{})
		a.keeps(func() { a.run(18, "delete", reconcileWorkers) })
		losePointer(a)
		a.run(0, "pointed", reconcileWorkers)
		a.isRepaired(warm, paused)
	})
	withWorkersAdmin(t, "a scope that was left", func(a workersAdmin) {
		a.used()
		a.run(0, "", leaveWorkers)
		a.keeps(func() { a.run(0, "was left", reconcileWorkers) })
		loseFence(a)
		a.keeps(func() { a.run(0, "was left", reconcileWorkers) })
	})
}
