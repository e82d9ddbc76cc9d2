package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A staged object is read at once and lives for moments, so it is not in a cold class.
func TestStagedAsStandard(t *testing.T) {
	m := mems3.New()
	o := &engine.PutOptions{Stage: true, Headers: engine.Headers{StorageClass: "DEEP_ARCHIVE"}}
	staged := ""
	m.After = func(op, key string) error {
		if op == "complete" && engine.IsOwn(key) {
			staged = key
		}
		return nil
	}
	mustPut(t, newGuard(m), 5, "k", strings.Repeat("x", 16*mib), o)
	if w := m.Written(staged); len(w) != 1 || w[0].StorageClass != "" || m.Newest("k").StorageClass != "DEEP_ARCHIVE" {
		t.Errorf("staged %d times at %q; the object is in class %q", len(w), staged, m.Newest("k").StorageClass)
	}
}

// The staged object goes even if the write ends right after it was assembled.
func TestStagedObjectIsRemovedAfterAFailure(t *testing.T) {
	for _, op := range []string{"head", "copy-part", "cancel"} {
		c := &contested{Store: mems3.New()}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c.After = func(o, key string) error {
			if o != "complete" || !engine.IsOwn(key) {
				return nil
			}
			if c.Before = always(op, engine.ErrDenied); op == "cancel" {
				cancel()
				return errLost
			}
			return nil
		}
		_, err := newGuard(c.Store).Put(ctx, token(t, 5), "k", engine.Bytes(make([]byte, 16*mib)), &engine.PutOptions{Stage: true})
		if left := c.leftovers(t); err == nil || len(left) > 0 {
			t.Errorf("%s: left %v, %v", op, left, err)
		}
	}
}

// Two uploads with one write id are staged at the same time, and each key gets its own bytes.
func TestStagedUploadsWithOneWriteID(t *testing.T) {
	m := mems3.New()
	o := &engine.PutOptions{Stage: true, WriteID: engine.WriteID{1}}
	a, b := strings.Repeat("a", 16*mib), strings.Repeat("b", 16*mib)
	m.After = func(op, _ string) error {
		if op == "complete" {
			m.After = nil
			mustPut(t, newGuard(m), 5, "b", b, o)
		}
		return nil
	}
	mustPut(t, newGuard(m), 5, "a", a, o)
	if m.Body("a") != a || m.Body("b") != b {
		t.Errorf("a holds %.1s, b holds %.1s", m.Body("a"), m.Body("b"))
	}
}

// A body that fits into one PUT is not staged.
func TestStageOfASmallBody(t *testing.T) {
	m := mems3.New()
	m.Before = always("create-upload", engine.ErrDenied)
	mustPut(t, newGuard(m), 1, "k", "small", &engine.PutOptions{Stage: true})
}

// TestContestedUpload: on a store that permanently refuses to complete an upload over an
// object that changed, as AWS does, a newer owner's large write wins, however often an older
// owner writes meanwhile, within reason.
func TestContestedUpload(t *testing.T) {
	body := bytes.Repeat([]byte("newer "), 2<<20)
	for _, times := range []int64{0, 1, 2, 4} {
		t.Run(fmt.Sprint(times), func(t *testing.T) {
			c := newContested(t, times, "k")
			res, err := c.g.Put(t.Context(), c.newer, "k", engine.Bytes(body), &engine.PutOptions{PartSize: engine.MinPart})
			if err != nil || res.Outcome != engine.Replaced {
				t.Fatalf("%+v, %v", res, err)
			}
			if got := c.Body("k"); got != string(body) {
				t.Errorf("it holds %d bytes", len(got))
			}
			if left := c.leftovers(t); len(left) > 0 {
				t.Errorf("left behind: %q", left)
			}
			if _, err := c.g.Put(t.Context(), c.old, "k", engine.Bytes(nil), &engine.PutOptions{Sequence: 100}); !errors.Is(err, engine.ErrStale) {
				t.Error(err)
			}
		})
	}
}

// TestContestedForEver: an older owner that never stops writing does not cause endless retries.
func TestContestedForEver(t *testing.T) {
	c := newContested(t, 1000, "k")
	_, err := c.g.Put(t.Context(), c.newer, "k", engine.Bytes(make([]byte, 11<<20)), &engine.PutOptions{PartSize: engine.MinPart})
	if !errors.Is(err, engine.ErrConflict) {
		t.Error(err)
	}
	if left := c.leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	if n := c.wrote.Load(); n > 15 {
		t.Errorf("tried %d times", n)
	}
}

// The attempts are also used up if the older owner writes between them.
func TestContestedBetweenAttempts(t *testing.T) {
	c := newContested(t, 1000, "k")
	g := sharing(c.Store, engine.Options{Backoff: func(int) time.Duration {
		n := c.wrote.Add(1)
		if n > 50 {
			t.Fatal("it goes on")
		}
		if _, err := c.g.Put(t.Context(), c.old, "k", engine.Bytes(nil), &engine.PutOptions{Sequence: n}); err != nil {
			t.Error(err)
		}
		return 0
	}})
	_, err := g.Put(t.Context(), c.newer, "k", engine.Bytes(make([]byte, 11<<20)), &engine.PutOptions{PartSize: engine.MinPart})
	if !errors.Is(err, engine.ErrConflict) {
		t.Error(err)
	}
}

// TestContestedStream: a stream can't be sent again. If it is not staged, it fails at once
// with an error that says what to do. If it is staged, it wins.
func TestContestedStream(t *testing.T) {
	body := strings.Repeat("stream", 2<<20)
	put := func(c *contested, stage bool) (engine.Result, error) {
		return c.g.PutStream(t.Context(), c.newer, "k", io.MultiReader(strings.NewReader(body)), &engine.PutOptions{Stage: stage, PartSize: engine.MinPart})
	}
	c := newContested(t, 2, "k")
	c.Now = func() time.Time { return time.Now().Add(time.Hour) } // it was written long ago
	_, err := put(c, false)
	if !errors.Is(err, engine.ErrConflict) || !strings.Contains(err.Error(), "PutOptions.Stage") {
		t.Error(err)
	}
	if left := c.leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	for name, stage := range map[string]bool{"asked for": true, "written a moment ago by another": false} {
		t.Run(name, func(t *testing.T) {
			c := newContested(t, 3, "k")
			if _, err := put(c, stage); err != nil {
				t.Fatal(err)
			}
			if got := c.Body("k"); got != body {
				t.Errorf("it holds %d bytes", len(got))
			}
			if left := c.leftovers(t); len(left) > 0 {
				t.Errorf("left behind: %q", left)
			}
		})
	}
}

type badReader struct{}

func (badReader) Read([]byte) (int, error) { return 0, errors.New("bad") }

// interruptedUpload puts a large object to out/k, and gives up before the store has answered a completion.
// It returns what the Guard has logged by the time that everything is over.
func (e *exclusiveFixture) interruptedUpload(s engine.Store, tok engine.Token, o *engine.PutOptions) string {
	e.Helper()
	var log strings.Builder
	options := engine.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
	g := engine.New(s, &options)
	if engine.OfWorkers(tok) {
		g = sharing(s, options)
	}
	o.PartSize = engine.MinPart
	_, err := g.Put(interruptedSoon(e.T), tok, "out/k", engine.Bytes(make([]byte, 7<<20)), o)
	e.is(err, context.Canceled)
	time.Sleep(10 * time.Minute)
	synctest.Wait()
	return log.String()
}

// A lateAborter is a store whose abort returns so late that the completion has been answered meanwhile.
type lateAborter struct{ *slowCompleter }

func (s lateAborter) AbortUpload(ctx context.Context, up engine.Upload) error {
	defer time.Sleep(2 * time.Second)
	return s.slowCompleter.AbortUpload(ctx, up)
}

// The clean-up of a staged upload deletes the upload's key. That of a direct upload must not.
func TestPutOffAbortKeepsTheObjectOfADirectUpload(t *testing.T) {
	withoutScopes(t, "in a shared scope", func(e *exclusiveFixture) {
		mustPut(e.T, newGuard(e.store), 1, "out/k", "old", nil)
		e.interruptedUpload(&slowCompleter{Store: e.store, takes: 30 * time.Second}, token(e.T, 2), &engine.PutOptions{})
		if _, err := e.store.Head(e.Context(), "out/k", engine.HeadOptions{}); err != nil {
			e.Error(err)
		}
	})
}

func TestPutOffAbortReportsOnlyWhatStays(t *testing.T) {
	for name, denied := range map[string]bool{"deleted": false, "denied": true} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				if denied {
					e.denyUnder("delete", ".s3fence/staging/")
				}
				log := e.interruptedUpload(&slowCompleter{Store: e.store, takes: 30 * time.Second}, e.token(1), &engine.PutOptions{Stage: true})
				if strings.Contains(log, "left behind") != denied {
					e.Errorf("the log is %q", log)
				}
			})
		})
	}
}

func TestAnswerJustAfterAPutOffAbortLeavesNoStagedCopy(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.interruptedUpload(lateAborter{&slowCompleter{Store: e.store, takes: 5 * time.Second}}, e.token(1), &engine.PutOptions{Stage: true})
		noStagedCopyStays(e.T, e.store)
	})
}
