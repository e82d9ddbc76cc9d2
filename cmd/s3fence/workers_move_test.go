package main

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
)

const leaveNamed = "leave --yes --scope convert --root s3://demo "

// oldRecords return the record of a write by a worker of an unconverted scope.
var oldRecords = map[string]func(oldScope) engine.Record{"tokens of events": oldScope.next, "positions": oldScope.byPosition}

func TestMoveFromANamedWorker(t *testing.T) {
	t.Parallel()
	for order, record := range oldRecords {
		// Leaving with another of its prefixes ends the scope, but keeps the tombstones under the workers' URL.
		for _, prefix := range []string{workersURL, "s3://demo/other/"} {
			withWorkersAdmin(t, order+"/"+prefix, func(a workersAdmin) {
				old := newOldScope(a.T, a.local, a.store(), "convert")
				for key, text := range map[string]string{
					"out/same": "old", "out/changed": "old", "out/removed": "old", "other/k": "old",
					"out/tombstone": noObject, "out/revived": noObject, "out/updated": noObject,
				} {
					old.write(record(old), key, text)
				}
				a.run(2, "convert", "init --workers --scope "+workersURL)
				a.run(17, "", leaveNamed+prefix+" --no-wait")
				a.run(14, "", "init --workers --scope "+workersURL)
				a.run(0, "", leaveNamed+prefix)
				if text, _ := a.read("out/tombstone"); (text == noObject) != (prefix == workersURL) {
					a.Fatalf("the deleted key holds %q", text)
				}
				a.run(0, "", "init --workers --scope "+workersURL)

				w := a.worker()
				a.handles(w, "out/same0", "out/same", "old")
				a.handles(w, "out/changed0", "out/changed", "new") // a message from before the move counts as new
				a.handles(w, "1", "out/removed", noObject)
				a.handles(w, "2", "out/tombstone", noObject)
				a.handles(w, "3", "out/revived", "new")
				_, err := a.begin(w, "4").Update(a.Context(), "out/updated", func(old []byte) ([]byte, error) { return append(old, 'x'), nil }, nil)
				a.check(err)
				a.holds("out/updated", "x")

			})
		}
	}
}

func TestMoveFromAnotherRoot(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "leave at both", func(a workersAdmin) {
		const there = " --scope convert --root s3://demo/state/ "
		old := newOldScope(a.T, a.local, a.store(), "convert")
		old.write(old.next(), "out/a", "old")
		a.run(0, "", "leave --yes"+there+workersURL)
		a.run(2, "convert", "init --workers --scope "+workersURL) // its fence is not where init can find it
		a.run(0, "", leaveNamed+workersURL)
		a.run(0, "", "init --workers --scope "+workersURL)
		a.handles(a.worker(), "1", "out/a", "new")
	})
}

func TestMoveFromOwnedFiles(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "leave -r", func(a workersAdmin) {
		for _, key := range []string{"out/changed", "out/removed"} {
			o, err := s3fence.Own(a.Context(), nil, "s3://demo/"+key, &s3fence.Options{Embedded: a.local, File: true, Logger: slog.New(slog.DiscardHandler)})
			a.check(err)
			_, err = o.Session().Put(a.Context(), key, s3fence.Bytes([]byte("old")), nil)
			a.check(err)
			a.check(o.Close())
		}
		a.run(14, "it overlaps", "init --workers --scope "+workersURL)
		a.run(0, "left 2 scopes", leaveAllWorkers)
		a.run(0, "", "init --workers --scope "+workersURL)
		w := a.worker()
		a.handles(w, "1", "out/changed", "new")
		a.handles(w, "2", "out/removed", noObject)

		ctx, cancel := context.WithTimeout(a.Context(), time.Minute)
		defer cancel()
		for _, key := range []string{"out/changed", "out/new"} {
			if o, err := s3fence.Own(ctx, nil, "s3://demo/"+key, &s3fence.Options{Embedded: a.local, File: true}); err == nil {
				a.Errorf("an old handler owns %s: %v", key, o.Close())
			}
		}
	})
}
