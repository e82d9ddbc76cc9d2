package main

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

const leaveNamed = "leave --yes --scope convert --root s3://demo "

// namedJobs return a job of the named worker "convert" for its nth event about a key.
var namedJobs = map[string]func(a workersAdmin, key string, n int) *s3fence.Job{
	"tokens of events": func(a workersAdmin, key string, n int) *s3fence.Job {
		return a.begin(a.named(worker.OrderByIssuer), key+string(rune('0'+n)))
	},
	"OrderBySource": func(a workersAdmin, key string, n int) *s3fence.Job {
		r := events.S3EventRecord{EventSource: "aws:s3", EventName: "ObjectCreated:Put"}
		r.S3.Bucket.Name = "demo"
		r.S3.Object = events.S3Object{Key: key, Sequencer: "100" + string(rune('0'+n))}
		job, err := a.named(worker.OrderBySource).BeginS3(a.Context(), r)
		a.check(err)
		return job
	},
	"versions": func(a workersAdmin, key string, n int) *s3fence.Job {
		tok, err := guard.NewToken(guard.IssuerID{7}, worker.GroupScope("convert", key), int64(1000+n))
		a.check(err)
		return a.named(worker.OrderByIssuer).BeginWith(tok, key+string(rune('0'+n)))
	},
}

func (a workersAdmin) named(order worker.Order) *worker.Worker {
	return worker.New(guard.New(a.local.Store("demo"), nil), a.local, "convert", &worker.Options{Order: order, Logger: slog.New(slog.DiscardHandler)})
}

func TestMoveFromANamedWorker(t *testing.T) {
	t.Parallel()
	for order, namedJob := range namedJobs {
		// Leaving with another of its prefixes ends the scope, but keeps the tombstones under the workers' URL.
		for _, prefix := range []string{workersURL, "s3://demo/other/"} {
			withWorkersAdmin(t, order+"/"+prefix, func(a workersAdmin) {
				for key, texts := range map[string][]string{
					"out/same": {"old"}, "out/changed": {"old"}, "out/removed": {"old"}, "other/k": {"old"},
					"out/tombstone": {"old", noObject}, "out/revived": {"old", noObject}, "out/updated": {"old", noObject},
				} {
					for n, text := range texts {
						_, err := a.write(namedJob(a, key, n), key, text)
						a.check(err)
					}
				}
				paused := namedJob(a, "out/paused", 0)
				a.run(14, "scope convert, which may still write it", "init --workers --scope "+workersURL)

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
				_, err := a.begin(w, "4").Update(a.Context(), "out/updated", func(old []byte, _ string) ([]byte, error) { return append(old, 'x'), nil }, nil)
				a.check(err)
				a.holds("out/updated", "x")

				_, _ = a.write(paused, "out/paused", "old") // what matters is that it has no effect
				a.holds("out/paused", noObject)
				a.handles(w, "out/paused0", "out/paused", "redelivered")
			})
		}
	}
}

func TestMoveFromAnotherRoot(t *testing.T) {
	t.Parallel()
	withWorkersAdmin(t, "leave at both", func(a workersAdmin) {
		const there = " --scope convert --root s3://demo/state/ "
		a.run(0, "", "init"+there+"s3://demo")
		a.run(0, "", "put"+there+"workers_move_test.go s3://demo/out/a")
		a.run(0, "", "leave --yes"+there+workersURL)
		a.run(14, "also at the top of the bucket", "init --workers --scope "+workersURL)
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
