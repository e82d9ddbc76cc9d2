package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/worker"
)

// A sharedScope owns the prefix out/, and also more/ if it has a name.
type sharedScope struct {
	*testing.T
	g        *engine.Guard
	iss      guard.Issuer
	scope    string
	inBucket bool
}

// sharedScopes runs test in each kind of shared scope.
func sharedScopes(t *testing.T, test func(sharedScope)) {
	const url = "s3://bucket/out/"
	for name, kind := range map[string]struct {
		scope    string
		inBucket bool
	}{
		"a name": {"uploads", false}, "a name, in the bucket": {"uploads", true}, "a URL": {url, false}, "a URL, in the bucket": {url, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, g, l := open(t)
			var iss issuer.ExclusiveIssuer = l
			if kind.inBucket {
				iss = issuer.NewS3(g.Store(), "")
			}
			if kind.scope == url {
				createScope(t, g.Store(), iss, scopename.Of(url), url)
			} else {
				createScope(t, g.Store(), iss, kind.scope, url, "s3://bucket/more/")
			}
			test(sharedScope{t, g, iss, kind.scope, kind.inBucket})
		})
	}
}

func (s sharedScope) process() *worker.Worker {
	return newWorker(engine.New(s.g.Store(), nil), s.iss, s.scope, quiet)
}

// do runs work as a job of a new process.
func (s sharedScope) do(work func(*worker.Job)) {
	s.Helper()
	check(s.T, s.process().Do(s.Context(), func(_ context.Context, j *worker.Job) error {
		work(j)
		return nil
	}))
}

func TestJobThatBeganLastWins(t *testing.T) {
	sharedScopes(t, func(s sharedScope) {
		s.do(func(older *worker.Job) {
			s.do(func(newer *worker.Job) {
				put(s, newer, "out/k", "newer", nil, engine.Created)
				_, err := newer.Delete(s.Context(), "out/deleted", nil)
				check(s.T, err)
				_, err = newer.Publish(s.Context(), "out/set", oneFile("newer"), nil)
				check(s.T, err)
			})
			put(s, older, "out/k", "older", nil, worker.Superseded)
			put(s, older, "out/deleted", "older", nil, worker.Superseded)
			if set, err := older.Publish(s.Context(), "out/set", oneFile("older"), nil); err != nil || set.Outcome != worker.Superseded {
				s.Errorf("the older publish: %q, %v", set.Outcome, err)
			}
			update(s.T, older, "out/updated", "+", nil)
		})

		set, err := publish.New(front.Guard(s.g)).Resolve(s.Context(), "out/set", nil)
		check(s.T, err)
		if got := read(s, s.g, "out/k") + read(s, s.g, set.Files[0].Key("out/set")); got != "newernewer" {
			s.Errorf("the outputs are %q", got)
		}
		if _, err := s.g.Stat(s.Context(), "out/deleted"); !errors.Is(err, engine.ErrNotFound) {
			s.Errorf("the deleted key: %v", err)
		}
	})
}

func TestKeyOutsideThePrefixes(t *testing.T) {
	sharedScopes(t, func(s sharedScope) {
		err := s.process().Do(s.Context(), func(_ context.Context, j *worker.Job) error { return putError(s.T, j, "other/k", nil) })
		failsWith(s.T, err, engine.ErrScopeMismatch, "pass the whole key")
	})
}

// change delivers the creation of key to a handler of the changes under inputs, which copies the key to out/k.
func (s sharedScope) change(inputs, key string) error {
	r := onAWS(uploaded, 1)
	r.S3.Bucket.Name = "bucket"
	r.S3.Object.Key = key
	_, err := s.process().S3Changes(inputs, func(ctx context.Context, j *worker.Job, _, key string) error {
		_, err := j.Put(ctx, "out/k", engine.Bytes([]byte(key)), nil)
		return err
	}).Invoke(s.Context(), []byte(jsonOf(events.S3Event{Records: []events.S3EventRecord{r}})))
	return err
}

func TestChangesInEveryScope(t *testing.T) {
	sharedScopes(t, func(s sharedScope) {
		check(s.T, s.change("s3://bucket/in", "in/a"))
		check(s.T, s.change("s3://bucket/outer/", "outer/b"))
		check(s.T, s.change("s3://bucket/in", "out/skipped"))
		failsWith(s.T, s.change("s3://bucket/upload/", "uploads/a"), engine.ErrInvalid, "prefix filter")

		overlapping := map[string]string{"s3://bucket": "in/c", "s3://bucket/out/in/": "out/in/c"}
		if s.scope == "uploads" {
			overlapping["s3://bucket/more/in/"] = "more/in/c"
		}
		for inputs, key := range overlapping {
			failsWith(s.T, s.change(inputs, key), engine.ErrInvalid, "give each its own prefix")
		}
		if got := read(s, s.g, "out/k"); got != "outer/b" {
			s.Errorf("the output is %q", got)
		}
	})
}

func TestInputsThatNoKeyMatches(t *testing.T) {
	w, _, _ := open(t)
	for inputs, fix := range map[string]string{
		"in/": "s3://BUCKET/PREFIX/", "s3://": "s3://BUCKET/PREFIX/", "s3:///in/": "s3://BUCKET/PREFIX/", "s3://key:secret@bucket/in/": "s3://BUCKET/PREFIX/",
		"s3://other/*.png": "choose among the keys", "s3://other/in/\r": "type them again", "s3://other/" + strings.Repeat("x", 1024): "shorten it",
	} {
		_, err := w.S3Changes(inputs, nil).Invoke(t.Context(), []byte("{}"))
		failsWith(t, err, engine.ErrInvalid, fix)
		if strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("the error shows the credentials: %v", err)
		}
	}
}

func TestOnlyATableRecordsEvents(t *testing.T) {
	sharedScopes(t, func(s sharedScope) {
		for source, handler := range lambdaHandlers(s.process(), func(context.Context, *worker.Job, string) error { return nil }) {
			_, err := handler.Invoke(s.Context(), []byte(payloads[source]))
			if !s.inBucket {
				check(s.T, err)
				continue
			}
			failsWith(s.T, err, engine.ErrUnsupported, "use a handler of S3 changes or a job without an event")
			if strings.Contains(fmt.Sprint(err), "s3fence/url/") {
				s.Errorf("%s shows the scope's internal name: %v", source, err)
			}
		}
	})
}

func TestWorkerWithoutAnIssuer(t *testing.T) {
	_, g, _ := open(t)
	failsWith(t, newWorker(g, nil, "scope", quiet).Do(t.Context(), nil), engine.ErrInvalid, "pass one to worker.New")
}

func TestKeyOfAnotherScope(t *testing.T) {
	_, g, l := open(t)
	createScope(t, g.Store(), l, "scope", "s3://bucket/out/")
	createScope(t, g.Store(), l, "other", "s3://bucket/other/")
	put(t, begin(t, newWorker(g, l, "other", quiet), "A"), "other/k", "theirs", nil, engine.Created)
	for _, write := range contentWrites {
		_, err := write(t.Context(), begin(t, newWorker(g, l, "scope", quiet), "B"), "other/k", "ours", nil)
		failsWith(t, err, engine.ErrScopeMismatch, "")
	}
	if got := read(t, g, "other/k"); got != "theirs" {
		t.Errorf("the key holds %q", got)
	}
}
