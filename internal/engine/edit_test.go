package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// add appends a line to the current content.
func add(line string) func(context.Context, *engine.Editing) ([]byte, error) {
	return func(ctx context.Context, e *engine.Editing) ([]byte, error) {
		var old []byte
		if e.Replaces != nil {
			_, r, err := e.Open(ctx)
			if err != nil {
				return nil, err
			}
			if old, err = io.ReadAll(r); err != nil {
				return nil, err
			}
			if err := r.Close(); err != nil {
				return nil, err
			}
		}
		return fmt.Appendf(old, "%s %s\n", line, e.Record.WriteID), nil
	}
}

func lines(m *mems3.Store) (all []string) {
	for l := range strings.Lines(m.Body("k")) {
		word, _, _ := strings.Cut(l, " ")
		all = append(all, word)
	}
	return all
}

func TestEdit(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	for n, want := range []engine.Outcome{engine.Created, engine.Replaced, engine.Replaced} {
		res, err := g.Edit(t.Context(), token(t, int64(n+1)), "k", add(fmt.Sprint(n)), nil)
		if err != nil || res.Outcome != want || res.Bytes != int64(len(m.Body("k"))) {
			t.Fatalf("%+v, %v", res, err)
		}
	}
	if got := lines(m); fmt.Sprint(got) != "[0 1 2]" {
		t.Errorf("%q", got)
	}
	dry := &engine.EditOptions{PutOptions: engine.PutOptions{DryRun: true}}
	if res, err := g.Edit(t.Context(), token(t, 4), "k", add("dry"), dry); err != nil || res.Outcome != engine.Replaced || len(lines(m)) != 3 {
		t.Errorf("%+v, %v", res, err)
	}

	// A stale edit is not asked for its bytes, and a deleted key has no content to edit.
	asked := func(context.Context, *engine.Editing) ([]byte, error) { t.Error("asked"); return nil, nil }
	_, err := g.Edit(t.Context(), token(t, 1), "k", asked, nil)
	wantRefusal(t, err, engine.ErrStale)
	mustDelete(t, g, 5, "k", nil)
	if _, err := g.Edit(t.Context(), token(t, 6), "k", add("new"), nil); err != nil || fmt.Sprint(lines(m)) != "[new]" {
		t.Errorf("%q, %v", lines(m), err)
	}
}

// Whatever comes between reading and writing, nothing is lost.
func TestEditBetween(t *testing.T) {
	for _, op := range []string{"get", "put"} {
		m := mems3.New()
		if _, err := newGuard(m).Edit(t.Context(), token(t, 1), "k", add("1"), nil); err != nil {
			t.Fatal(err)
		}
		m.Before = func(o, key string) error {
			if o == op && key == "k" {
				m.Before = nil
				if _, err := newGuard(m).Edit(t.Context(), token(t, 2), "k", add("2"), nil); err != nil {
					t.Error(err)
				}
			}
			return nil
		}
		if _, err := newGuard(m).Edit(t.Context(), token(t, 3), "k", add("3"), nil); err != nil {
			t.Fatal(err)
		}
		if got := lines(m); fmt.Sprint(got) != "[1 2 3]" {
			t.Errorf("before %s: %q", op, got)
		}
	}
}

// A failure to compute the content is handled like that of a request.
func TestEditFailsBeforeTheVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		beforeRead func(*testing.T, *mems3.Store) error
		want       string
		wantErr    error
	}{
		"another write": {beforeRead: func(t *testing.T, m *mems3.Store) error { return tryPut(t, newGuard(m), 2, "k", "2 put\n", nil) }, want: "[2 3]"},
		"a lost answer": {beforeRead: func(*testing.T, *mems3.Store) error { return errLost }, want: "[1 3]"},
		"a denial":      {beforeRead: func(*testing.T, *mems3.Store) error { return engine.ErrDenied }, want: "[1]", wantErr: engine.ErrDenied},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			mustPut(t, newGuard(m), 1, "k", "1 put\n", nil)
			var once sync.Once
			m.Before = func(op, _ string) (err error) {
				if op == "get" {
					once.Do(func() { err = c.beforeRead(t, m) })
				}
				return err
			}
			_, err := newGuard(m).Edit(t.Context(), token(t, 3), "k", add("3"), nil)
			if got := fmt.Sprint(lines(m)); !errors.Is(err, c.wantErr) || got != c.want {
				t.Errorf("%s: %s, %v; want %s, %v", name, got, err, c.want, c.wantErr)
			}
		})
	}
}

// An edit that keeps reporting a change, although the object has none, is not called for ever.
func TestEditGivesUpBeforeTheVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		mustPut(t, newGuard(m), 1, "k", "1", nil)
		calls := 0
		_, err := newGuard(m).Edit(t.Context(), token(t, 2), "k", func(context.Context, *engine.Editing) ([]byte, error) {
			calls++
			if calls > 10 {
				t.Fatal("it is called more often than MaxAttempts allows")
			}
			return nil, engine.ErrPreconditionFailed
		}, nil)
		if !errors.Is(err, engine.ErrPreconditionFailed) || calls != 10 {
			t.Errorf("%v after %d calls", err, calls)
		}
	})
}

func TestEditRefuses(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	text := func(s string) func(context.Context, *engine.Editing) ([]byte, error) {
		return func(context.Context, *engine.Editing) ([]byte, error) { return []byte(s), nil }
	}
	if _, err := g.Edit(t.Context(), token(t, 1), "k", text("no id"), nil); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("%v", err)
	}
	mustPut(t, g, 1, "k", "a", nil)
	// A transient error is retried, and a permanent one ends the edit; nothing is sent.
	for want, calls := range map[error]int{errLost: 10, engine.ErrRejected: 1, engine.ErrNotSent: 10} {
		n := 0
		_, err := g.Edit(t.Context(), token(t, 2), "k", func(context.Context, *engine.Editing) ([]byte, error) { n++; return nil, want },
			nil)
		if !errors.Is(err, want) || engine.ReasonOf(err) != "" || n != calls || m.Puts != 1 {
			t.Errorf("%v: %v after %d calls, %d PUTs", want, err, n, m.Puts)
		}
	}
}

func TestEditIfETag(t *testing.T) {
	m := mems3.New()
	first := mustPut(t, newGuard(m), 1, "k", "1\n", nil)
	o := &engine.EditOptions{PutOptions: engine.PutOptions{IfETag: first.ETag}}
	if _, err := newGuard(m).Edit(t.Context(), token(t, 2), "k", add("2"), o); err != nil {
		t.Fatal(err)
	}
	edited := m.Body("k")
	if _, err := newGuard(m).Edit(t.Context(), token(t, 3), "k", add("3"), o); !errors.Is(err, engine.ErrPreconditionFailed) || m.Body("k") != edited {
		t.Errorf("over another ETag: %v, and the object is %q", err, m.Body("k"))
	}
}

// An edit gets the bytes of an unfenced object, also if the version below it is a tombstone.
func TestEditAdopts(t *testing.T) {
	for _, sse := range []string{"", "aws:kms"} {
		for _, versioning := range []engine.Versioning{engine.VersioningOff, engine.VersioningOn} {
			m := mems3.New()
			m.Bucket.Versioning = versioning
			mustDelete(t, newGuard(m), 1, "k", &engine.DeleteOptions{Absent: true})
			m.Overwrite("k", "plain text\n", nil)
			o := &engine.EditOptions{PutOptions: engine.PutOptions{SSE: sse}}
			_, err := newGuard(m).Edit(t.Context(), token(t, 2), "k", add("new"), o)
			if err != nil || fmt.Sprint(lines(m)) != "[plain new]" {
				t.Errorf("encryption %q, versioning %v: %q, %v", sse, versioning, lines(m), err)
			}
		}
	}
}

func TestEditsOwnErrorIsRetriedUnlessInvalid(t *testing.T) {
	own := errors.New("the list is full")
	for _, key := range []string{"existing", "new"} {
		for failure, want := range map[error]int{own: 10, fmt.Errorf("%w: %w", engine.ErrInvalid, own): 1} {
			synctest.Test(t, func(t *testing.T) {
				m := mems3.New()
				mustPut(t, newGuard(m), 1, "existing", "1", nil)
				calls := 0
				_, err := newGuard(m).Edit(t.Context(), token(t, 2), key, func(context.Context, *engine.Editing) ([]byte, error) {
					calls++
					return nil, failure
				}, nil)
				if !errors.Is(err, own) || calls != want || m.Puts != 1 {
					t.Errorf("%s key: %v after %d calls and %d PUTs, want %d calls", key, err, calls, m.Puts, want)
				}
			})
		}
	}
}

func TestEditIsNotSentAfterItsContextHasEnded(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.is(e.put(e.session(g, 1), "out/k", "whole"), nil)
		ctx, cancel := context.WithCancel(e.Context())
		_, err := g.Edit(ctx, e.token(1), "out/k", func(_ context.Context, editing *engine.Editing) ([]byte, error) {
			cancel()
			return []byte(editing.Record.WriteID.String()), nil
		}, &engine.EditOptions{PutOptions: engine.PutOptions{Sequence: 2}})
		e.is(err, context.Canceled)
		e.deeplyEqual(engine.ReasonOf(err), engine.Reason(""))
		e.holds("out/k", "whole")
	})
}

// The second call of the callback follows an attempt with a body, which needed a send slot.
func TestEditCallbackMayWrite(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		big := []byte(strings.Repeat("x", 3*mib))
		ctx, cancel := context.WithTimeout(e.Context(), time.Minute)
		defer cancel()
		calls := 0
		_, err := g.Edit(ctx, e.token(1), "out/k", func(ctx context.Context, editing *engine.Editing) ([]byte, error) {
			copy(big, editing.Record.WriteID.String())
			calls++
			if calls == 1 {
				return big, errorOf(e.putAs(g, 1, "out/k", engine.PutOptions{}))
			}
			return big, errorOf(g.Put(ctx, e.token(1), "out/backup", engine.Bytes(big), nil))
		}, &engine.EditOptions{PutOptions: engine.PutOptions{Sequence: 2}})
		e.is(err, nil)
		e.deeplyEqual(calls, 2)
	})
}
