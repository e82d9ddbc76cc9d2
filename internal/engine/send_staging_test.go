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

// largeWrites returns a write of text to "k" for each kind of large body.
func largeWrites(t *testing.T, text string) map[string]func(*contested, engine.Token) (engine.Result, error) {
	copyFrom := func(c *contested, tok engine.Token, source *mems3.Store, from engine.CopyFrom) (engine.Result, error) {
		if _, err := source.Put(t.Context(), from.Key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(text))}); err != nil {
			t.Fatal(err)
		}
		return c.g.Copy(t.Context(), tok, "k", from, nil)
	}
	return map[string]func(*contested, engine.Token) (engine.Result, error){
		"bytes": func(c *contested, tok engine.Token) (engine.Result, error) {
			return c.g.Put(t.Context(), tok, "k", engine.Bytes([]byte(text)), nil)
		},
		"stream": func(c *contested, tok engine.Token) (engine.Result, error) {
			return c.g.PutStream(t.Context(), tok, "k", io.MultiReader(strings.NewReader(text)), nil)
		},
		"copy": func(c *contested, tok engine.Token) (engine.Result, error) {
			return copyFrom(c, tok, c.Store, engine.CopyFrom{Key: "source"})
		},
		"copy from another store": func(c *contested, tok engine.Token) (engine.Result, error) {
			other := mems3.New()
			return copyFrom(c, tok, other, engine.CopyFrom{Store: other, Key: "source"})
		},
	}
}

// Each upload at the key meets the write of another older token, more often than a write has attempts.
func TestHighestTokenWinsWithEveryBody(t *testing.T) {
	text := strings.Repeat("x", 9<<20)
	for name, write := range largeWrites(t, text) {
		t.Run(name, func(t *testing.T) {
			const older = 14
			c := newContested(t, older, "k")
			c.Now = func() time.Time { return time.Now().Add(time.Hour) } // nothing suggests another writer
			c.tokenOf = func(n int64) engine.Token { return token(t, n) }
			if _, err := write(c, token(t, 100)); err != nil {
				t.Fatal(err)
			}
			if got := c.Body("k"); got != text || c.wrote.Load() <= older {
				t.Errorf("it holds %d bytes, after %d older writes", len(got), c.wrote.Load())
			}
			if left := c.leftovers(t); len(left) > 0 {
				t.Errorf("left behind: %q", left)
			}
		})
	}
}

// A stream pays for staging only where an older writer could make it fail.
func TestWhichStreamsAreStaged(t *testing.T) {
	large := strings.Repeat("x", 9<<20)
	for name, c := range map[string]struct {
		text                         string
		opts                         engine.PutOptions
		exclusive, completes, staged bool
	}{
		"in a shared scope":           {text: large, staged: true},
		"on a store that completes":   {text: large, completes: true},
		"short":                       {text: "x"},
		"at a unique key":             {text: large, opts: engine.PutOptions{UniqueKey: true}},
		"in an exclusive scope":       {text: large, exclusive: true},
		"on request, even if not due": {text: large, exclusive: true, opts: engine.PutOptions{Stage: true}, staged: true},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				store, g, tok := e.store, e.guard(nil), e.token(1)
				if !c.exclusive {
					store = mems3.New()
					g, tok = newGuard(store), token(t, 1)
				}
				store.Bucket.CompletesAfterChange = c.completes
				var staged bool
				store.Before = func(op, key string) error {
					if op == "create-upload" {
						staged = staged || engine.IsOwn(key)
					}
					return nil
				}
				e.is(errorOf(g.PutStream(e.Context(), tok, "out/k", strings.NewReader(c.text), &c.opts)), nil)
				e.is(g.Release(e.Context()), nil)
				if staged != c.staged {
					t.Errorf("staged: %v", staged)
				}
			})
		})
	}
}

// A stream that was not staged can't be sent again, so it fails immediately, with an error that says what to do.
func TestStreamThatTheStoreWillNotComplete(t *testing.T) {
	c := newContested(t, 2, "k")
	c.Bucket.CompletesAfterChange = true // which is wrong
	put := func(o *engine.PutOptions) error {
		return errorOf(c.g.PutStream(t.Context(), c.newer, "k", strings.NewReader(strings.Repeat("stream", 2<<20)), o))
	}
	if err := put(nil); !errors.Is(err, engine.ErrConflict) || !strings.Contains(err.Error(), "PutOptions.Stage") {
		t.Error(err)
	}
	if left := c.leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	if err := put(&engine.PutOptions{Stage: true}); err != nil {
		t.Error(err)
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
