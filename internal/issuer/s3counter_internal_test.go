package issuer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func mustIssue(t *testing.T, s *S3, want int64) {
	t.Helper()
	if tok, err := s.Issue(t.Context(), "nightly"); err != nil || tok.Number() != want {
		t.Fatalf("got %s, %v; want %d", tok, err, want)
	}
}

// Lost responses, before and after other processes advanced the counter.
func TestS3LostAnswers(t *testing.T) {
	for name, tt := range map[string]struct {
		// once runs after the first PUT, which issued number 1.
		once    func(t *testing.T, f *fakeStore, err error) error
		applied bool // whether the first PUT reaches the object
		want    int64
		puts    int
	}{
		"the answer": {func(*testing.T, *fakeStore, error) error { return errAnswer }, true, 1, 1},
		"the answer, then another issuer goes on": {func(t *testing.T, f *fakeStore, _ error) error {
			mustIssue(t, NewS3(f, "team"), 2)
			return errAnswer
		}, true, 3, 3},
		"a 412 of a request that was sent twice": {func(*testing.T, *fakeStore, error) error { return engine.ErrPreconditionFailed }, true, 1, 1},
		"the request":                            {func(*testing.T, *fakeStore, error) error { return errAnswer }, false, 1, 2},
		"the request, with a conflict told":      {func(*testing.T, *fakeStore, error) error { return engine.ErrConflict }, false, 1, 2},
		"the request, then another issuer": {func(t *testing.T, f *fakeStore, _ error) error {
			mustIssue(t, NewS3(f, "team"), 1)
			return errAnswer
		}, false, 2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeStore(t)
				s := NewS3(f, "team")
				body, etag := f.body, f.etag
				f.after = func(err error) error {
					f.after = nil
					if !tt.applied {
						f.body, f.etag = body, etag
					}
					return tt.once(t, f, err)
				}
				mustIssue(t, s, tt.want)
				if f.puts != tt.puts {
					t.Errorf("%d PUTs, want %d", f.puts, tt.puts)
				}
				mustIssue(t, s, tt.want+1)
			})
		})
	}
}

// A delayed request that was also retried is applied once.
func TestS3LateRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore(t)
		s := NewS3(f, "team")
		var bodies [][]byte
		before, etag := f.body, f.etag
		f.after = func(err error) error {
			bodies = append(bodies, f.body)
			if len(bodies) == 1 {
				f.body, f.etag = before, etag // it is still under way
				return errAnswer
			}
			return err
		}
		mustIssue(t, s, 1)
		if len(bodies) != 2 || !bytes.Equal(bodies[0], bodies[1]) {
			t.Errorf("sent again with other bytes:\n%s", bytes.Join(bodies, nil))
		}
	})
}

// The counter is reread after a 412. The cached state is never trusted after a response without
// an ETag.
func TestS3LooksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore(t)
		a, b := NewS3(f, "team"), NewS3(f, "team")
		for want := int64(1); want < 10; want += 2 {
			mustIssue(t, a, want)
			mustIssue(t, b, want+1)
		}
		f.noETag = true
		mustIssue(t, a, 11)
		mustIssue(t, a, 12)
	})
}

// Counters that can't be trusted.
func TestS3Refusals(t *testing.T) {
	edit := func(old, with string) func(*fakeStore) {
		return func(f *fakeStore) {
			text := strings.Replace(string(f.body), old, with, 1)
			if text == string(f.body) {
				panic("nothing to edit: " + text)
			}
			f.body, f.etag = []byte(text), f.etag+1
		}
	}
	for name, tt := range map[string]struct {
		change func(*fakeStore)
		says   string
		fresh  bool // also to a process that never saw it
	}{
		"gone":                {func(f *fakeStore) { f.body = nil }, "its counter is gone: it had issued 7", false},
		"deleted":             {func(f *fakeStore) { f.body, f.marker = nil, true }, "", true},
		"went back":           {edit(`"number":7`, `"number":3`), "rolled back: it is at 3, but had issued 7", false},
		"recreated":           {edit(`"issuer":"`, `"issuer":"00000000deadbeef","was":"`), "recreated", false},
		"copied":              {edit(`s3://fake/team`, `s3://other/team`), "it was restored or copied", true},
		"another scope's":     {edit(`"scope":"nightly"`, `"scope":"daily"`), "it is the counter of scope daily", true},
		"cut":                 {func(f *fakeStore) { f.body = f.body[:20]; f.etag++ }, "the counter is damaged", true},
		"no number":           {edit(`"number":7,`, ``), `it has no "number"`, true},
		"a number of words":   {edit(`"number":7`, `"number":"7"`), "the counter is damaged", true},
		"a fraction":          {edit(`"number":7`, `"number":7.5`), "the counter is damaged", true},
		"past 2^63-1":         {edit(`"number":7`, `"number":9223372036854775808`), "the counter is damaged", true},
		"below 0":             {edit(`"number":7`, `"number":-7`), "not a number from 0 to 2^63-1", true},
		"at 2^63-1":           {edit(`"number":7`, `"number":9223372036854775807`), "the last number is 9223372036854775807", true},
		"a damaged issuer id": {edit(`"issuer":"`, `"issuer":"x`), "issuer id is damaged", true},
		"a newer format":      {edit(`"s3fence_counter":1`, `"s3fence_counter":6`), "has format 6", true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeStore(t)
			s := NewS3(f, "team")
			for n := range int64(7) {
				mustIssue(t, s, n+1)
			}
			tt.change(f)
			clients := []*S3{s}
			if tt.fresh {
				clients = append(clients, NewS3(f, "team"))
			}
			f.puts = 0
			for _, s := range clients {
				_, err := s.Issue(t.Context(), "nightly")
				var e *Error
				if !errors.As(err, &e) || !errors.Is(err, engine.ErrIssuerRefuses) || !strings.Contains(err.Error(), tt.says) || e.Source != "s3://fake/team" || len(e.Cures) == 0 {
					t.Errorf("got %v, want a refusal that says %q", err, tt.says)
				}
			}
			if f.puts > 1 { // the first relied on what it wrote, and was refused by the store
				t.Errorf("%d PUTs", f.puts)
			}
		})
	}
}

// A damaged counter that was deleted, as its refusal advises, is recreated. If its id is
// unknown, a fresh one takes its place.
func TestS3DamagedDeleted(t *testing.T) {
	f := newFakeStore(t)
	s := NewS3(f, "team")
	mustIssue(t, s, 1)
	id, _, err := s.Peek(t.Context(), "nightly")
	if err != nil {
		t.Fatal(err)
	}
	f.body, f.etag = f.body[:20], f.etag+1
	s = NewS3(f, "team")
	_, err = s.Reconcile(t.Context(), "nightly", ReconcileOptions{Issuer: id, AtLeast: 1})
	if e := new(Error); !errors.As(err, &e) || len(e.Cures) != 2 || e.Cures[1] != deleteCure(f.URL(s.key("nightly"))) {
		t.Fatalf("damaged: %v", err)
	}
	f.body, f.marker = nil, true
	_, err = s.Reconcile(t.Context(), "nightly", ReconcileOptions{})
	if e := new(Error); !errors.As(err, &e) || len(e.Cures) != 2 || !strings.Contains(e.Cures[1].Text, "delete its counter") {
		t.Errorf("of an unknown id: %v", err)
	}
	if _, err := s.Reconcile(t.Context(), "nightly", ReconcileOptions{Issuer: id, AtLeast: 1}); err != nil {
		t.Fatal(err)
	}
	mustIssue(t, s, 2)
	f.body, f.marker = nil, false
	s = NewS3(f, "team")
	if _, created, err := s.CreateScope(t.Context(), "nightly"); err != nil || !created {
		t.Fatalf("created %t, %v", created, err)
	}
	mustIssue(t, s, 1)
}

// A counter that is below a claim is refused on every attempt.
func TestS3IssueAfter(t *testing.T) {
	f := newFakeStore(t)
	s := NewS3(f, "team")
	mustIssue(t, s, 1)
	id, n, err := s.Peek(t.Context(), "nightly")
	if err != nil || n != 1 {
		t.Fatalf("%d, %v", n, err)
	}
	claim := engine.Record{Issuer: id, Scope: "nightly", Number: 3, Sequence: 1}
	for range 4 {
		if tok, err := s.IssueAfter(t.Context(), claim); !errors.Is(err, engine.ErrIssuerRefuses) || !strings.Contains(err.Error(), "is at 1, but 3 was issued and claimed") {
			t.Errorf("below the claim: %s, %v", tok, err)
		}
	}
	claim.Number = 1
	if tok, err := s.IssueAfter(t.Context(), claim); err != nil || tok.Number() != 2 {
		t.Errorf("at the claim: %s, %v", tok, err)
	}
	claim = engine.Record{Issuer: engine.IssuerID{1}, Scope: "nightly", Number: math.MaxInt64, Sequence: 1}
	if tok, err := s.IssueAfter(t.Context(), claim); err != nil || tok.Number() != 3 {
		t.Errorf("of another counter, which is for the caller to find: %s, %v", tok, err)
	}
}

// Callers that wait get their numbers from one request. One caller giving up does not affect
// the others.
func TestS3Group(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeStore(t)
		s := NewS3(f, "team")
		mustIssue(t, s, 1)
		f.puts = 0
		hold := make(chan struct{})
		f.before = func() { <-hold }
		var wg sync.WaitGroup
		wg.Go(func() { mustIssue(t, s, 2) })
		synctest.Wait() // its PUT is held
		cancellable, cancel := context.WithCancel(t.Context())
		var failed error
		wg.Go(func() { _, failed = s.Issue(cancellable, "nightly") })
		synctest.Wait() // it is next in line
		got := make([]int64, 8)
		for i := range got {
			wg.Go(func() {
				tok, err := s.Issue(t.Context(), "nightly")
				if err != nil {
					t.Error(err)
				}
				got[i] = tok.Number()
			})
		}
		gone, leave := context.WithCancel(t.Context())
		wg.Go(func() { _, _ = s.Issue(gone, "nightly") })
		synctest.Wait()
		leave()
		synctest.Wait()
		hold <- struct{}{}
		synctest.Wait() // the cancellable call's PUT is held, for all of them
		f.after = func(error) error { f.after = nil; cancel(); return errAnswer }
		close(hold)
		wg.Wait()
		if !errors.Is(failed, context.Canceled) {
			t.Errorf("the first: %v", failed)
		}
		seen := make(map[int64]bool)
		for _, n := range got {
			if n < 12 || n > 19 || seen[n] { // 3 to 11 were lost when the caller gave up
				t.Errorf("numbers %d", got)
			}
			seen[n] = true
		}
		if f.puts != 3 {
			t.Errorf("%d PUTs, want one for each group", f.puts)
		}
	})
}

// Fields that this version does not know survive, and are not mistaken for others.
func TestS3UnknownFields(t *testing.T) {
	f := newFakeStore(t)
	f.body = []byte(strings.Replace(string(f.body), "{", `{"colour":{"of":["the",1.50]},`, 1))
	s := NewS3(f, "team")
	mustIssue(t, s, 1)
	if _, err := s.Reconcile(t.Context(), "nightly", ReconcileOptions{AtLeast: 41}); err != nil {
		t.Fatal(err)
	}
	first := string(f.body)
	mustIssue(t, s, 42)
	for _, body := range []string{first, string(f.body)} {
		if !strings.Contains(body, `"colour":{"of":["the",1.50]}`) {
			t.Errorf("lost: %s", body)
		}
	}
}

func TestCounterOutlastsThrottling(t *testing.T) {
	s := &S3{store: mems3.Stub{}, backoff: func(int) time.Duration { return 0 }}
	failures := 0
	for s.pause(t.Context(), &failures, engine.ErrThrottled) == nil {
	}
	if failures != 60 {
		t.Errorf("it gave up after %d attempts", failures)
	}
}

func TestS3WaitAfterALostRaceEndsWithItsContext(t *testing.T) {
	s := &S3{backoff: func(int) time.Duration { return time.Hour }}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.backOffAfterRace(ctx, 1, engine.ErrPreconditionFailed); !errors.Is(err, context.Canceled) || !errors.Is(err, engine.ErrPreconditionFailed) {
		t.Errorf("got %v, want both the cancellation and the lost race", err)
	}
}

func TestS3CountsRequests(t *testing.T) {
	for _, missing := range []bool{false, true} {
		f, s := newScripted()
		if missing {
			f.body = nil
		}
		if got := requestsOfIssue(t.Context(), s); got != 2 || len(f.asked) != 2 {
			t.Errorf("%q were counted as %d", f.asked, got)
		}
	}
}

// TestS3RefusalsInFull compares each refusal of a counter in full, with its cures, for an
// issuer that never saw it and for one that took 8 from it.
func TestS3RefusalsInFull(t *testing.T) {
	const url = "s3://fake/team/.s3fence/counters/nightly.json"
	cure := func(kinds ...engine.CureKind) (all []engine.Cure) {
		for _, k := range kinds {
			all = append(all, engine.Cure{Kind: k, Scope: "nightly"})
		}
		return all
	}
	restore := []engine.Cure{
		engine.Fix("restore the newest intact version of " + url + ", and then reconcile the scope"),
		deleteCure(url),
	}
	edit := func(old, with string) func(*fakeStore) {
		return func(f *fakeStore) { f.body = []byte(strings.Replace(string(f.body), old, with, 1)) }
	}
	type refusal struct {
		detail string // "" for none
		cures  []engine.Cure
	}
	gone := refusal{"its counter is gone: it had issued 8", cure(engine.CureReconcileGone)}
	for name, tt := range map[string]struct {
		change       func(*fakeStore)
		fresh, known refusal // an empty known defaults to fresh
	}{
		"gone": {func(f *fakeStore) { f.body = nil },
			refusal{"it has no counter", append(cure(engine.CureMakeScope), engine.Cure{Kind: engine.CureOtherIssuer})}, gone},
		"deleted": {func(f *fakeStore) { f.body, f.marker = nil, true },
			refusal{"its counter was deleted without s3fence", []engine.Cure{engine.Fix("to restore the counter, remove the delete marker of " + url), gone.cures[0]}}, gone},
		"damaged": {change: edit(`}`, ``), fresh: refusal{"the counter is damaged: unexpected end of JSON input", restore}},
		"null": {change: func(f *fakeStore) { f.body = []byte("null") },
			fresh: refusal{`the counter is damaged: it has no "s3fence_counter"`, restore}},
		"a newer format": {change: edit(`counter":1`, `counter":6`),
			fresh: refusal{"the counter has format 6, but this s3fence supports up to 5", []engine.Cure{engine.NewerVersion}}},
		"another scope's": {change: edit(`"nightly"`, `"daily"`), fresh: refusal{"it is the counter of scope daily", restore}},
		"below 0": {change: edit(`:8`, `:-1`),
			fresh: refusal{"the counter holds -1, which is not a number from 0 to 2^63-1", restore}},
		"no issuer": {change: edit(`00000000deadbeef`, ``),
			fresh: refusal{"the counter's issuer id is damaged: want 16 lower-case hex digits, got 0 characters", restore}},
		"copied": {change: edit(`/fake/`, `/other/`), fresh: refusal{"the counter was created at s3://other/team/.s3fence/counters/nightly.json, and this is " + url +
			": it was restored or copied, so it may have been rolled back", cure(engine.CureReconcile)}},
		"recreated": {change: edit(`dead`, `beef`),
			known: refusal{"the counter was recreated: its issuer id changed from 00000000deadbeef to 00000000beefbeef", cure(engine.CureReconcileGone)}},
		// The number that this process took itself, not only the one that it read.
		"one back": {change: edit(`:8`, `:7`), known: refusal{wentBack(7, 8), []engine.Cure{engine.Fix(storefault.Split(url)), {Kind: engine.CureReconcile, Scope: "nightly"}}}},
	} {
		t.Run(name, func(t *testing.T) {
			f, known := newScripted()
			if got := issueText(t.Context(), known); got != "8" {
				t.Fatal(got)
			}
			tt.change(f.fakeStore)
			f.etag++
			compare := func(who string, s *S3, want refusal) {
				before := string(f.body)
				_, err := s.Issue(t.Context(), "nightly")
				if want.detail == "" {
					if err != nil {
						t.Errorf("%s: %v", who, err)
					}
					return
				}
				e := new(Error)
				if !errors.As(err, &e) || sdkerr.WithoutCure(e).Error() != engine.ErrIssuerRefuses.Error()+": s3://fake/team: scope nightly: "+want.detail || !reflect.DeepEqual(e.Cures, want.cures) {
					t.Errorf("%s: got %v\n%+v\nwant %s\n%+v", who, err, e.Cures, want.detail, want.cures)
				}
				if string(f.body) != before {
					t.Errorf("%s changed it to %s", who, f.body)
				}
			}
			if tt.known.detail == "" {
				tt.known = tt.fresh
			}
			compare("known", known, tt.known)
			compare("fresh", scripted(f), tt.fresh)
		})
	}
}

// A number that was read counts as seen even if the next write failed. So does a number that
// was written, even if its ETag is unknown.
func TestS3WentBack(t *testing.T) {
	for _, tt := range []struct {
		script   []error
		noETag   bool
		from, to int64
	}{
		{[]error{nil, engine.ErrDenied}, false, 7, 6},
		{nil, true, 8, 7},
	} {
		f, s := newScripted()
		f.script, f.noETag = tt.script, tt.noETag
		issueText(t.Context(), s)
		f.body = []byte(strings.Replace(string(f.body), fmt.Sprintf(`"number":%d`, tt.from), fmt.Sprintf(`"number":%d`, tt.to), 1))
		f.etag++
		if _, err := s.Issue(t.Context(), "nightly"); err == nil || !strings.Contains(err.Error(), wentBack(tt.to, tt.from)) {
			t.Errorf("from %d to %d: got %v", tt.from, tt.to, err)
		}
	}
}

// An object that is too large to be a counter is not read to its end.
func TestS3Size(t *testing.T) {
	for _, more := range []int{0, 1} {
		f, s := newScripted()
		f.body = append([]byte(strings.Repeat(" ", maxCounterSize+more-len(f.body))), f.body...)
		_, n, err := s.Peek(t.Context(), "nightly")
		if more == 0 && (n != 7 || err != nil) || more == 1 && !errors.Is(err, engine.ErrIssuerRefuses) {
			t.Errorf("%d bytes: %d, %v", len(f.body), n, err)
		}
	}
}

// A store that keeps refusing the counter's own ETag is unsafe. One that only gives no answers is not.
func TestS3StoreThatContradictsItself(t *testing.T) {
	const key = "team/.s3fence/counters/nightly.json"
	issue := func(answer error) error {
		f, s := newScripted()
		f.script = slices.Repeat([]error{nil, answer}, 20)
		_, err := s.Issue(t.Context(), "nightly")
		return err
	}
	for _, answer := range []error{engine.ErrPreconditionFailed, engine.ErrNotFound} {
		want := &engine.Refusal{
			Reason: engine.ErrStoreUnsafe, Key: key, URL: "s3://fake/" + key, Detail: storefault.RefusesDetail, Err: answer,
		}
		want.Cures = engine.FaultCures("s3://fake", storefault.ForRefusal(want.URL, `"e"`, errors.Is(answer, engine.ErrNotFound))...)
		if got := issue(answer); !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, want %#v", got, want)
		}
	}
	if err := issue(errAnswer); !errors.Is(err, errAnswer) || errors.Is(err, engine.ErrStoreUnsafe) {
		t.Errorf("without answers: %v", err)
	}
}

// No race explains a 404 for a counter that is there, even if each reading shows another ETag.
func TestS3StoreThatMissesAChangingCounter(t *testing.T) {
	f, s := newScripted()
	f.before = func() { f.etag++ }
	f.after = func(error) error { return engine.ErrNotFound }
	if _, err := s.Issue(t.Context(), "nightly"); !errors.Is(err, engine.ErrStoreUnsafe) {
		t.Errorf("got %v, want %v", err, engine.ErrStoreUnsafe)
	}
}
