package engine_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

// fixedRandom is a source of randomness that yields one big-endian number, again and again.
type fixedRandom uint64

func (s fixedRandom) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(s >> (8 * (7 - i%8)))
	}
	return len(b), nil
}

// Whatever the part size, 2^20 random numbers give 2^20 different cuts. All parts but the last are equal,
// as R2 requires, and within S3's limits.
func TestSaltWithEveryPartSize(t *testing.T) {
	const ways = 1 << 20
	for _, partSize := range []int64{0, engine.MinPart, engine.MinPart + 1, 6*mib - 1, 6 * mib, 64 * mib, engine.MaxSinglePart} {
		for _, size := range []int64{6 * mib, 6*mib + 1, 11 * mib, 300 * mib, 50_000 * mib, engine.MaxObject} {
			for _, stream := range []bool{false, true} {
				if stream && size > 11*mib {
					continue
				}
				cut := func(random fixedRandom) int64 {
					s := &sizing{counting{Store: unstaging()}}
					s.Overwrite("k", "old", nil)
					g := sharing(s, engine.Options{Rand: random})
					o := &engine.PutOptions{PartSize: partSize, WriteID: engine.WriteID{1}}
					var err error
					if stream {
						_, err = g.PutStream(t.Context(), token(t, 5), "k", io.LimitReader(zeros{}, size), o)
					} else {
						_, err = g.Put(t.Context(), token(t, 5), "k", engine.ReaderAt(nothing{}, size), o)
					}
					n := len(s.parts)
					if err != nil || n < 2 || n > engine.MaxParts {
						t.Fatalf("%d by %d: %d parts, %v", size, partSize, n, err)
					}
					common, rest := s.parts[0], s.parts[n-1]
					if len(slices.Compact(s.parts[:n-1])) != 1 || common < engine.MinPart || common > engine.MaxSinglePart || rest < 1 || rest > common || common*int64(n-1)+rest != size {
						t.Fatalf("%d by %d, stream %v: %d parts, the first of %d, the last of %d", size, partSize, stream, n, common, rest)
					}
					return common
				}
				if spread := cut(ways-1) - cut(0); spread != ways-1 {
					t.Errorf("%d by %d, stream %v: the cuts span %d bytes", size, partSize, stream, spread)
				}
			}
		}
	}
}

// An older token completes while a newer one writes identical content with the smallest part size.
func TestSameBytesInSmallestParts(t *testing.T) {
	b := noise.Bytes(2, 11*mib)
	o := &engine.PutOptions{PartSize: engine.MinPart}
	for _, f := range uploadForms(t) {
		m := mems3.New()
		put := func(n int64) error { return errorOf(f.put(newGuard(m), token(t, n), "k", b, o)) }
		if err := put(2); err != nil {
			t.Fatal(err)
		}
		m.Before = beforeFirst(m, "complete", func() {
			if err := put(4); err != nil {
				t.Error(err)
			}
		})
		wantRefusal(t, put(3), engine.ErrStale)
	}
}

// beforeFirst returns a hook that runs meanwhile before the first request of kind op is decided.
func beforeFirst(m *mems3.Store, op string, meanwhile func()) func(string, string) error {
	return func(o, _ string) error {
		if o == op {
			m.Before = nil
			meanwhile()
		}
		return nil
	}
}

// unlimited refuses every request that has a limit.
type unlimited struct {
	*mems3.Store
	err error
}

func (s unlimited) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if !req.Condition.Limit().IsZero() {
		return engine.PutResult{}, fmt.Errorf("a signature in the query: %w", s.err)
	}
	return s.Store.Put(ctx, key, req)
}

// No write falls back to a request without a time limit.
func TestWhereLimitsAreRefused(t *testing.T) {
	for _, refusal := range []error{engine.ErrDenied, engine.ErrUnsupported} {
		s := unlimited{mems3.New(), refusal}
		if err := tryPut(t, newGuard(s), 1, "k", "one", kms); !errors.Is(err, refusal) || s.Puts != 0 {
			t.Errorf("%v, after %d PUTs", err, s.Puts)
		}
	}
}

// What an upload repeats after each kind of failure, and what it leaves. Its result counts every request.
func TestMultipartFaults(t *testing.T) {
	type answers = map[string][]error
	for name, tt := range map[string]struct {
		answers       answers
		begun, aborts int
		warns         bool
	}{
		"a part is lost":         {answers{"upload-part": {errLost}}, 1, 0, false},
		"a part is denied":       {answers{"upload-part": {engine.ErrDenied}, "abort": {errLost}}, 1, 2, false},
		"one conflict":           {answers{"complete": {engine.ErrConflict}}, 1, 0, false},
		"two lost completions":   {answers{"complete": {errLost, errLost}}, 1, 0, false},
		"an abort is lost":       {answers{"complete": {engine.ErrDenied}, "abort": {errLost}}, 1, 2, false},
		"an abort finds nothing": {answers{"complete": {engine.ErrDenied}, "abort": {engine.ErrNoUpload}}, 1, 1, false},
		"an abort is denied":     {answers{"complete": {engine.ErrDenied}, "abort": {engine.ErrDenied}}, 1, 1, true},
	} {
		m, asked, log := mems3.New(), map[string]int{}, &bytes.Buffer{}
		m.Before = func(op, _ string) (err error) {
			if asked[op]++; asked[op] <= len(tt.answers[op]) {
				err = tt.answers[op][asked[op]-1]
			}
			return err
		}
		g := sharing(m, engine.Options{
			Backoff: func(int) time.Duration { return 0 }, Logger: slog.New(slog.NewTextHandler(log, nil)),
		})
		res, err := g.Put(t.Context(), token(t, 5), "k", engine.Bytes(make([]byte, 10*mib)), &engine.PutOptions{PartSize: engine.MinPart, Concurrency: 1})
		sent := 0
		for _, n := range asked {
			sent += n
		}
		if res.Requests != sent {
			t.Errorf("%s: %v are counted as %d requests", name, asked, res.Requests)
		}
		if asked["create-upload"] != tt.begun || asked["abort"] != tt.aborts || (err != nil) != (tt.aborts > 0) || strings.Contains(log.String(), "left behind") != tt.warns {
			t.Errorf("%s: %v, %v, logged %q", name, asked, err, log)
		}
	}
}

func TestMultipartRefused(t *testing.T) {
	body := engine.ReaderAt(nothing{}, engine.MaxSinglePart+1)
	for limit, want := range map[string]error{"multipart-if-match": engine.ErrStoreUnsafe, "another": engine.ErrRejected} {
		m := mems3.New()
		g := sharing(m, engine.Options{Profile: passingWith(engine.Profile{Limits: []string{limit}})})
		m.Before = always("create-upload", engine.ErrRejected)
		_, err := g.Put(t.Context(), token(t, 5), "k", body, nil)
		if r, refused := errors.AsType[*engine.Refusal](err); !errors.Is(err, want) || refused && (len(r.Cures) != 1 || !strings.Contains(r.Cures[0].Text, "need another store")) {
			t.Errorf("%s: %v", limit, err)
		}
	}
}

// Only the unanswered completion of more than 256 parts makes the next owner wait longer.
func TestMultipartLongCompletion(t *testing.T) {
	for _, n := range []int{256, 257} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.store.SmallParts, e.store.Bucket.CompletesAfterChange = true, true
			g := e.guard(nil)
			up, err := g.NewParts(e.Context(), e.token(1), "out/k", nil)
			e.is(err, nil)
			parts := make([]engine.Part, n)
			for i := range parts {
				parts[i], err = up.SendPart(e.Context(), i+1, strings.NewReader("x"), 1)
				e.is(err, nil)
			}
			e.store.After = func(op, _ string) error { return map[string]error{"complete": errNoAnswer}[op] }
			_, err = up.Complete(e.Context(), parts, nil)
			e.is(err, nil)
			s, err := g.ExclusiveScope(e.Context(), "", "job")
			e.is(err, nil)
			if long := time.Until(s.Permits[0].Until) > time.Minute; long != (n > 256) {
				e.Errorf("%d parts: a permit until %s", n, s.Permits[0].Until)
			}
		})
	}
}

func TestCleanUpEndsWithTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(silent{mems3.New()})
		mustPut(t, g, 1, "k", "ok", nil)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := g.Put(ctx, token(t, 2), "k", engine.Bytes(make([]byte, 6*mib)), nil)
		wantRefusal(t, err, engine.ErrOutcomeUnknown)
		if deadline, _ := ctx.Deadline(); time.Since(deadline) != 2*250*time.Millisecond { // for the completion, and for the abort
			t.Errorf("it returned %s after the deadline, by the test's clock", time.Since(deadline))
		}
	})
}
