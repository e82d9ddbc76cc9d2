package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A write that is interrupted while it waits is not refused, and reports when it becomes possible.
func TestWaitInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Second, cancel)
		var over <-chan struct{}
		_, err := limitedGuard(s).Put(ctx, token(t, 3), "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(w engine.Waiting) { over = w.Over }})
		// The bubble's clock begins at midnight, and H is 450 seconds.
		const want = "interrupted while waiting; nothing was written. Possible from 00:07:31Z"
		if err == nil || !strings.HasSuffix(err.Error(), ": "+want) || !errors.As(err, new(*engine.WaitError)) {
			t.Errorf("%v, want %s", err, want)
		}
		if word, refused := engine.Explain(err); word != "interrupted" || refused {
			t.Errorf("%s, refused %v", word, refused)
		}
		select {
		case <-over:
		default:
			t.Error("the wait is not over")
		}
	})
}

// A write that waits checks every 30 seconds whether a newer owner has written. A store that
// can't be reached meanwhile does not end it.
func TestWaitLooks(t *testing.T) {
	for _, newer := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := mems3.New()
			mustPut(t, limitedGuard(s), 1, "k", "a", nil)
			mustPut(t, limitedGuard(s), 2, "k", "a", nil)
			var away atomic.Bool
			s.Before = func(op, _ string) error {
				if op == "head" && away.Load() {
					return errLost
				}
				return nil
			}
			began := time.Now()
			waits := 0
			done := make(chan error)
			var res engine.Result
			go func() {
				var err error
				res, err = limitedGuard(s).Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(engine.Waiting) { waits++ }})
				done <- err
			}()
			time.Sleep(40 * time.Second)
			if newer {
				mustPut(t, limitedGuard(s), 4, "k", "b", nil)
				wantRefusal(t, <-done, engine.ErrStale)
				if took := time.Since(began); took != time.Minute || res.Requests != 3 {
					t.Errorf("it ended after %s and %d requests", took, res.Requests)
				}
				return
			}
			away.Store(true)
			time.Sleep(5 * time.Minute)
			away.Store(false)
			if err := <-done; err != nil || s.Newest("k").Metadata[engine.RecordKey] != res.Record.String() {
				t.Errorf("after an outage: %v", err)
			}
			if took := time.Since(began); took != 451*time.Second || waits != 1 {
				t.Errorf("it took %s, and waited %d times", took, waits)
			}
		})
	}
}

// The reason for a wait is the true one.
func TestWaitWhy(t *testing.T) {
	const unknown = "s3fence doesn't know what this object contained in the last few minutes "
	put := func(t *testing.T, s *mems3.Store, n int64, body string, o *engine.PutOptions) {
		t.Helper()
		mustPut(t, limitedGuard(s), n, "k", body, o)
	}
	spoil := func(text string) func(t *testing.T, s *mems3.Store) {
		return func(t *testing.T, s *mems3.Store) {
			put(t, s, 1, "x", nil)
			s.SetMetadata("k", engine.RecentKey, text)
		}
	}
	often := func(o *engine.PutOptions) func(t *testing.T, s *mems3.Store) {
		return func(t *testing.T, s *mems3.Store) {
			for n := range int64(300) {
				if _, err := limitedGuard(s).Put(t.Context(), token(t, n+1), "k", engine.Bytes(fmt.Appendf(nil, "%d", n)), o); err != nil {
					return
				}
			}
			t.Error("300 writes were possible")
		}
	}
	for name, tt := range map[string]struct {
		before func(t *testing.T, s *mems3.Store)
		want   string
	}{
		"the same bytes": {func(t *testing.T, s *mems3.Store) {
			put(t, s, 1, "a", nil)
			put(t, s, 2, "a", nil)
		}, "the object had identical content a few minutes ago"},
		"adopted": {func(t *testing.T, s *mems3.Store) {
			if _, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))}); err != nil {
				t.Fatal(err)
			}
			if _, err := limitedGuard(s).Adopt(t.Context(), token(t, 1), "k", nil); err != nil {
				t.Fatal(err)
			}
		}, unknown + "(it was adopted, restored or written very often)"},
		"in parts": {func(t *testing.T, s *mems3.Store) { put(t, s, 1, strings.Repeat("x", 20<<20), nil) }, unknown + "(it was uploaded in parts)"},
		"missing":  {spoil(""), unknown + "(its metadata fence-recent is missing)"},
		"damaged":  {spoil("l1:"), unknown + "(its metadata fence-recent is damaged)"},
		"often":    {often(nil), "the object was written more than 224 times in 7.5 minutes"},
		"often, beside other metadata": {
			often(&engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"m": strings.Repeat("m", 1500)}}}),
			"the object was written more than 89 times in 7.5 minutes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := mems3.New()
				tt.before(t, s)
				_, err := limitedGuard(s).Put(t.Context(), token(t, 999), "k", engine.Bytes([]byte("a")), nil)
				if r := wantRefusal(t, err, engine.ErrRepeatableETag); !strings.HasPrefix(r.Detail, tt.want+", and an older writer's request") {
					t.Errorf("%q, want %q", r.Detail, tt.want)
				}
				var why string
				mustPut(t, limitedGuard(s), 999, "k", "a", &engine.PutOptions{Wait: func(w engine.Waiting) { why = w.Why }})
				if why != tt.want {
					t.Errorf("%q, want %q", why, tt.want)
				}
			})
		})
	}
}

// A dry run says that the write would wait, and then replace the object.
func TestWaitDryRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil)
		began := time.Now()
		res := mustPut(t, limitedGuard(s), 3, "k", "a", &engine.PutOptions{DryRun: true, Wait: func(engine.Waiting) { t.Error("it waits") }})
		if res.Outcome != engine.Replaced || res.Waiting == nil || res.Waiting.For != 451*time.Second || time.Since(began) != 0 {
			t.Errorf("%+v", res)
		}
	})
}

// At a key that ends in a slash, the same bytes can only get the current ETag, so waiting does
// not help.
func TestWaitInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k/", "a", nil)
		time.Sleep(time.Hour)
		_, err := limitedGuard(s).Put(t.Context(), token(t, 2), "k/", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(engine.Waiting) { t.Fatal("it waits") }})
		if r := wantRefusal(t, err, engine.ErrRepeatableETag); !r.PossibleFrom.IsZero() {
			t.Errorf("possible from %s", r.PossibleFrom)
		}
		mustPut(t, limitedGuard(s), 3, "k/", "b", nil)
	})
}

// The 7.5 minutes count from when an ETag was replaced, and not from when it was written.
func TestUnchangedBytesCountFromTheirLastRepeat(t *testing.T) {
	for pauses, want := range map[[2]time.Duration]engine.Reason{
		{5 * time.Minute, 5 * time.Minute}: engine.ErrRepeatableETag,
		{time.Hour, time.Minute}:           engine.ErrRepeatableETag,
		{time.Minute, 8 * time.Minute}:     "",
	} {
		synctest.Test(t, func(t *testing.T) {
			g := limitedGuard(mems3.New())
			mustPut(t, g, 1, "k", "same", nil)
			time.Sleep(pauses[0])
			mustPut(t, g, 2, "k", "same", nil)
			time.Sleep(pauses[1])
			if err := tryPut(t, g, 3, "k", "same", nil); engine.ReasonOf(err) != want {
				t.Errorf("after pauses of %v: %v, want %q", pauses, err, want)
			}
		})
	}
}

// uploadUnguarded writes key as another program's multipart upload does.
func uploadUnguarded(t *testing.T, s *mems3.Store, key string) {
	t.Helper()
	up, err := s.CreateUpload(t.Context(), key, engine.UploadRequest{})
	if err != nil {
		t.Fatal(err)
	}
	part, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte("from before")))
	if err != nil {
		t.Fatal(err)
	}
	condition := engine.IfAbsent()
	if obj, err := s.Head(t.Context(), key, engine.HeadOptions{}); err == nil {
		condition = engine.IfMatch(obj.ETag)
	}
	if _, err := s.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: condition, Parts: []engine.Part{part}}); err != nil {
		t.Fatal(err)
	}
}

// The date of these objects does not show what the key held a moment ago. A process that repeats its
// write gets through at the time that it was told. A new process needs a stamp.
func TestAdoptWaitsOnce(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *mems3.Store){
		"an upload": func(t *testing.T, s *mems3.Store) { uploadUnguarded(t, s, "k") },
		"a PUT over a fenced version": func(t *testing.T, s *mems3.Store) {
			s.Bucket.Versioning = engine.VersioningOn
			mustPut(t, limitedGuard(s), 1, "k", "fenced", nil)
			s.Overwrite("k", "from before", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				adopt := &engine.PutOptions{Adopt: true}
				s, other := mems3.New(), mems3.New()
				prepare(t, s)
				prepare(t, other)
				time.Sleep(365 * 24 * time.Hour)
				warm := limitedGuard(s)
				r := wantRefusal(t, tryPut(t, warm, 2, "k", "new", adopt), engine.ErrRepeatableETag)
				if d := time.Until(r.PossibleFrom); d != engine.H+time.Second || !strings.HasSuffix(r.Detail, "or that this process repeats") {
					t.Errorf("possible after %s: %v", d, r)
				}
				time.Sleep(engine.H)
				if again := wantRefusal(t, tryPut(t, warm, 2, "k", "new", adopt), engine.ErrRepeatableETag); !again.PossibleFrom.Equal(r.PossibleFrom) {
					t.Errorf("possible from %s, and then from %s", r.PossibleFrom, again.PossibleFrom)
				}
				time.Sleep(time.Second)
				wantRefusal(t, tryPut(t, limitedGuard(s), 2, "k", "new", adopt), engine.ErrRepeatableETag)
				mustPut(t, warm, 2, "k", "new", adopt)

				body, opts := stamped()
				opts.Adopt = true
				mustPut(t, limitedGuard(other), 2, "k", body, opts)
			})
		})
	}
}

// The same bytes, uploaded again, are another object. The key may have had any ETag in between.
func TestAdoptWaitsForEachUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		adopt := &engine.PutOptions{Adopt: true}
		s := mems3.New()
		warm := limitedGuard(s)
		for range 2 {
			uploadUnguarded(t, s, "k")
			wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), engine.ErrRepeatableETag)
			time.Sleep(time.Hour)
		}
		mustPut(t, warm, 1, "k", "new", adopt)
	})
}

// The object is restored after this process has replaced it. Its earlier observation no longer counts.
func TestAdoptWaitsForARestoredObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		uploadUnguarded(t, s, "k")
		original := s.Newest("k").Object
		store := &tampered{Store: s}
		warm := limitedGuard(store)
		mustPut(t, warm, 1, "k", "new", &engine.PutOptions{Adopt: true, Wait: func(engine.Waiting) {}})
		store.head = func(_ engine.HeadOptions, o *engine.Object) error {
			original.Date = o.Date
			*o = original
			return nil
		}
		wantRefusal(t, tryPut(t, warm, 2, "k", "new", &engine.PutOptions{Adopt: true}), engine.ErrRepeatableETag)
	})
}

// The object is restored after this process has seen another's write in its place. The wait begins anew.
func TestAdoptWaitsAgainAfterAnotherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		adopt := &engine.PutOptions{Adopt: true}
		s := mems3.New()
		uploadUnguarded(t, s, "k")
		original := s.Newest("k").Object
		store := &tampered{Store: s}
		warm := limitedGuard(store)
		wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), engine.ErrRepeatableETag)
		mustPut(t, limitedGuard(s), 2, "k", "newer", &engine.PutOptions{Adopt: true, Wait: func(engine.Waiting) {}})
		wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), engine.ErrStale)
		store.head = func(_ engine.HeadOptions, o *engine.Object) error {
			original.Date = o.Date
			*o = original
			return nil
		}
		wantRefusal(t, tryPut(t, warm, 3, "k", "new", adopt), engine.ErrRepeatableETag)
	})
}

func TestRefusalNamesTheWaitOption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := limitedGuard(mems3.New())
		mustPut(t, g, 1, "k", "same", nil)
		mustPut(t, g, 2, "k", "same", nil)
		r := wantRefusal(t, tryPut(t, g, 3, "k", "same", nil), engine.ErrRepeatableETag)
		if !strings.Contains(r.Error(), "PutOptions.Wait") || strings.Contains(sdkerr.Brief(r).Error(), "PutOptions") {
			t.Errorf("a Go program gets %q, and the command prints %q", r, sdkerr.Brief(r))
		}
		mustPut(t, g, 3, "k", "same", &engine.PutOptions{Wait: func(engine.Waiting) {}})
	})
}
