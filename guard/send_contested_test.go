package guard_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// contested is a store that behaves like AWS. An older owner writes its object a given number
// of times while the newer owner's upload sends its parts.
type contested struct {
	*mems3.Store
	g          *guard.Guard
	wrote      atomic.Int64
	times      int64
	old, newer guard.Token
	begun      atomic.Bool
}

func newContested(t *testing.T, times int64, key string) *contested {
	t.Helper()
	c := &contested{Store: mems3.New(), times: times}
	c.ConflictsAfterChange = true
	c.Bucket = guard.Settings{Versioning: guard.VersioningOff, UniqueETags: true}
	c.g = guard.New(c.Store, &guard.Options{Backoff: func(int) time.Duration { return 0 }})
	c.old, c.newer = contender(t, 1), contender(t, 2)
	write := func() error {
		n := c.wrote.Add(1)
		_, err := c.g.Put(context.Background(), c.old, key, guard.Bytes([]byte(fmt.Sprint("old ", n))), &guard.PutOptions{Sequence: n})
		return err
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	c.Before = func(op, at string) error {
		switch {
		case at != key:
		case op == "create-upload":
			c.begun.Store(true)
		case (op == "upload-part" || op == "copy-part") && c.wrote.Load() <= c.times && c.begun.CompareAndSwap(true, false):
			if err := write(); err != nil {
				t.Error(err)
			}
		}
		return nil
	}
	return c
}

// contender returns a token for the scope of these tests.
func contender(t *testing.T, number int64) guard.Token {
	t.Helper()
	tok, err := guard.NewToken(guard.IssuerID{1, 2, 3, 4, 5, 6, 7, 8}, "contested", number)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// leftovers returns the remaining staged objects and uploads.
func (c *contested) leftovers(t *testing.T) (left []string) {
	t.Helper()
	for l, err := range c.List(t.Context(), guard.ListOptions{Prefix: guard.OwnPrefix}) {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, l.Key)
	}
	for u, err := range c.Uploads(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, u.Key+" "+u.ID)
	}
	return left
}

// TestContestedUpload: on a store that permanently refuses to complete an upload over an
// object that changed, as AWS does, a newer owner's large write wins, however often an older
// owner writes meanwhile, within reason.
func TestContestedUpload(t *testing.T) {
	body := bytes.Repeat([]byte("newer "), 2<<20)
	for _, times := range []int64{0, 1, 2, 4} {
		t.Run(fmt.Sprint(times), func(t *testing.T) {
			c := newContested(t, times, "k")
			res, err := c.g.Put(t.Context(), c.newer, "k", guard.Bytes(body), &guard.PutOptions{PartSize: guard.MinPart})
			if err != nil || res.Outcome != guard.Replaced {
				t.Fatalf("%+v, %v", res, err)
			}
			if got := c.Body("k"); got != string(body) {
				t.Errorf("it holds %d bytes", len(got))
			}
			if left := c.leftovers(t); len(left) > 0 {
				t.Errorf("left behind: %q", left)
			}
			if _, err := c.g.Put(t.Context(), c.old, "k", guard.Bytes(nil), &guard.PutOptions{Sequence: 100}); !errors.Is(err, guard.ErrStale) {
				t.Error(err)
			}
		})
	}
}

// TestContestedForEver: an older owner that never stops writing does not cause endless retries.
func TestContestedForEver(t *testing.T) {
	c := newContested(t, 1000, "k")
	_, err := c.g.Put(t.Context(), c.newer, "k", guard.Bytes(make([]byte, 11<<20)), &guard.PutOptions{PartSize: guard.MinPart})
	if !errors.Is(err, guard.ErrConflict) {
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
	g := guard.New(c.Store, &guard.Options{Backoff: func(int) time.Duration {
		n := c.wrote.Add(1)
		if n > 50 {
			t.Fatal("it goes on")
		}
		if _, err := c.g.Put(t.Context(), c.old, "k", guard.Bytes(nil), &guard.PutOptions{Sequence: n}); err != nil {
			t.Error(err)
		}
		return 0
	}})
	_, err := g.Put(t.Context(), c.newer, "k", guard.Bytes(make([]byte, 11<<20)), &guard.PutOptions{PartSize: guard.MinPart})
	if !errors.Is(err, guard.ErrConflict) {
		t.Error(err)
	}
}

// TestContestedStream: a stream can't be sent again. If it is not staged, it fails at once
// with an error that says what to do. If it is staged, it wins.
func TestContestedStream(t *testing.T) {
	body := strings.Repeat("stream", 2<<20)
	put := func(c *contested, stage bool) (guard.Result, error) {
		return c.g.PutStream(t.Context(), c.newer, "k", io.MultiReader(strings.NewReader(body)), &guard.PutOptions{Stage: stage, PartSize: guard.MinPart})
	}
	c := newContested(t, 2, "k")
	c.Now = func() time.Time { return time.Now().Add(time.Hour) } // it was written long ago
	_, err := put(c, false)
	if !errors.Is(err, guard.ErrConflict) || !strings.Contains(err.Error(), "PutOptions.Stage") {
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

// TestContestedCopy: a server-side copy is repeated.
func TestContestedCopy(t *testing.T) {
	c := newContested(t, 3, "k")
	body := strings.Repeat("source", 2<<20)
	if _, err := c.g.Put(t.Context(), c.newer, "source", guard.Bytes([]byte(body)), nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.g.Copy(t.Context(), c.newer, "k", guard.CopyFrom{Key: "source"}, nil); err != nil {
		t.Fatal(err)
	}
	if c.Body("k") != body {
		t.Error("it is not the source")
	}
	if left := c.leftovers(t); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// TestCopyOfWhatChanges: a copy reflects a single write of its source, or fails.
func TestCopyOfWhatChanges(t *testing.T) {
	for _, size := range []int{100, 8 << 20} {
		c := newContested(t, 0, "k")
		if _, err := c.g.Put(t.Context(), c.newer, "source", guard.Bytes(make([]byte, size)), nil); err != nil {
			t.Fatal(err)
		}
		var once atomic.Bool
		c.Before = func(op, key string) error {
			if (op == "copy-part" || op == "get" && key == "source") && once.CompareAndSwap(false, true) {
				c.Overwrite("source", "another", nil)
			}
			return nil
		}
		if _, err := c.g.Copy(t.Context(), c.newer, "k", guard.CopyFrom{Key: "source"}, nil); !errors.Is(err, guard.ErrPreconditionFailed) {
			t.Errorf("%d bytes: %v", size, err)
		}
		if got := c.Body("k"); got != "old 1" {
			t.Errorf("%d bytes: it holds %d bytes", size, len(got))
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	}
}

// TestParts: another program's parts on a store that behaves as AWS does.
func TestParts(t *testing.T) {
	first, second := strings.Repeat("1", 5<<20), "2"
	for _, direct := range []bool{false, true} {
		c := newContested(t, 0, "k")
		c.ConflictsAfterChange, c.Bucket.CompletesAfterChange = !direct, direct
		begin := func() (*guard.Parts, []guard.Part) {
			p, err := c.g.NewParts(t.Context(), c.newer, "k", &guard.PutOptions{Headers: guard.Headers{Metadata: map[string]string{"a": "1"}}, Tags: map[string]string{"t": "2"}})
			if err != nil {
				t.Fatal(err)
			}
			if p.Staged() == direct {
				t.Errorf("staged: %v", p.Staged())
			}
			if p, err = c.g.OpenParts("k", p.ID()); err != nil {
				t.Fatal(err)
			}
			var parts []guard.Part
			for i, text := range []string{first, second} {
				part, err := p.SendPart(t.Context(), i+1, strings.NewReader(text), int64(len(text)))
				if err != nil {
					t.Fatal(err)
				}
				parts = append(parts, part)
			}
			return p, parts
		}
		p, parts := begin()
		// An older owner writes once more, after the upload began.
		if _, err := c.g.Put(t.Context(), c.old, "k", guard.Bytes([]byte("once more")), &guard.PutOptions{Sequence: 50}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []guard.Outcome{guard.Replaced, guard.AlreadyApplied} {
			if res, err := p.Complete(t.Context(), parts, nil); err != nil || res.Outcome != want {
				t.Errorf("%+v, %v", res, err)
			}
		}
		if c.Body("k") != first+second {
			t.Error("it is not the parts")
		}
		if o, err := c.Head(t.Context(), "k", guard.HeadOptions{}); err != nil || o.Metadata["a"] != "1" {
			t.Errorf("%+v, %v", o, err)
		}
		if tags, err := c.Tags(t.Context(), "k", ""); err != nil || tags["t"] != "2" {
			t.Errorf("%v, %v", tags, err)
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
		// A body that can't be read creates no part.
		late := contender(t, 3)
		p, err := c.g.NewParts(t.Context(), late, "k", nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []io.Reader{strings.NewReader("short"), strings.NewReader("longer than it should be"), io.MultiReader(strings.NewReader("half "), badReader{})} {
			if _, err := p.SendPart(t.Context(), 1, r, 10); err == nil {
				t.Error("a part of a bad body")
			}
		}
		for range 2 {
			if err := p.Abort(t.Context()); err != nil && !errors.Is(err, guard.ErrNoUpload) {
				t.Error(err)
			}
		}
		if left := c.leftovers(t); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
		// Ids that are damaged or belong to another key.
		id := p.ID()
		for i := range id {
			changed := []byte(id)
			changed[i]++
			if _, err := c.g.OpenParts("k", string(changed)); !errors.Is(err, guard.ErrNoUpload) {
				t.Errorf("an id that was changed at %d: %v", i, err)
			}
		}
		if _, err := c.g.OpenParts("l", id); !errors.Is(err, guard.ErrNoUpload) {
			t.Error(err)
		}
	}
}

type badReader struct{}

func (badReader) Read([]byte) (int, error) { return 0, errors.New("bad") }
