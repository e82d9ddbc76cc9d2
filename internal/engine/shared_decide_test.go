package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// Three nights, three owners, contents that repeat.
func TestLimitedNights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		for n, body := range []string{"a", "b", "a", "a", "b", "b"} {
			res := mustPut(t, limitedGuard(s), int64(n+1), "k", body, nil)
			want := engine.ETagLimited
			if n == 0 {
				want = engine.ETagRepeatable
			}
			if res.ETagKind != want || res.Requests != 2 && n != 3 && n != 5 {
				t.Errorf("night %d: %+v", n+1, res)
			}
			if s.Body("k") != body {
				t.Fatalf("night %d: %q", n+1, s.Body("k"))
			}
			if l := last(s).Limit(); (n > 0) != !l.IsZero() {
				t.Errorf("night %d: limit %v", n+1, l)
			}
			time.Sleep(24 * time.Hour)
		}
	})
}

// Bytes that were here a short while ago come back in another form, and then wait.
func TestLimitedWait(t *testing.T) {
	h := engine.H
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		first := mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		time.Sleep(2 * h)
		began := time.Now()
		second := mustPut(t, limitedGuard(s), 2, "k", "a", nil) // the same over the same
		if second.ETagKind != engine.ETagLimited || !strings.HasSuffix(second.ETag, "-1") || second.Requests != 4 {
			t.Errorf("the second time: %+v", second)
		}
		_, err := limitedGuard(s).Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("a")), nil)
		r := wantRefusal(t, err, engine.ErrRepeatableETag)
		if d := r.PossibleFrom.Sub(began); d <= h || d > h+3*time.Second {
			t.Errorf("possible %s after the second one", d)
		}
		if want := "let the write wait until " + r.PossibleFrom.UTC().Format(time.RFC3339); !strings.HasPrefix(r.Cures[0].String(), want) {
			t.Errorf("cures %v, want %q", r.Cures, want)
		}
		var waited []engine.Waiting
		third := mustPut(t, limitedGuard(s), 3, "k", "a", &engine.PutOptions{Wait: func(w engine.Waiting) { waited = append(waited, w) }})
		if len(waited) != 1 || third.ETag != first.ETag || third.ETagKind != engine.ETagLimited || !time.Now().After(began.Add(h)) {
			t.Errorf("waited %+v, %s: %+v", waited, time.Since(began), third)
		}
		// Other bytes never wait.
		for n := range int64(20) {
			mustPut(t, limitedGuard(s), 4+n, "k", fmt.Sprint(n), nil)
		}
		// StrictETag allows none of this.
		time.Sleep(2 * h)
		_, err = limitedGuard(s).Put(t.Context(), token(t, 99), "k", engine.Bytes([]byte("new")), &engine.PutOptions{StrictETag: true})
		if r := wantRefusal(t, err, engine.ErrRepeatableETag); !r.PossibleFrom.IsZero() {
			t.Errorf("%+v", r)
		}
		// Other writers rely on the rule, so no writer can waive it.
		accept := &engine.PutOptions{AcceptRepeatableETag: true}
		mustPut(t, limitedGuard(s), 99, "k", "a", nil)
		mustPut(t, limitedGuard(s), 100, "k", "a", nil)
		_, err = limitedGuard(s).Put(t.Context(), token(t, 101), "k", engine.Bytes([]byte("a")), accept)
		wantRefusal(t, err, engine.ErrRepeatableETag)
		// The empty object that marks a folder is exempt.
		for n := range int64(4) {
			mustPut(t, limitedGuard(s), 1+n, "folder/", "", accept)
		}
	})
}

// A wait ends at once with its context, and a newer owner's write ends it, too.
func TestLimitedWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		_, err := limitedGuard(s).Put(ctx, token(t, 3), "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(engine.Waiting) {}})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != time.Minute {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		done := make(chan error)
		go func() {
			_, err := limitedGuard(s).Put(t.Context(), token(t, 4), "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(engine.Waiting) {}})
			done <- err
		}()
		synctest.Wait()
		mustPut(t, limitedGuard(s), 9, "k", "b", nil)
		wantRefusal(t, <-done, engine.ErrStale)
	})
}

// A writer pauses between its observation and its request. The request is refused whatever
// others wrote meanwhile, even the same bytes.
func TestLimitedPausedWriter(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 40 * time.Second, 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := mems3.New()
			mustPut(t, limitedGuard(s), 1, "k", "a", nil)
			time.Sleep(time.Hour)
			stopped, resume := make(chan bool), make(chan bool)
			late := &pausing{Store: s, stopped: stopped, resume: resume}
			done := make(chan error)
			go func() {
				_, err := limitedGuard(late).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("late")), nil)
				done <- err
			}()
			<-stopped
			mustPut(t, limitedGuard(s), 3, "k", "b", nil)
			time.Sleep(away)
			_, err := limitedGuard(s).Put(t.Context(), token(t, 4), "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(engine.Waiting) {}})
			if err != nil {
				t.Error(err)
			}
			before := s.Newest("k").ETag
			close(resume)
			wantRefusal(t, <-done, engine.ErrStale)
			if s.Body("k") != "a" || s.Newest("k").ETag != before {
				t.Errorf("away %s: %q", away, s.Body("k"))
			}
		})
	}
}

// A delete that was held up since before the store was proven has a limit already.
func TestLimitedBeforeTheProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, newGuard(s), 1, "k", "a", nil)
		time.Sleep(time.Hour)
		late := &pausing{Store: s, stopped: make(chan bool), resume: make(chan bool)}
		done := make(chan error)
		go func() {
			_, err := newGuard(late).Delete(t.Context(), token(t, 2), "k", nil)
			done <- err
		}()
		<-late.stopped
		mustPut(t, limitedGuard(s), 3, "k", "b", nil)
		time.Sleep(engine.H + time.Minute)
		mustPut(t, limitedGuard(s), 4, "k", "a", nil) // the ETag that the delete looked at
		close(late.resume)
		wantRefusal(t, <-done, engine.ErrStale)
		if s.Body("k") != "a" {
			t.Errorf("holds %q", s.Body("k"))
		}
	})
}

// If support for limits is unknown, the guard waits for a slow answer: no rule relies on the
// request's lifetime.
func TestSlowAnswerBeforeTheProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, newGuard(s), 1, "k", "a", nil)
		res, err := newGuard(slowAnswer{s}).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("b")), kms)
		if err != nil || res.Outcome != engine.Replaced || res.Requests != 2 {
			t.Errorf("%+v, %v", res, err)
		}
	})
}

// slowAnswer answers a Put after five minutes.
type slowAnswer struct{ engine.Store }

func (s slowAnswer) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := s.Store.Put(ctx, key, req)
	select {
	case <-time.After(5 * time.Minute):
		return res, err
	case <-ctx.Done():
		return engine.PutResult{}, ctx.Err()
	}
}

// pausing stops before its first Put is sent.
type pausing struct {
	engine.Store
	stopped, resume chan bool
	was             bool
}

func (p *pausing) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if !p.was {
		p.was = true
		close(p.stopped)
		<-p.resume
		// The process was stopped, and its clock with it: its context is not over.
		ctx = context.WithoutCancel(ctx)
	}
	return p.Store.Put(ctx, key, req)
}

// Every kind of write carries the ledger forward, so that what came before is not forgotten.
func TestLimitedLedgerIsCarried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, between := range map[string]func(g *engine.Guard, s *mems3.Store) error{
			"tombstone": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.Delete(t.Context(), token(t, 3), "k", nil)
				return err
			},
			"KMS": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("x")), kms)
				return err
			},
			"other bytes": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("x")), nil)
				return err
			},
			"parts": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.Put(t.Context(), token(t, 3), "k", engine.Bytes(make([]byte, 7<<20)), nil)
				return err
			},
			"a stream": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.PutStream(t.Context(), token(t, 3), "k", strings.NewReader(strings.Repeat("x", 20<<20)), nil)
				return err
			},
			"adopted from another counter": func(g *engine.Guard, _ *mems3.Store) error {
				_, err := g.Adopt(t.Context(), foreignToken(t, 3), "k", &engine.AdoptOptions{From: token(t, 1).Issuer(), Wait: func(engine.Waiting) {}})
				return err
			},
		} {
			s := mems3.New()
			g := limitedGuard(s)
			mustPut(t, g, 1, "k", "a", nil)
			time.Sleep(time.Hour)
			mustPut(t, g, 2, "k", "a", nil) // both forms were there now
			if err := between(limitedGuard(s), s); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			tok := token(t, 4)
			if strings.HasPrefix(name, "adopted") {
				tok = foreignToken(t, 4)
			}
			_, err := limitedGuard(s).Put(t.Context(), tok, "k", engine.Bytes([]byte("a")), nil)
			if r := wantRefusal(t, err, engine.ErrRepeatableETag); r.PossibleFrom.IsZero() {
				t.Errorf("%s: %v", name, err)
			}
			time.Sleep(engine.H + 3*time.Second)
			if name == "parts" || name == "a stream" {
				// It is unknown what an upload replaced; the wait is no longer for that.
				if _, err := limitedGuard(s).Put(t.Context(), tok, "k", engine.Bytes([]byte("a")), &engine.PutOptions{Wait: func(w engine.Waiting) {
					if w.For > engine.H+2*time.Second {
						t.Errorf("%s: waits %s", name, w.For)
					}
				}}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				continue
			}
			if _, err := limitedGuard(s).Put(t.Context(), tok, "k", engine.Bytes([]byte("a")), nil); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}

// If the ledger is edited, truncated, from another record, from the future or missing, no
// write reuses an ETag that the key may have had before the object appeared.
func TestLimitedBadLedger(t *testing.T) {
	for name, spoil := range map[string]func(text string) string{
		"missing":        func(string) string { return "" },
		"cut":            func(s string) string { return s[:len(s)-3] },
		"edited":         func(s string) string { return "l1:00000000" + s[11:] },
		"2 KB":           func(string) string { return strings.Repeat("l", 2048) },
		"of another":     func(string) string { return "l1:11111111::::" + "00000000" },
		"not a ledger":   func(string) string { return "now" },
		"another format": func(s string) string { return "l2" + s[2:] },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := mems3.New()
			mustPut(t, limitedGuard(s), 1, "k", "a", nil)
			time.Sleep(time.Hour)
			mustPut(t, limitedGuard(s), 2, "k", "b", nil)
			s.SetMetadata("k", engine.RecentKey, spoil(s.Newest("k").Metadata[engine.RecentKey]))
			_, err := limitedGuard(s).Put(t.Context(), token(t, 3), "k", engine.Bytes([]byte("c")), nil)
			r := wantRefusal(t, err, engine.ErrRepeatableETag)
			if d := time.Until(r.PossibleFrom); d > engine.H+2*time.Second || d < engine.H-2*time.Second {
				t.Errorf("%s: possible in %s", name, d)
			}
			time.Sleep(engine.H + 2*time.Second)
			mustPut(t, limitedGuard(s), 3, "k", "c", nil)
		})
	}
}

// A store without a Date, and metadata that leaves no room: nothing goes out without a limit.
func TestLimitedRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		puts := s.Puts
		_, err := limitedGuard(undated{s}).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("b")), nil)
		wantRefusal(t, err, engine.ErrStoreUnsafe)
		if !strings.Contains(err.Error(), "Date") {
			t.Error(err)
		}
		full := engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"m": strings.Repeat("m", 1880)}}}
		_, err = limitedGuard(s).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("b")), &full)
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), "yours may take") {
			t.Errorf("no room: %v", err)
		}
		if s.Puts != puts {
			t.Errorf("%d requests", s.Puts-puts)
		}
		var most int
		if _, err := fmt.Sscanf(err.Error()[strings.Index(err.Error(), "yours may take"):], "yours may take %d bytes", &most); err != nil {
			t.Fatal(err)
		}
		full.Metadata["m"] = strings.Repeat("m", most-len("x-amz-meta-m"))
		mustPut(t, limitedGuard(s), 2, "k", "b", &full)
	})
}

type undated struct{ engine.Store }

func (u undated) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	o, err := u.Store.Head(ctx, key, opts)
	o.Date = time.Time{}
	return o, err
}

// After a lost answer, the error says when the write can no longer be applied.
func TestLimitedSettled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", "a", nil)
		seen := time.Now().Truncate(time.Second)
		s.After = always("put", errLost)
		s.Before = func(op, _ string) error {
			if op == "head" && len(s.Conditions) > 1 {
				return fmt.Errorf("%w", engine.ErrDenied)
			}
			return nil
		}
		_, err := limitedGuard(s).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("b")), nil)
		r := wantRefusal(t, err, engine.ErrOutcomeUnknown)
		if want := seen.Add(engine.Q); !r.SettledFrom.Equal(want) {
			t.Errorf("settled from %v, not %v", r.SettledFrom, want)
		}
		if want := "if it is not in the object at 2000-01-01T00:04:45Z, by the store's clock, it never will be, unless the store holds a request for longer than s3fence assumes, as it may when a disk hangs"; r.Detail != want {
			t.Errorf("%q, want %q", r.Detail, want)
		}
	})
}

func foreignToken(t testing.TB, n int64) engine.Token {
	t.Helper()
	tok, err := engine.NewToken(engine.IssuerID{0xee}, "nightly/report", n)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// A completion that comes late is refused; without its limit it would put an older
// owner's parts over a newer owner's bytes.
func TestLimitedLateComplete(t *testing.T) {
	for _, planted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := mems3.New()
			mustPut(t, limitedGuard(s), 1, "k", "a", nil)
			time.Sleep(time.Hour)
			late := &lateComplete{Store: s, began: make(chan bool), resume: make(chan bool), unlimited: planted}
			done := make(chan error)
			go func() {
				_, err := limitedGuard(late).Put(t.Context(), token(t, 2), "k", engine.Bytes(make([]byte, 7<<20)), nil)
				done <- err
			}()
			<-late.began
			mustPut(t, limitedGuard(s), 3, "k", "b", nil)
			time.Sleep(engine.H + 5*time.Second)
			mustPut(t, limitedGuard(s), 4, "k", "a", nil)
			close(late.resume)
			err := <-done
			if landed := s.Body("k") != "a"; landed != planted || (err == nil) != planted {
				t.Errorf("without its limit %v: landed %v, %v", planted, landed, err)
			}
		})
	}
}

// lateComplete delays the first completion in transit.
type lateComplete struct {
	engine.Store
	began, resume chan bool
	unlimited     bool
	was           bool
}

func (l *lateComplete) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	if !l.was {
		l.was = true
		close(l.began)
		<-l.resume
		ctx = context.WithoutCancel(ctx)
	}
	if l.unlimited {
		req.Condition = req.Condition.Within(engine.Limit{})
	}
	return l.Store.CompleteUpload(ctx, up, req)
}

// If limits would have helped, the refusal names the checks that the store failed.
func TestLimitedFailedProof(t *testing.T) {
	s := mems3.New()
	p := testProfile()
	p.TimeLimited, p.UniqueETags, p.TimeLimitedFailed = false, false, []string{"limit-expired"}
	g := engine.New(s, &engine.Options{Profile: func(context.Context) (engine.Profile, error) { return p, nil }})
	mustPut(t, g, 1, "k", "a", nil)
	_, err := g.Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("b")), nil)
	if r := wantRefusal(t, err, engine.ErrRepeatableETag); !strings.Contains(r.Error(), "it fails limit-expired") {
		t.Error(r)
	}
}

// The night after an upload in parts, a small object does not wait.
func TestLimitedAfterParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		mustPut(t, limitedGuard(s), 1, "k", strings.Repeat("x", 7<<20), nil)
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 2, "k", "a", nil)
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 3, "k", strings.Repeat("x", 7<<20), nil)
		if last(s).Limit().IsZero() {
			t.Error("the completion over a small object had no limit")
		}
		time.Sleep(24 * time.Hour)
		mustPut(t, limitedGuard(s), 4, "k", "a", nil)
	})
}

// A small object over one that was uploaded in parts: the Guard that uploaded it knows what it
// replaced, and does not wait. Another one waits once, and not again on a retry.
func TestLimitedSoonAfterParts(t *testing.T) {
	large := strings.Repeat("x", 7<<20)
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		g := limitedGuard(s)
		mustPut(t, g, 1, "k", "a", nil)
		mustPut(t, g, 2, "k", large, nil)
		if res := mustPut(t, g, 3, "k", "b", nil); res.ETagKind != engine.ETagLimited {
			t.Errorf("%+v", res)
		}
		// What the large object replaced is remembered.
		mustPut(t, g, 4, "k", large, nil)
		if res := mustPut(t, g, 5, "k", "a", nil); !strings.HasSuffix(res.ETag, "-1") {
			t.Errorf("the first bytes came back under the same ETag: %+v", res)
		}

		mustPut(t, g, 6, "k", large, nil)
		other := limitedGuard(s)
		began := time.Now()
		_, err := other.Put(t.Context(), token(t, 7), "k", engine.Bytes([]byte("c")), nil)
		from := wantRefusal(t, err, engine.ErrRepeatableETag).PossibleFrom
		if d := from.Sub(began); d <= engine.H || d > engine.H+3*time.Second {
			t.Errorf("possible after %s", d)
		}
		time.Sleep(time.Until(from) - 2*time.Second)
		_, err = other.Put(t.Context(), token(t, 7), "k", engine.Bytes([]byte("c")), nil)
		if r := wantRefusal(t, err, engine.ErrRepeatableETag); !r.PossibleFrom.Equal(from) {
			t.Errorf("possible from %s on, and before from %s on", r.PossibleFrom, from)
		}
		time.Sleep(time.Until(from))
		mustPut(t, other, 7, "k", "c", nil)

		// A command is a new process each time.
		mustPut(t, g, 8, "k", large, nil)
		_, err = limitedGuard(s).Put(t.Context(), token(t, 9), "k", engine.Bytes([]byte("d")), nil)
		time.Sleep(time.Until(wantRefusal(t, err, engine.ErrRepeatableETag).NewProcessFrom))
		mustPut(t, limitedGuard(s), 9, "k", "d", nil)
	})
}

// A job uploads the same few bytes each night, in one part, and other bytes of its own choice
// in between.
func TestLimitedSamePart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		p := testProfile()
		p.UniqueETags, p.TimeLimited, p.Limits, p.CompletesAfterChange = false, true, nil, true
		for n, body := range []string{"same", "same", "same", "other", "same", "same"} {
			g := engine.New(s, &engine.Options{Profile: func(context.Context) (engine.Profile, error) { return p, nil }, RootStore: mems3.New()})
			up, err := g.NewParts(t.Context(), token(t, int64(n+1)), "k", nil)
			if err != nil {
				t.Fatal(err)
			}
			part, err := up.SendPart(t.Context(), 1, strings.NewReader(body), int64(len(body)))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := up.Complete(t.Context(), []engine.Part{part}, nil); err != nil || s.Body("k") != body {
				t.Fatalf("night %d: %q, %v", n+1, s.Body("k"), err)
			}
			time.Sleep(24 * time.Hour)
		}
	})
}
