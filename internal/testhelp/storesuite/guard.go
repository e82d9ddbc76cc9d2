package storesuite

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/sharedscope"
)

// These sub-tests check s3fence's guarantee on the store under test. They write only through Guards.
// Each writer has its own Guard, as separate processes would.

// A scope is a shared scope that owns a store's bucket. Its key items are in memory.
type scope struct {
	t     *testing.T
	store engine.Store
	id    engine.IssuerID
	items *sharedscope.Issuer
}

// A wholeBucket has the URLs of a bucket, even if its store is only a prefix of one.
type wholeBucket struct{ engine.Store }

// URL implements [engine.Store].
func (wholeBucket) URL(key string) string { return "s3://suite/" + key }

// share creates a shared scope in s.
func (h Harness) share(t *testing.T, s engine.Store) scope {
	t.Helper()
	if !h.Limits {
		t.Skip("left out: a store without time limits can have no scope")
	}
	id, err := engine.NewIssuerID(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s = wholeBucket{s}
	return scope{t, s, id, sharedscope.New(t, s, id, "suite")}
}

// token returns the scope's token with number n.
func (c scope) token(n int64) engine.Token {
	tok, err := engine.NewToken(c.id, "suite", n)
	if err != nil {
		c.t.Error(err)
	}
	return tok
}

// guard returns a Guard for s, which may wrap the scope's store. It needs no saved profile, since the suite is what tests the store.
func (c scope) guard(s engine.Store) *engine.Guard {
	safe := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, LimitedWrites: true}, nil
	}
	return engine.New(s, &engine.Options{Profile: safe, Issuer: c.items.Of})
}

// put writes body with token n.
func (c scope) put(n int64, key, body string, opts *engine.PutOptions) (engine.Result, error) {
	return c.guard(c.store).Put(c.t.Context(), c.token(n), key, engine.Bytes([]byte(body)), opts)
}

// mustPut is put for a write that must succeed.
func (c scope) mustPut(n int64, key, body string, opts *engine.PutOptions) {
	c.t.Helper()
	if _, err := c.put(n, key, body, opts); err != nil {
		c.t.Fatalf("token %d: %v", n, err)
	}
}

// number returns the number in the record of key.
func (c scope) number(key string) int64 {
	c.t.Helper()
	info, err := c.guard(c.store).Stat(c.t.Context(), key)
	if err != nil || info.Record == nil {
		c.t.Fatalf("the record of %s: %+v, %v", key, info, err)
	}
	return info.Record.Number
}

func content(t *testing.T, s engine.Store, key string) string {
	t.Helper()
	_, r, err := engine.New(s, nil).Get(t.Context(), key, nil)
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
	c := h.share(t, h.Open(t))
	const key = "rule"
	held := "(absent)"
	step := func(n, seq int64, id byte, body string, outcome engine.Outcome, reason engine.Reason) {
		t.Helper()
		o := engine.PutOptions{Sequence: seq}
		if id != 0 {
			o.WriteID = engine.WriteID{id}
		}
		res, err := c.put(n, key, body, &o)
		if res.Outcome != outcome || engine.ReasonOf(err) != reason || (err == nil) != (reason == "") {
			t.Errorf("%d.%d: got %q, %v; want %q %q", n, seq, res.Outcome, err, outcome, reason)
		}
		if outcome == engine.Created || outcome == engine.Replaced {
			held = body
		}
		if got := content(t, c.store, key); got != held {
			t.Errorf("after %d.%d the object holds %q, want %q", n, seq, got, held)
		}
	}
	step(2, 1, 1, "two", engine.Created, "")
	step(2, 1, 1, "two", engine.AlreadyApplied, "")
	step(2, 1, 1, "TWO", "", engine.ErrReplayed)
	step(2, 1, 0, "two", "", engine.ErrReplayed)
	step(1, 9, 0, "one", "", engine.ErrStale)
	step(3, 1, 0, "three", engine.Replaced, "")
	step(3, 2, 0, "three again", engine.Replaced, "")
	step(3, 1, 0, "three", "", engine.ErrStale)
	step(2, 1, 1, "two", "", engine.ErrStale)
}

// pausedWriter is the central scenario: a worker pauses in the middle of its write, a newer one
// writes, and the first one resumes.
func (h Harness) pausedWriter(t *testing.T) {
	for _, there := range []bool{false, true} {
		c := h.share(t, h.Open(t))
		if there {
			c.mustPut(1, "k", "first", nil)
		}
		late := c.pausedPut(2, "k", "old", nil)
		c.mustPut(3, "k", "new", nil)
		err := late()
		if engine.ReasonOf(err) != engine.ErrStale || errors.Is(err, engine.ErrOutcomeUnknown) {
			t.Errorf("there=%v: the late writer got %v", there, err)
		}
		if got := content(t, c.store, "k"); got != "new" {
			t.Errorf("there=%v: the object holds %q", there, got)
		}
	}
}

// pausedPut begins a write and returns once it has observed the object and is held just before
// its request. The returned function resumes the write and waits for it to finish.
func (c scope) pausedPut(n int64, key, body string, opts *engine.PutOptions) (resume func() error) {
	c.t.Helper()
	p := Pause(c.store)
	c.t.Cleanup(p.Release)
	end := make(chan error, 1)
	go func() {
		_, err := c.guard(p).Put(c.t.Context(), c.token(n), key, engine.Bytes([]byte(body)), opts)
		end <- err
	}()
	select {
	case <-p.Reached():
	case err := <-end:
		c.t.Fatalf("token %d sent nothing: %v", n, err)
	}
	return func() error {
		p.Release()
		return <-end
	}
}

// errBlocked is the error of a write that waits for another one.
var errBlocked = errors.New("the write waits")

// An impatient store cancels a write that observes its key for the third time. Without a competing write, it does that only while it waits.
type impatient struct {
	engine.Store
	key    string
	heads  atomic.Int32
	cancel context.CancelCauseFunc
}

// Head implements [engine.Store].
func (s *impatient) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if key == s.key && s.heads.Add(1) == 3 {
		s.cancel(errBlocked)
	}
	return s.Store.Head(ctx, key, opts)
}

// tryPut is put, but returns errBlocked instead of waiting.
func (c scope) tryPut(n int64, key, body string, opts *engine.PutOptions) error {
	ctx, cancel := context.WithCancelCause(c.t.Context())
	defer cancel(nil)
	_, err := c.guard(&impatient{Store: c.store, key: key, cancel: cancel}).Put(ctx, c.token(n), key, engine.Bytes([]byte(body)), opts)
	if errors.Is(err, engine.ErrLeaseHeld) { // on a slow machine, the wait times out before the third HEAD
		return errBlocked
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// sameBytes tests the gap that the key items close: between the stale writer's read and its request
// the object changes, and then returns to its earlier content. It returns how the guarantee was
// broken, or nil if it held. With apart, the stale writer has key items of its own.
func (h Harness) sameBytes(t *testing.T, bodies []string, opts *engine.PutOptions, apart bool) error {
	t.Helper()
	c := h.share(t, h.Open(t))
	c.mustPut(5, "k", bodies[0], opts)
	stale := c
	if apart {
		stale.items = sharedscope.New(t, c.store, c.id, "suite")
	}
	late := stale.pausedPut(6, "k", bodies[len(bodies)-1], opts)
	highest := int64(6)
	for i, body := range bodies[1:] {
		n := int64(7 + i)
		switch err := c.tryPut(n, "k", body, opts); {
		case err == nil:
			highest = n
		case !errors.Is(err, errBlocked):
			return fmt.Errorf("writer %d got %w", n, err)
		}
	}
	switch err := late(); {
	case highest == 6 && err != nil:
		return fmt.Errorf("writer 6 got %w, although nobody else had written", err)
	case highest > 6 && engine.ReasonOf(err) != engine.ErrStale:
		return fmt.Errorf("writer 6 got %v after %d had written", err, highest)
	}
	if n := c.number("k"); n != highest {
		return fmt.Errorf("the object says %d after %d had written", n, highest)
	}
	return nil
}

func (h Harness) sameBytesAll(t *testing.T) {
	big := strings.Repeat("A", 1<<20)
	for name, bodies := range map[string][]string{
		"one byte": {"A", "A"}, "empty": {"", ""}, "A B A": {"A", "B", "A"}, "1 MiB": {big, big},
	} {
		for _, sse := range slices.Compact([]string{"", h.SSE}) {
			if err := h.sameBytes(t, bodies, &engine.PutOptions{SSE: sse}, false); err != nil {
				t.Errorf("%s, encryption %q: %v", name, sse, err)
			}
		}
	}
	if h.UniqueETags {
		return
	}
	// Show that the test can fail: on this store, without common key items, the stale write is applied.
	if h.sameBytes(t, []string{"A", "A"}, nil, true) == nil {
		t.Error("without common key items, the stale write was not caught")
	}
}

// sameBytesParts tests the same gap for multipart bodies. Part boundaries close it on every
// store.
func (h Harness) sameBytesParts(t *testing.T) {
	big := strings.Repeat("0123456789abcde\n", 7<<16)
	for _, bodies := range [][]string{{big, big}, {big, "", big}} {
		if err := h.sameBytes(t, bodies, nil, false); err != nil {
			t.Errorf("%d bodies: %v", len(bodies), err)
		}
	}
}

// foreign: an object that was written without s3fence is replaced, unless it has a damaged record.
func (h Harness) foreign(t *testing.T) {
	c := h.share(t, h.Open(t))
	put(t, c.store, "plain", engine.IfAbsent(), "theirs", meta("owner", "somebody"))
	c.mustPut(1, "plain", "ours", nil)
	if got := content(t, c.store, "plain"); got != "ours" {
		t.Errorf("the object holds %q", got)
	}

	w := put(t, c.store, "corrupt", engine.IfAbsent(), "theirs", meta(engine.RecordKey, "48"))
	if _, err := c.put(1, "corrupt", "ours", nil); engine.ReasonOf(err) != engine.ErrCorruptRecord {
		t.Errorf("over a damaged record: %v", err)
	}
	stands(t, c.store, "corrupt", w)
}

// guardedDelete tests that a delete removes the object and keeps its number, also if the bucket keeps versions.
func (h Harness) guardedDelete(t *testing.T) {
	stores := []engine.Store{h.Open(t)}
	if h.Versioned != nil {
		s, _ := h.Versioned(t)
		stores = append(stores, s)
	}
	for _, s := range stores {
		c := h.share(t, s)
		c.mustPut(3, "k", "same", nil)
		if _, err := c.guard(c.store).Delete(t.Context(), c.token(5), "k", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := c.put(4, "k", "same", &engine.PutOptions{ExpectAbsent: true}); engine.ReasonOf(err) != engine.ErrStale {
			t.Errorf("an older token after the delete: %v", err)
		}
		if _, err := s.Head(t.Context(), "k", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
			t.Errorf("a plain read after the delete: %v", err)
		}
		for n := int64(6); n <= 8; n++ {
			c.mustPut(n, "k", "same", nil)
		}
	}
}

// manyWriters has writers race for one key with their numbers in any order.
func (h Harness) manyWriters(t *testing.T) {
	c := h.share(t, h.Open(t))
	const writers = 12
	body := func(n int64) string { return strings.Repeat(string(rune('a'+n)), 1000) }
	var wg sync.WaitGroup
	for n := int64(1); n <= writers; n++ {
		wg.Go(func() {
			if _, err := c.put(n, "k", body(n), nil); err != nil && (n == writers || engine.ReasonOf(err) != engine.ErrStale) {
				t.Errorf("%d: %v", n, err)
			}
		})
	}
	wg.Wait()
	if n := c.number("k"); n != writers {
		t.Errorf("the object says %d, want %d", n, writers)
	}
	if got, want := content(t, c.store, "k"), body(writers); got != want {
		t.Errorf("the object holds %.3q..., want %.3q...", got, want)
	}
}

// canceledPut: a Put with a cancelled context changes nothing, and reports that.
func (h Harness) canceledPut(t *testing.T) {
	c := h.share(t, h.Open(t))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.guard(c.store).Put(ctx, c.token(1), "k", engine.Bytes(nil), nil); !errors.Is(err, context.Canceled) || engine.ReasonOf(err) != "" {
		t.Errorf("got %v", err)
	}
	absent(t, c.store, "k")
}
