package engine

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestGuardHasOneHolderForEachFence(t *testing.T) {
	g := New(unaskedStore{}, &Options{Rand: strings.NewReader("0123456789abcdef")}) // enough for one id
	first, err := g.holderOf("s3://b/team/", "job")
	if err != nil || first.id == "" {
		t.Fatalf("got %+v, %v", first, err)
	}
	if again, err := g.holderOf("s3://b/team/", "job"); again != first {
		t.Errorf("got another holder, %v", err)
	}
}

func TestRefreshWaitsForAnotherReadOnlyIfTheFenceIsOld(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		unlock, _ := h.refreshLock.lock(t.Context())
		defer unlock()
		for _, want := range []time.Duration{0, 5 * time.Second} {
			start := time.Now()
			if h.refresh(t.Context()); time.Since(start) != want {
				t.Errorf("it took %s, want %s", time.Since(start), want)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestUpdateReturnsTheFenceAsItWasStored(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		h.at = New(swappingStore{}, nil)
		f, err := h.update(t.Context(), h.last(), h.read, func(_ *ExclusiveScope, lostRaces int) (bool, error) { return lostRaces == 0, nil })
		if err != nil || !f.Date.Equal(permitDate(7)) || f.URL != h.url {
			t.Errorf("got %+v, %v", f, err)
		}
	})
}

// After a failure the release of a long completion's extra time is still due. A rejected swap can't be applied later.
func TestWhatAReleaseLeavesToDo(t *testing.T) {
	for fails, store := range map[bool]Store{false: swappingStore{}, true: &stubStore{put: func(context.Context, PutRequest) error { return ErrDenied }}} {
		withPermit(t, func(t *testing.T, h *holder) {
			h.at = New(store, nil)
			h.fence.etag = `"old"`
			h.putEntry(h.fence, permitDate(930))
			h.upkeepTimer.Stop()
			h.longAnswered = true
			if err := h.releaseEntry(t.Context()); (err != nil) != fails || h.releaseDue() != fails || h.unansweredSwap != "" {
				t.Errorf("got %v; a release is due: %t; a swap of %q is open", err, h.releaseDue(), h.unansweredSwap)
			}
		})
	}
}

func TestNothingIsSignedAfterADrain(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		err := h.drain(t.Context())
		if _, signed := h.begin(permitOwner, &attempt{}, true); signed || err != nil {
			t.Errorf("signed: %t, %v", signed, err)
		}
	})
}

func TestOwnerEntersAgainDuringASwap(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		unlock, _ := h.fenceLock.lock(t.Context())
		defer unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if claimed, err := h.claimAndWait(ctx, permitOwner, false, enterOptions{}); claimed || err != nil {
			t.Errorf("claimed: %t, %v", claimed, err)
		}
	})
}

func TestNoWarningOfAWaitThatHasJustEnded(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		var said strings.Builder
		h.g = New(unaskedStore{}, &Options{Logger: slog.New(slog.NewTextHandler(&said, nil))})
		if h.warnOfWait(t.Context()); said.Len() > 0 {
			t.Error(&said)
		}
	})
}

func TestExclusiveFenceRefusesAWorkerByName(t *testing.T) {
	r := (&ExclusiveScope{Scope: "job"}).refuseWorker(Record{}, "s3://b/k")
	if r.Reason != ErrMalformedToken || r.URL != "s3://b/k" || !slices.Equal(r.Cures, []Cure{{Kind: CureTakeToken, Scope: "job"}}) {
		t.Errorf("got %#v", r)
	}
}

// permitOwnersWrite is a write of "k" by permitOwner.
func permitOwnersWrite(h *holder, wants proposal) *exclusiveWrite {
	w := &exclusiveWrite{write: begun(unaskedStore{}, nil), holder: h}
	w.protocol, w.tok, w.res.Record = w, permitOwner, recordOf(permitOwner)
	if w.spec.wants = wants; wants.intent == intentDelete {
		w.spec.state = Deleted
	}
	return w
}

// The permit refuses a fenced-out token's requests, so the decision does that only for a delete that would succeed
// without any.
func TestDecisionsOfAFencedOutOwner(t *testing.T) {
	evenAbsent := proposal{intent: intentDelete, evenAbsent: true}
	for name, tt := range map[string]struct {
		wants      proposal
		exists     bool
		unanswered error
		want       verdict
		err        error
	}{
		"a put":                       {want: verdict{action: create, permitted: true}},
		"a delete of an object":       {wants: evenAbsent, exists: true, want: verdict{action: replace, permitted: true}},
		"a delete that needs one":     {wants: proposal{intent: intentDelete}, want: verdict{action: missing, permitted: true}},
		"a delete without a response": {wants: evenAbsent, unanswered: errDown, want: verdict{action: alreadyApplied}},
		"a delete of nothing":         {wants: evenAbsent, err: ErrStale},
	} {
		withPermit(t, func(t *testing.T, h *holder) {
			h.noteFence(&ExclusiveScope{Issuer: permitOwner.Issuer(), Number: 6, Date: permitDate(0)})
			w := permitOwnersWrite(h, tt.wants)
			w.unanswered = tt.unanswered
			if v, err := w.decide(t.Context(), observation{exists: tt.exists}); !errors.Is(err, tt.err) || (err == nil && v != tt.want) {
				t.Errorf("%s: got %+v, %v", name, v, err)
			}
		})
	}
}

// A lost replacement of the tombstone may yet bring the object back.
func TestChangeOfATombstoneWaitsForALostReplacement(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		w := permitOwnersWrite(h, proposal{intent: intentChange})
		h.open = []*attempt{{url: w.res.URL, effect: replaces, etag: "e", unanswered: true}}
		tombstone := Record{Issuer: permitOwner.Issuer(), Scope: "job", Number: 4, Sequence: 1, State: Deleted}
		if v, err := w.decide(t.Context(), observation{exists: true, etag: "e", record: tombstone.String()}); err != nil || v.action != wait {
			t.Errorf("got %+v, %v", v, err)
		}
	})
}

func TestOwnerIsToldToTakeOverAnObjectOfAnotherScope(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		other := Record{Issuer: IssuerID{2}, Scope: "other", Number: 4, Sequence: 1, State: Live}
		_, err := permitOwnersWrite(h, proposal{}).decide(t.Context(), observation{exists: true, record: other.String()})
		want := []Cure{{Kind: CureTakeOver, URL: "s3://b/k", Issuer: other.Issuer, Scope: "job"}}
		if r := refusalOf(err); r == nil || r.Reason != ErrScopeMismatch || !slices.Equal(r.Cures, want) {
			t.Errorf("got %#v", err)
		}
	})
}

// Only a replacement resets the tags, and only a change has tags to lose.
func TestWhichLostRequestResetsAWrite(t *testing.T) {
	for _, tt := range []struct {
		mine  intent
		lost  attempt
		seen  observation
		reset bool
	}{
		{intentChange, attempt{effect: replaces, etag: "e"}, observation{exists: true, etag: "e"}, true},
		{intentPut, attempt{effect: replaces, etag: "e"}, observation{exists: true, etag: "e"}, false},
		{intentChange, attempt{effect: creates}, observation{}, false},
		{intentChange, attempt{effect: removes, etag: "e"}, observation{exists: true, etag: "e"}, false},
	} {
		if got := permitOwnersWrite(nil, proposal{intent: tt.mine}).resetBy(tt.lost, tt.seen); got != tt.reset {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}

// A final response closes the attempt even at the end of its minute.
func TestAttemptEndsWithinAMinute(t *testing.T) {
	for answer, open := range map[error]int{nil: 0, context.DeadlineExceeded: 1} {
		withPermit(t, func(t *testing.T, h *holder) {
			a, start := &attempt{}, time.Now()
			h.begin(permitOwner, a, true)
			_, err := h.send(t.Context(), a, Condition{}, func(ctx context.Context, _ Condition) (PutResult, error) {
				<-ctx.Done()
				return PutResult{}, answer
			})
			if !errors.Is(err, answer) || time.Since(start) != time.Minute || len(h.open) != open {
				t.Errorf("got %v after %s, with %d open attempts", err, time.Since(start), len(h.open))
			}
		})
	}
}

func TestRejectedRetryKeepsTheDateOfALostRequest(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		w := permitOwnersWrite(h, proposal{})
		w.unansweredDeadAt = permitDate(165)
		if w.failed(ErrDenied); !w.unansweredDeadAt.Equal(permitDate(165)) {
			t.Error(w.unansweredDeadAt)
		}
	})
}

func TestNoPrefixesNeedNoSearch(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		if err := h.checkAlone(t.Context(), nil, anyOverlap); err != nil {
			t.Error(err)
		}
	})
}

func TestBackoffAfterLostRacesStopsGrowing(t *testing.T) {
	withPermit(t, func(t *testing.T, h *holder) {
		var steps []int
		h.g = New(unaskedStore{}, &Options{Backoff: func(n int) time.Duration { steps = append(steps, n); return 0 }})
		h.at = New(&stubStore{put: func(context.Context, PutRequest) error { return ErrConflict }}, nil)
		read := func(context.Context) (*ExclusiveScope, error) { return h.last(), nil }
		_, err := h.update(t.Context(), nil, read, func(_ *ExclusiveScope, lostRaces int) (bool, error) { return lostRaces < 6, nil })
		if err != nil || !slices.Equal(steps, []int{2, 3, 4, 5, 5}) {
			t.Errorf("backed off by the steps %v, %v", steps, err)
		}
	})
}
