package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var withAdopt = &engine.PutOptions{Adopt: true}

// versionedAtNoon returns an empty bucket that keeps versions, and moves the fake clock from midnight to noon.
func versionedAtNoon() *mems3.Store {
	time.Sleep(12 * time.Hour)
	s := mems3.New()
	s.Bucket.Versioning = engine.VersioningOn
	return s
}

// justExpired returns a bucket in which token 5 wrote "old" to the key k, which has just got a delete marker.
func justExpired(t *testing.T) *mems3.Store {
	s := versionedAtNoon()
	mustPut(t, limitedGuard(s), 5, "k", "old", nil)
	s.Remove("k")
	return s
}

// Token 6 has observed the object, and is paused. The object expires, and token 7 writes the key at once.
func TestExpiredKeyAndAPausedWriter(t *testing.T) {
	large := strings.Repeat("x", 6<<20)
	withStamp, stampOptions := stamped()
	for name, c := range map[string]struct {
		before, after, defaultSSE string
		opts                      engine.PutOptions
		want                      error
	}{
		"the same bytes": {before: "old", after: "old", want: engine.ErrRepeatableETag},
		"accepted":       {before: "old", after: "old", opts: engine.PutOptions{AcceptRepeatableETag: true}, want: engine.ErrRepeatableETag},
		"a stamp":        {before: "old", after: withStamp, opts: engine.PutOptions{Stamp: stampOptions.Stamp, CreateOnly: true, ExpectAbsent: true}},
		"KMS":            {before: "old", after: "old", opts: engine.PutOptions{SSE: "aws:kms"}},
		"KMS by default": {before: "old", after: "old", defaultSSE: "aws:kms"},
		"a large body":   {before: large, after: large},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := versionedAtNoon()
				mustPut(t, limitedGuard(s), 5, "k", c.before, nil)
				wake := pausedWriter(t, s, 6, "k")
				s.Remove("k")
				s.Bucket.DefaultSSE = c.defaultSSE
				c.opts.Adopt = true
				if err := tryPut(t, limitedGuard(s), 7, "k", c.after, &c.opts); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				if err := tryPut(t, limitedGuard(s), 8, "k", "old", withAdopt); err == nil && c.defaultSSE == "" {
					t.Error("the next write has brought the old ETag back")
				}
				if wake() == nil {
					t.Error("the paused writer has won")
				}
			})
		})
	}
}

func TestExpiredKeyWaitsFromItsMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(engine.H)
		r := wantRefusal(t, tryPut(t, limitedGuard(s), 6, "k", "old", withAdopt), engine.ErrRepeatableETag)
		if time.Until(r.PossibleFrom) != time.Second || !r.NewProcessFrom.IsZero() {
			t.Errorf("want a wait of one second for any process: %v", r)
		}
		waits := engine.PutOptions{Adopt: true, Wait: func(engine.Waiting) {}}
		for _, waits.DryRun = range []bool{true, false} {
			if res := mustPut(t, limitedGuard(s), 6, "k", "old", &waits); res.Outcome != engine.Created {
				t.Errorf("dry run %t: %s", waits.DryRun, res.Outcome)
			}
		}
		mustPut(t, limitedGuard(s), 7, "k", "the next write need not wait", nil)
		s.Remove("k")
		wantRefusal(t, tryPut(t, limitedGuard(s), 8, "k", "old", withAdopt), engine.ErrRepeatableETag)
	})
}

// Without time limits, a paused writer's request never expires.
func TestExpiredKeyWithoutTimeLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(1000 * time.Hour)
		wantRefusal(t, tryPut(t, limitedGuard(s), 6, "k", "old", &engine.PutOptions{Adopt: true, StrictETag: true}), engine.ErrRepeatableETag)
		wantRefusal(t, tryPut(t, engine.New(s, nil), 6, "k", "old", withAdopt), engine.ErrRepeatableETag)
		body, opts := stamped()
		opts.Adopt = true
		mustPut(t, engine.New(s, nil), 6, "k", body, opts)
	})
}

// A lifecycle rule may date its marker by when the object was due. A process that has seen the marker
// still waits only for H.
func TestExpiredKeyWithABackdatedMarker(t *testing.T) {
	for endpoint, age := range map[string]time.Duration{"aws": 30 * time.Hour, "midnight.example": 36 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			s := versionedAtNoon()
			process := func() *engine.Guard { return limitedGuardAt(s, endpoint) }
			expire := func(key string) {
				s.Now = func() time.Time { return time.Now().Truncate(time.Hour).Add(-age) }
				s.Remove(key)
				s.Now = nil
			}
			for _, key := range []string{"warm", "cold"} {
				mustPut(t, process(), 5, key, "old", nil)
				expire(key)
			}
			warm := process()
			wantRefusal(t, tryPut(t, warm, 6, "warm", "old", withAdopt), engine.ErrRepeatableETag)
			time.Sleep(engine.H + time.Second)

			mustPut(t, process(), 7, "warm", "old", &engine.PutOptions{Adopt: true, SSE: "aws:kms"})
			expire("warm") // another marker, whose wait begins anew
			wantRefusal(t, tryPut(t, warm, 8, "warm", "old", withAdopt), engine.ErrRepeatableETag)
			time.Sleep(engine.H + time.Second)
			mustPut(t, warm, 8, "warm", "old", withAdopt)

			r := wantRefusal(t, tryPut(t, process(), 6, "cold", "old", withAdopt), engine.ErrRepeatableETag)
			time.Sleep(time.Until(r.NewProcessFrom))
			mustPut(t, process(), 6, "cold", "old", withAdopt)
		})
	}
}

func limitedGuardAt(s engine.Store, endpoint string) *engine.Guard {
	return engine.New(s, &engine.Options{Profile: func(context.Context) (engine.Profile, error) {
		return engine.Profile{Endpoint: endpoint, Pass: true, TimeLimited: true}, nil
	}})
}

func TestExpiredKeyReadsAllVersionsSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &tampered{Store: versionedAtNoon()}
		for n := 100; n > 0; n-- {
			s.Overwrite("k", "old", map[string]string{engine.RecordKey: recordOf(t, fmt.Sprint(n)).String()})
			s.Remove("k")
		}
		s.head = func(engine.HeadOptions, *engine.Object) error {
			time.Sleep(time.Second)
			return nil
		}
		start := time.Now()
		r := wantRefusal(t, tryPut(t, limitedGuard(s), 99, "k", "new", withAdopt), engine.ErrStale)
		if r.Held.Number != 100 || time.Since(start) > 10*time.Second {
			t.Errorf("after %v on the fake clock: %v", time.Since(start), r)
		}
	})
}

func TestExpiredKeyIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		for _, c := range []struct {
			number int64
			opts   engine.DeleteOptions
			want   error
		}{
			{7, engine.DeleteOptions{Absent: true}, engine.ErrUnderMarker},
			{4, engine.DeleteOptions{Adopt: true, Absent: true}, engine.ErrStale},
			{7, engine.DeleteOptions{Adopt: true}, nil},
		} {
			if _, err := limitedGuard(s).Delete(t.Context(), token(t, c.number), "k", &c.opts); !errors.Is(err, c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
		wantRefusal(t, tryPut(t, limitedGuard(s), 6, "k", "new", withAdopt), engine.ErrStale)
		wantRefusal(t, tryPut(t, limitedGuard(s), 8, "k", "old", nil), engine.ErrRepeatableETag)
	})
}

// The write's own version is under the marker. Only the call that has sent it knows that it has the same bytes.
func TestExpiredKeyHasTheWriteItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := versionedAtNoon()
		s.After = func(_, key string) error {
			s.Remove(key)
			return errLost
		}
		opts := &engine.PutOptions{Adopt: true, WriteID: engine.WriteID{1}}
		if res := mustPut(t, limitedGuard(s), 5, "k", "one", opts); res.Outcome != engine.AlreadyApplied {
			t.Error(res.Outcome)
		}
		wantRefusal(t, tryPut(t, limitedGuard(s), 5, "k", "two", opts), engine.ErrReplayed)
	})
}

// A worker must still learn that the higher number is an adoption's.
func TestExpiredKeyWasAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := versionedAtNoon()
		s.Overwrite("k", "old", nil)
		if _, err := limitedGuard(s).Adopt(t.Context(), token(t, 5), "k", &engine.AdoptOptions{WriteID: engine.WriteID{1}}); err != nil {
			t.Fatal(err)
		}
		s.Remove("k")
		if r := wantRefusal(t, tryPut(t, limitedGuard(s), 4, "k", "new", withAdopt), engine.ErrStale); !r.Adopted {
			t.Errorf("not an adoption: %v", r)
		}
	})
}

// Each way to send small bytes waits for the marker to grow old.
func TestExpiredKeyWithEverySender(t *testing.T) {
	for name, write := range map[string]func(context.Context, *engine.Guard, engine.Token) (engine.Result, error){
		"stream": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.PutStream(ctx, tok, "k", strings.NewReader("old"), withAdopt)
		},
		"copy": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			return g.Copy(ctx, tok, "k", engine.CopyFrom{Key: "source"}, &engine.CopyOptions{PutOptions: *withAdopt})
		},
		"edit": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			edit := func(context.Context, *engine.Editing) ([]byte, error) { return []byte("old"), nil }
			return g.Edit(ctx, tok, "k", edit, &engine.EditOptions{PutOptions: *withAdopt})
		},
		"parts": func(ctx context.Context, g *engine.Guard, tok engine.Token) (engine.Result, error) {
			p, err := g.NewParts(ctx, tok, "k", withAdopt)
			if err != nil {
				return engine.Result{}, err
			}
			part, err := p.SendPart(ctx, 1, strings.NewReader("old"), 3)
			if err != nil {
				return engine.Result{}, err
			}
			return p.Complete(ctx, []engine.Part{part}, nil)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := justExpired(t)
			s.Overwrite("source", "old", nil)
			for _, want := range []string{"repeatable-etag", "created"} {
				if res, err := write(t.Context(), limitedGuard(s), token(t, 6)); told(res, err) != want {
					t.Errorf("%s: %q, %v; want %s", name, res.Outcome, err, want)
				}
				time.Sleep(engine.H + time.Second)
			}
		})
	}
}

func TestExpiredKeyOffersToAdoptFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := wantRefusal(t, tryPut(t, limitedGuard(justExpired(t)), 6, "k", "new", nil), engine.ErrFenceLost)
		want := []engine.Cure{{Kind: engine.CureAdoptOnWrite, URL: "s3://mem/k"}, {Kind: engine.CureRecover, URL: "s3://mem/k"}}
		if !reflect.DeepEqual(r.Cures, want) || !strings.Contains(r.Detail, "expired") {
			t.Errorf("%v, with the cures %+v", r, r.Cures)
		}
	})
}

// The option Adopt is no cure for these losses.
func TestOtherLossesDoNotOfferToAdopt(t *testing.T) {
	put := func(t *testing.T, s *mems3.Store) error {
		memory := &mapMemory{m: map[string]engine.Remembered{"k": {Record: recordOf(t, "5")}}}
		return tryPut(t, remembering(s, memory), 4, "k", "new", nil)
	}
	for name, write := range map[string]func(*testing.T) error{
		"a bucket without versions": func(t *testing.T) error { return put(t, mems3.New()) },
		"a restored version": func(t *testing.T) error {
			s := versionedAtNoon()
			s.Overwrite("k", "old", map[string]string{engine.RecordKey: recordOf(t, "3").String()})
			return put(t, s)
		},
		"an adoption": func(t *testing.T) error {
			_, err := limitedGuard(justExpired(t)).Adopt(t.Context(), token(t, 6), "k", nil)
			return err
		},
		"a scope fence": func(t *testing.T) error {
			s := versionedAtNoon()
			res, err := engine.New(s, nil).Claim(t.Context(), token(t, 5), nil)
			if err != nil {
				t.Fatal(err)
			}
			s.Remove(res.Key)
			_, err = engine.New(s, nil).Claim(t.Context(), token(t, 6), nil)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := wantRefusal(t, write(t), engine.ErrFenceLost)
				offered := slices.ContainsFunc(r.Cures, func(c engine.Cure) bool { return c.Kind == engine.CureAdoptOnWrite })
				if offered || errors.Is(r, engine.ErrUnderMarker) {
					t.Errorf("%v, with the cures %+v", r, r.Cures)
				}
			})
		})
	}
}

func TestAdoptCreatesAKeyWhoseVersionsAreAllUnfenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := versionedAtNoon()
		s.Overwrite("k", "plain", nil)
		s.Remove("k")
		if res := mustPut(t, limitedGuard(s), 1, "k", "new", withAdopt); res.Outcome != engine.Created {
			t.Error(res.Outcome)
		}
	})
}

func TestDeleteOpensAKeyWhoseTombstoneHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := versionedAtNoon()
		deletes := func(n int64, o engine.DeleteOptions) {
			if _, err := limitedGuard(s).Delete(t.Context(), token(t, n), "k", &o); err != nil {
				t.Fatalf("token %d: %v", n, err)
			}
		}
		deletes(5, engine.DeleteOptions{Absent: true})
		s.Remove("k")
		deletes(6, engine.DeleteOptions{Adopt: true})
		time.Sleep(engine.H + time.Second)
		mustPut(t, limitedGuard(s), 7, "k", "new", nil)
	})
}

func TestRefusalOfAnExpiredKeyNamesTheHiddenRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := wantRefusal(t, tryPut(t, limitedGuard(justExpired(t)), 6, "k", "old", withAdopt), engine.ErrRepeatableETag)
		if r.Held == nil || r.Held.Number != 5 {
			t.Errorf("it names the record %v", r.Held)
		}
	})
}

// A create has no time limit, so it also works where a policy denies those.
func TestExpiredKeyIsCreatedWithoutATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(engine.H + time.Second)
		mustPut(t, limitedGuard(s), 6, "k", "new", withAdopt)
		if c := s.LastCondition(); c != engine.IfAbsent() {
			t.Errorf("the condition is %+v", c)
		}
	})
}

// A crowdedStore refuses a HEAD while 100 others are in flight.
type crowdedStore struct {
	*mems3.Store
	inFlight atomic.Int64
}

func (s *crowdedStore) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	defer s.inFlight.Add(-1)
	if s.inFlight.Add(1) > 100 {
		return engine.Object{}, engine.ErrRejected
	}
	time.Sleep(time.Second)
	return s.Store.Head(ctx, key, o)
}

func TestManyVersionsAreNotAllReadAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		for range 200 {
			s.Overwrite("k", "plain", nil)
		}
		s.Remove("k")
		wantRefusal(t, tryPut(t, limitedGuard(&crowdedStore{Store: s}), 4, "k", "new", withAdopt), engine.ErrStale)
	})
}

// mustWaitFor checks that g may not yet bring back the bytes of the expired key k, and how long is left.
func mustWaitFor(t *testing.T, g *engine.Guard, want time.Duration) *engine.Refusal {
	t.Helper()
	r := wantRefusal(t, tryPut(t, g, 9, "k", "old", withAdopt), engine.ErrRepeatableETag)
	if left := time.Until(r.PossibleFrom); left != want {
		t.Errorf("the wait is %s, want %s: %v", left, want, r)
	}
	return r
}

// wholeWait is the wait under a marker that has only just appeared. Dates have whole seconds.
var wholeWait = engine.H + time.Second

func TestExpiredKeyWaitsFromTheSecondOfItsMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		for range 3 {
			time.Sleep(time.Second)
			s.Remove("k")
			mustWaitFor(t, limitedGuard(s), wholeWait)
		}
	})
}

// The version with the highest number is the same under both markers.
func TestExpiredKeyWaitsAgainAfterAPlainWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		g := limitedGuard(s)
		mustWaitFor(t, g, wholeWait)
		time.Sleep(wholeWait)
		s.Overwrite("k", "old", nil)
		s.Remove("k")
		mustWaitFor(t, g, wholeWait)
	})
}

// The key expires a second time between the HEAD and a slow listing. The HEAD's date says nothing about that marker.
func TestExpiredKeyGetsANewMarkerBeforeTheListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		s.Before = func(op, _ string) error {
			if op == "list" {
				s.SwapBefore(nil)
				time.Sleep(wholeWait)
				s.Overwrite("k", "old", nil)
				s.Remove("k")
			}
			return nil
		}
		g := limitedGuard(s)
		mustWaitFor(t, g, wholeWait)
		mustWaitFor(t, g, wholeWait)
	})
}

// The Guard remembers a number that no version has. That version may have lain above the marker until just now.
func TestExpiredKeyHasLostAVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(2 * wholeWait)
		g := engine.New(s, &engine.Options{
			Memory: &mapMemory{m: map[string]engine.Remembered{"k": {Record: recordOf(t, "7")}}},
			Profile: func(context.Context) (engine.Profile, error) {
				return engine.Profile{Pass: true, TimeLimited: true}, nil
			},
			RootStore: mems3.New(),
		})
		mustWaitFor(t, g, wholeWait)
	})
}

// An undatedLister is a store whose listings have no dates.
type undatedLister struct{ *mems3.Store }

func (s undatedLister) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for entry, err := range s.Store.List(ctx, o) {
			entry.LastModified = time.Time{}
			if !yield(entry, err) {
				return
			}
		}
	}
}

func TestExpiredKeyWithAnUndatedMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(2 * wholeWait)
		mustWaitFor(t, limitedGuard(undatedLister{s}), wholeWait)
	})
}

func TestMarkerOnAWSMayAppearThreeDaysLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := justExpired(t)
		time.Sleep(3 * 24 * time.Hour)
		mustWaitFor(t, limitedGuardAt(s, "aws"), wholeWait)
		time.Sleep(wholeWait)
		mustPut(t, limitedGuardAt(s, "aws"), 9, "k", "old", withAdopt)
	})
}

// The test's clock begins at midnight, so the wait counts from the Guard's first sight of the marker.
func TestFailedListingDoesNotRestartTheWaitOfAnExpiredKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		m.Bucket.Versioning = engine.VersioningOn
		g := limitedGuard(m)
		adopt := &engine.PutOptions{Adopt: true}
		mustPut(t, g, 1, "k", "1", nil)
		m.Remove("k")
		wantRefusal(t, tryPut(t, g, 2, "k", "2", adopt), engine.ErrRepeatableETag)
		time.Sleep(8 * time.Minute)
		m.Before = once("list", 1, engine.ErrDenied)
		wantRefusal(t, tryPut(t, g, 2, "k", "2", adopt), engine.ErrFenceLost)
		mustPut(t, g, 2, "k", "2", adopt)
	})
}
