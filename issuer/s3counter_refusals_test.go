package issuer

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/storefault"
)

// TestS3RefusalsInFull compares each refusal of a counter in full, with its cures, for an
// issuer that never saw it and for one that took 8 from it.
func TestS3RefusalsInFull(t *testing.T) {
	const url = "s3://fake/team/.s3fence/counters/nightly.json"
	cure := func(kinds ...guard.CureKind) (all []guard.Cure) {
		for _, k := range kinds {
			all = append(all, guard.Cure{Kind: k, Scope: "nightly"})
		}
		return all
	}
	restore := []guard.Cure{
		{Kind: guard.CureRestoreCounter, Scope: "nightly", URL: url},
		{Kind: guard.CureReconcileDeleted, Scope: "nightly", URL: url},
	}
	edit := func(old, with string) func(*fakeStore) {
		return func(f *fakeStore) { f.body = []byte(strings.Replace(string(f.body), old, with, 1)) }
	}
	type refusal struct {
		detail string // "" for none
		cures  []guard.Cure
	}
	gone := refusal{"its counter is gone: it had issued 8", cure(guard.CureReconcileGone)}
	for name, tt := range map[string]struct {
		change       func(*fakeStore)
		fresh, known refusal // an empty known defaults to fresh
	}{
		"gone": {func(f *fakeStore) { f.body = nil },
			refusal{"it has no counter", append([]guard.Cure{{Kind: guard.CureOtherIssuer}}, cure(guard.CureReconcileGone, guard.CureMakeScope)...)}, gone},
		"deleted": {func(f *fakeStore) { f.body, f.marker = nil, true },
			refusal{"its counter was deleted without s3fence", []guard.Cure{{Kind: guard.CureRemoveMarker, Scope: "nightly", URL: url}, gone.cures[0]}}, gone},
		"damaged": {change: edit(`}`, ``), fresh: refusal{"the counter is damaged: unexpected end of JSON input", restore}},
		"null": {change: func(f *fakeStore) { f.body = []byte("null") },
			fresh: refusal{`the counter is damaged: it has no "s3fence_counter"`, restore}},
		"a newer format": {change: edit(`counter":1`, `counter":3`),
			fresh: refusal{"the counter has format 3, but this s3fence supports up to 2", []guard.Cure{{Kind: guard.CureNewerVersion}}}},
		"another scope's": {change: edit(`"nightly"`, `"daily"`), fresh: refusal{"it is the counter of scope daily", restore}},
		"below 0": {change: edit(`:8`, `:-1`),
			fresh: refusal{"the counter holds -1, which is not a number from 0 to 2^63-1", restore}},
		"no issuer": {change: edit(`00000000deadbeef`, ``),
			fresh: refusal{"the counter's issuer id is damaged: want 16 lower-case hex digits, got 0 characters", restore}},
		"copied": {change: edit(`/fake/`, `/other/`), fresh: refusal{"the counter was created at s3://other/team/.s3fence/counters/nightly.json, and this is " + url +
			": it was restored or copied, so it may have gone back", cure(guard.CureReconcile)}},
		"recreated": {change: edit(`dead`, `beef`),
			known: refusal{"the counter was recreated: its issuer id changed from 00000000deadbeef to 00000000beefbeef", cure(guard.CureReconcileNew)}},
		// The number that this process took itself, not only the one that it read.
		"one back": {change: edit(`:8`, `:7`), known: refusal{wentBack(7, 8), []guard.Cure{{Kind: guard.CureReconcile, Scope: "nightly", Advice: storefault.Split(url)}}}},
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
				if !errors.As(err, &e) || e.Error() != guard.ErrIssuerRefuses.Error()+": s3://fake/team: scope nightly: "+want.detail || !reflect.DeepEqual(e.Cures, want.cures) {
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
		{[]error{nil, guard.ErrDenied}, false, 7, 6},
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
		if more == 0 && (n != 7 || err != nil) || more == 1 && !errors.Is(err, guard.ErrIssuerRefuses) {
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
	for _, answer := range []error{guard.ErrPreconditionFailed, guard.ErrNotFound} {
		want := &guard.Refusal{
			Reason: guard.ErrStoreUnsafe, Key: key, URL: "s3://fake/" + key, Detail: storefault.RefusesDetail, Err: answer,
		}
		for _, advice := range storefault.ForRefusal(want.URL, `"e"`, errors.Is(answer, guard.ErrNotFound)) {
			want.Cures = append(want.Cures, guard.Cure{Kind: guard.CureOtherStore, URL: "s3://fake", Advice: advice})
		}
		if got := issue(answer); !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, want %#v", got, want)
		}
	}
	if err := issue(errAnswer); !errors.Is(err, errAnswer) || errors.Is(err, guard.ErrStoreUnsafe) {
		t.Errorf("without answers: %v", err)
	}
}

// No race explains a 404 for a counter that is there, even if each reading shows another ETag.
func TestS3StoreThatMissesAChangingCounter(t *testing.T) {
	f, s := newScripted()
	f.before = func() { f.etag++ }
	f.after = func(error) error { return guard.ErrNotFound }
	if _, err := s.Issue(t.Context(), "nightly"); !errors.Is(err, guard.ErrStoreUnsafe) {
		t.Errorf("got %v, want %v", err, guard.ErrStoreUnsafe)
	}
}
