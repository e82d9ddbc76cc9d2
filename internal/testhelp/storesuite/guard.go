package storesuite

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// These sub-tests check s3fence's guarantee on the store under test. They write only through Guards.
// Each writer has its own Guard, as separate processes would.

// tokens creates tokens from one counter, in any order the test wants.
func tokens(t *testing.T) func(n int64) engine.Token {
	t.Helper()
	id, err := engine.NewIssuerID(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return func(n int64) engine.Token {
		tok, err := engine.NewToken(id, "suite", n)
		if err != nil {
			t.Fatal(err)
		}
		return tok
	}
}

// replaceable returns options under which the store lets a Guard replace objects, or nil, false when it
// has none.
func (h Harness) replaceable() (*engine.PutOptions, bool) {
	return &engine.PutOptions{SSE: h.SSE}, h.SSE != "" || h.UniqueETags
}

// guarded returns a Guard that needs no saved profile, since the suite is what tests the store.
func guarded(s engine.Store) *engine.Guard {
	return engine.New(s, &engine.Options{Profile: func(context.Context) (engine.Profile, error) { return engine.Profile{Pass: true}, nil }})
}

func content(t *testing.T, s engine.Store, key string) string {
	t.Helper()
	_, r, err := guarded(s).Get(t.Context(), key, nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	if err = errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// writeRule walks through the outcomes that one key can have.
func (h Harness) writeRule(t *testing.T) {
	s := h.Open(t)
	tok := tokens(t)
	opts, can := h.replaceable()
	const key = "rule"
	held := "(absent)"
	step := func(n, seq int64, id byte, body string, outcome engine.Outcome, reason engine.Reason) {
		t.Helper()
		o := *opts
		o.Sequence = seq
		if id != 0 {
			o.WriteID = engine.WriteID{id}
		}
		res, err := guarded(s).Put(t.Context(), tok(n), key, engine.Bytes([]byte(body)), &o)
		if res.Outcome != outcome || engine.ReasonOf(err) != reason || (err == nil) != (reason == "") {
			t.Errorf("%d.%d: got %q, %v; want %q %q", n, seq, res.Outcome, err, outcome, reason)
		}
		if outcome == engine.Created || outcome == engine.Replaced {
			held = body
		}
		if got := content(t, s, key); got != held {
			t.Errorf("after %d.%d the object holds %q, want %q", n, seq, got, held)
		}
	}
	step(2, 1, 1, "two", engine.Created, "")
	step(2, 1, 1, "two", engine.AlreadyApplied, "")
	step(2, 1, 1, "TWO", "", engine.ErrReplayed)
	step(2, 1, 0, "two", "", engine.ErrReplayed)
	step(1, 9, 0, "one", "", engine.ErrStale)
	if !can {
		step(3, 1, 0, "three", "", engine.ErrRepeatableETag)
		return
	}
	step(3, 1, 0, "three", engine.Replaced, "")
	step(3, 2, 0, "three again", engine.Replaced, "")
	step(3, 1, 0, "three", "", engine.ErrStale)
	step(2, 1, 1, "two", "", engine.ErrStale)
}

// pausedWriter is the central scenario: an owner pauses in the middle of its write, a newer one
// writes, and the first one resumes.
func (h Harness) pausedWriter(t *testing.T) {
	opts, can := h.replaceable()
	for _, there := range []bool{false, true} {
		if there && !can {
			continue
		}
		s := h.Open(t)
		tok := tokens(t)
		if there {
			if _, err := guarded(s).Put(t.Context(), tok(1), "k", engine.Bytes([]byte("first")), opts); err != nil {
				t.Fatal(err)
			}
		}
		late := pausedPut(t, s, tok(2), "k", "old", opts)
		if _, err := guarded(s).Put(t.Context(), tok(3), "k", engine.Bytes([]byte("new")), opts); err != nil {
			t.Fatal(err)
		}
		err := late()
		if engine.ReasonOf(err) != engine.ErrStale || errors.Is(err, engine.ErrOutcomeUnknown) {
			t.Errorf("there=%v: the late writer got %v", there, err)
		}
		if got := content(t, s, "k"); got != "new" {
			t.Errorf("there=%v: the object holds %q", there, got)
		}
	}
}

// pausedPut begins a write and returns once it has observed the object and is held just before
// its request. The returned function resumes the write and waits for it to finish.
func pausedPut(t *testing.T, s engine.Store, tok engine.Token, key, body string, opts *engine.PutOptions) (resume func() error) {
	t.Helper()
	p := Pause(s)
	t.Cleanup(p.Release)
	end := make(chan error, 1)
	go func() {
		_, err := guarded(p).Put(t.Context(), tok, key, engine.Bytes([]byte(body)), opts)
		end <- err
	}()
	select {
	case <-p.Reached():
	case err := <-end: // refused before it sent anything
		return func() error { return err }
	}
	return func() error {
		p.Release()
		return <-end
	}
}

// sameBytes tests the gap that the ETag rule closes: between the stale writer's read and its request
// the object changed, and then returned to its earlier content. It returns how the guarantee was
// broken, or nil if it held.
func (h Harness) sameBytes(t *testing.T, bodies []string, opts *engine.PutOptions) error {
	t.Helper()
	s := h.Open(t)
	tok := tokens(t)
	first := bodies[0]
	back := bodies[len(bodies)-1]
	if _, err := guarded(s).Put(t.Context(), tok(5), "k", engine.Bytes([]byte(first)), opts); err != nil {
		t.Fatal(err)
	}
	late := pausedPut(t, s, tok(6), "k", back, opts)
	held := int64(5)
	for i, body := range bodies[1:] {
		n := int64(7 + i)
		_, err := guarded(s).Put(t.Context(), tok(n), "k", engine.Bytes([]byte(body)), opts)
		switch {
		case err == nil:
			held = n
		case engine.ReasonOf(err) != engine.ErrRepeatableETag:
			return fmt.Errorf("writer %d got %w", n, err)
		}
	}
	err := late()
	if want := engine.ErrStale; held > 5 && engine.ReasonOf(err) != want {
		return fmt.Errorf("writer 6 got %v (want %v) after %d had written", err, want, held)
	}
	if want := engine.ErrRepeatableETag; held == 5 && engine.ReasonOf(err) != want {
		return fmt.Errorf("writer 6 got %v (want %v)", err, want)
	}
	info, err := guarded(s).Stat(t.Context(), "k")
	if err != nil {
		return err
	}
	if info.Record.Number != held {
		return fmt.Errorf("the object says %d after %d had written", info.Record.Number, held)
	}
	return nil
}

func (h Harness) sameBytesAll(t *testing.T) {
	opts, _ := h.replaceable()
	big := strings.Repeat("A", 1<<20)
	for name, bodies := range map[string][]string{
		"one byte": {"A", "A"}, "empty": {"", ""}, "A B A": {"A", "B", "A"}, "1 MiB": {big, big},
	} {
		if err := h.sameBytes(t, bodies, opts); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if h.UniqueETags {
		return
	}
	// Show that the test can fail: on this store, with the rule off, the stale write is applied.
	if h.sameBytes(t, []string{"A", "A"}, &engine.PutOptions{AcceptRepeatableETag: true}) == nil {
		t.Error("with the ETag rule off, the stale write was not caught")
	}
}

// sameBytesParts tests the same gap for multipart bodies. Part boundaries close it on every
// store.
func (h Harness) sameBytesParts(t *testing.T) {
	opts, _ := h.replaceable()
	big := strings.Repeat("0123456789abcde\n", 7<<16)
	if err := h.sameBytes(t, []string{big, big}, opts); err != nil {
		t.Error(err)
	}
	if h.UniqueETags {
		return
	}
	// Also test without encryption, where a single part could not be replaced.
	if err := h.sameBytes(t, []string{big, "", big}, nil); err != nil {
		t.Error(err)
	}
}

// foreign: an object written without s3fence is never overwritten.
func (h Harness) foreign(t *testing.T) {
	s := h.Open(t)
	tok := tokens(t)
	opts, _ := h.replaceable()
	for key, headers := range map[string]engine.Headers{
		"plain":   meta("owner", "somebody"),
		"corrupt": meta(engine.RecordKey, "48"),
	} {
		w := put(t, s, key, engine.IfAbsent(), "theirs", headers)
		want := engine.ErrUnfenced
		if key == "corrupt" {
			want = engine.ErrCorruptRecord
		}
		if _, err := guarded(s).Put(t.Context(), tok(1), key, engine.Bytes([]byte("ours")), opts); engine.ReasonOf(err) != want {
			t.Errorf("%s: got %v, want %v", key, err, want)
		}
		stands(t, s, key, w)
	}
}

// fenceLost tests a plain delete that bypasses s3fence in a versioned bucket.
func (h Harness) fenceLost(t *testing.T) {
	if h.Versioned == nil {
		t.Skip("left out: the store keeps no versions")
	}
	s, remove := h.Versioned(t)
	tok := tokens(t)
	opts, can := h.replaceable()
	if _, err := guarded(s).Put(t.Context(), tok(5), "k", engine.Bytes([]byte("five")), opts); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		remove(t, "k")
		for _, n := range []int64{4, 6} {
			o := *opts
			o.ExpectAbsent = true
			if _, err := guarded(s).Put(t.Context(), tok(n), "k", engine.Bytes(nil), &o); engine.ReasonOf(err) != engine.ErrFenceLost {
				t.Errorf("%d over a delete marker: %v", n, err)
			}
		}
	}
	if !can {
		return
	}
	// Another key in the bucket is unaffected, and its versions accumulate.
	for n := int64(1); n <= 3; n++ {
		if _, err := guarded(s).Put(t.Context(), tok(n), "other", engine.Bytes([]byte("same")), opts); err != nil {
			t.Errorf("other %d: %v", n, err)
		}
	}
}

// manyWriters has writers race for one key with their numbers in any order.
func (h Harness) manyWriters(t *testing.T) {
	opts, can := h.replaceable()
	if !can {
		t.Skip("left out: this store allows no replacements")
	}
	s := h.Open(t)
	tok := tokens(t)
	const writers = 12
	var wg sync.WaitGroup
	var mu sync.Mutex
	var told int64
	for n := int64(1); n <= writers; n++ {
		wg.Go(func() {
			body := bytes.Repeat([]byte{byte('a' + n)}, 1000)
			_, err := guarded(s).Put(t.Context(), tok(n), "k", engine.Bytes(body), opts)
			mu.Lock()
			defer mu.Unlock()
			switch engine.ReasonOf(err) {
			case "":
				if err != nil {
					t.Errorf("%d: %v", n, err)
				}
				told = max(told, n)
			case engine.ErrStale:
			default:
				t.Errorf("%d: %v", n, err)
			}
		})
	}
	wg.Wait()
	info, err := guarded(s).Stat(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	if info.Record.Number != writers || told != writers {
		t.Errorf("the object says %d, the highest success was %d, want %d", info.Record.Number, told, writers)
	}
	got := content(t, s, "k")
	want := strings.Repeat(string(rune('a'+writers)), 1000)
	if got != want {
		t.Errorf("the object holds %.3q..., want %.3q...", got, want)
	}
}

// canceledPut: a Put with a cancelled context changes nothing, and reports that.
func (h Harness) canceledPut(t *testing.T) {
	s := h.Open(t)
	tok := tokens(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := guarded(s).Put(ctx, tok(1), "k", engine.Bytes(nil), nil); !errors.Is(err, context.Canceled) || engine.ReasonOf(err) != "" {
		t.Errorf("got %v", err)
	}
	if _, err := guarded(s).Stat(t.Context(), "k"); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("after it: %v", err)
	}
}
