package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A configuredStore answers Settings with those of its bucket.
type configuredStore struct {
	stubStore
	bucket Settings
}

func (s *configuredStore) Settings(context.Context) (Settings, error) { return s.bucket, s.next() }

// heldBy is an observation of an object that this number of w's counter wrote an hour ago.
func (w *sharedWrite) heldBy(number int64) observation {
	r, now := w.res.Record, time.Unix(1e9, 0)
	r.Number = number
	return observation{exists: true, etag: "e", record: r.String(), date: now, firstSeenAt: now.Add(-time.Hour)}
}

// Which writes rely on time limits, and which carry one in case the store is proven later.
func TestSharedBounds(t *testing.T) {
	limited := &Profile{TimeLimited: true}
	for name, tt := range map[string]struct {
		profile                   *Profile
		reserved, relies, carries bool
	}{
		"proven":                 {profile: limited, relies: true},
		"no profile":             {carries: true},
		"untested":               {profile: &Profile{}, carries: true},
		"failed":                 {profile: &Profile{TimeLimitedFailed: []string{"expiry"}}},
		"proven, unique ETags":   {profile: &Profile{TimeLimited: true, UniqueETags: true}},
		"untested, unique ETags": {profile: &Profile{UniqueETags: true}},
		"proven, a claim":        {profile: limited, reserved: true},
		"no profile, a claim":    {reserved: true},
	} {
		w := sharedOn(&stubStore{}, tt.profile)
		if w.spec.reserved = tt.reserved; (w.bounds() != nil) != tt.relies || (w.unprovenBounds() != nil) != tt.carries {
			t.Errorf("%s: %v, %v", name, w.bounds(), w.unprovenBounds())
		}
	}
}

// A write requests the default encryption if it relies on that, and never replaces the caller's choice.
func TestETagKindByDefaultEncryption(t *testing.T) {
	for _, tt := range []struct {
		unique      bool
		asked, want string
	}{{false, "", "aws:kms default"}, {false, "aws:kms:dsse", "aws:kms:dsse "}, {true, "", " "}} {
		w := sharedOn(&configuredStore{bucket: Settings{UniqueETags: tt.unique, DefaultSSE: "aws:kms", DefaultKMSKeyID: "default"}}, nil)
		w.opts.SSE = tt.asked
		if kind, err := w.etagKind(t.Context(), etagFactors{}); kind != ETagUnique || err != nil || w.opts.SSE+" "+w.opts.SSEKMSKeyID != tt.want {
			t.Errorf("%+v: %q, %v, under %q %q", tt, kind, err, w.opts.SSE, w.opts.SSEKMSKeyID)
		}
	}
}

// What the rule is told about the ETag, and whether that takes a request for the bucket's settings.
func TestSharedProposal(t *testing.T) {
	const kms = "aws:kms"
	limited := &Profile{TimeLimited: true}
	for name, tt := range map[string]struct {
		profile          *Profile
		was, is          string // the default encryption, when it was read long ago and now
		opts             PutOptions
		newer, tombstone bool
		want             string
	}{
		"plain":                  {profile: limited, want: "repeatable, 2 forms, 0 requests "},
		"stale":                  {profile: limited, newer: true, want: "unique, 0 forms, 0 requests stale"},
		"a tombstone":            {profile: limited, tombstone: true, want: "unique, 0 forms, 0 requests "},
		"KMS":                    {profile: limited, opts: PutOptions{SSE: kms}, want: "unique, 0 forms, 0 requests "},
		"KMS is still on":        {was: kms, is: kms, opts: PutOptions{AcceptRepeatableETag: true}, want: "unique, 0 forms, 1 requests "},
		"KMS was turned off":     {profile: limited, was: kms, want: "repeatable, 2 forms, 1 requests "},
		"not the default of KMS": {profile: limited, was: kms, is: kms, opts: PutOptions{SSE: "AES256"}, want: "repeatable, 2 forms, 0 requests "},
		"KMS repeats ETags": {profile: &Profile{TimeLimited: true, ETagKinds: map[string]ETagKind{kms: ETagRepeatable}}, opts: PutOptions{SSE: kms},
			want: "repeatable, 0 forms, 1 requests " + string(ErrRepeatableETag)},
	} {
		s := &configuredStore{bucket: Settings{DefaultSSE: tt.is}}
		w := sharedOn(s, tt.profile)
		w.g.settings.known.Store(&Settings{DefaultSSE: tt.was})
		w.opts, w.spec.uniqueBytes = tt.opts, tt.tombstone
		o, v, err := w.propose(t.Context(), w.heldBy(map[bool]int64{false: 4, true: 6}[tt.newer]))
		kind := map[bool]string{false: "unique", true: "repeatable"}[o.repeatableETag]
		if got := fmt.Sprintf("%s, %d forms, %d requests %s", kind, len(o.candidateETags), s.asked, string(v.reason)); got != tt.want || err != nil {
			t.Errorf("%s: %s, %v; want %s", name, got, err, tt.want)
		}
	}
}

// A large body is cut into random parts unless the caller accepts an ETag that can come back.
func TestSharedAcceptanceSparesTheParts(t *testing.T) {
	for _, accepts := range []bool{false, true} {
		w := sharedOn(&configuredStore{}, nil)
		w.body, w.opts.AcceptRepeatableETag = ReaderAt(strings.NewReader(""), rules.MinRandomPartsSize), accepts
		v, err := w.decide(t.Context(), w.heldBy(4))
		inParts, partsErr := new(bodySender).inParts(t.Context(), w.write, v)
		if err = errors.Join(err, partsErr); inParts == accepts || err != nil {
			t.Errorf("accepts %t: in parts %t, %v", accepts, inParts, err)
		}
	}
}

// A large write starts from a remembered ETag, unless its upload needs a date for the ledger.
func TestSharedLargeWriteAssumes(t *testing.T) {
	for _, limited := range []bool{false, true} {
		w := sharedOn(&configuredStore{stubStore: stubStore{head: func(string) (Object, error) { return Object{}, ErrNotFound }}}, &Profile{TimeLimited: limited})
		w.body = ReaderAt(strings.NewReader(""), rules.MinRandomPartsSize)
		last := Remembered{Record: w.res.Record, ETag: "e"}
		last.Record.Number--
		w.remember(t.Context(), last)
		if _, err := w.assume(t.Context()); (w.requests > 0) != limited || err != nil {
			t.Errorf("limited %t: %d requests, %v", limited, w.requests, err)
		}
	}
}

// A wait counts from the first dated observation since the object was last seen to be absent.
func TestSharedFirstObservation(t *testing.T) {
	var obj Object
	var answer error
	w := sharedOn(&stubStore{head: func(string) (Object, error) { return obj, answer }}, nil)
	at := func(second int64) time.Time { return time.Unix(1e9+second, 0) }
	for i, step := range []struct {
		date, want time.Time
		err        error
	}{{}, {at(1), at(1), nil}, {err: ErrDenied}, {at(3), at(1), nil}, {err: ErrNotFound}, {at(5), at(5), nil}} {
		obj, answer = Object{ETag: "e", Date: step.date}, step.err
		if seen, _ := w.observe(t.Context()); !seen.firstSeenAt.Equal(step.want) {
			t.Errorf("step %d: first seen at %s, want %s", i, seen.firstSeenAt, step.want)
		}
	}
}

// A Guard keeps its first observation of a fenced upload, so that a later write's wait does not begin anew.
func TestSharedKeepsTheLedgerOfAnUpload(t *testing.T) {
	for _, tt := range []struct {
		etag                  string
		limited, fenced, kept bool
	}{{"e-2", true, true, true}, {"e", true, true, false}, {"e-2", false, true, false}, {"e-2", true, false, false}} {
		w := sharedOn(&stubStore{}, &Profile{TimeLimited: tt.limited})
		seen := w.heldBy(4)
		if !tt.fenced {
			seen.record = ""
		}
		seen.etag, seen.object = tt.etag, Object{ETag: tt.etag, Date: seen.date}
		w.addLedger(&seen, Remembered{})
		if got := w.g.ledgers.ledger("k", w.firstSeen); (got != nil) != tt.kept || tt.kept && !got.base.Equal(seen.date) {
			t.Errorf("%+v: %+v", tt, got)
		}
	}
}

// An observed ETag is unique on a store where all are. A write that is remembered without one vouches for none.
func TestSharedObservedETag(t *testing.T) {
	for _, unique := range []bool{false, true} {
		w := sharedOn(&stubStore{}, &Profile{UniqueETags: unique})
		obj := Object{ETag: `""`, Headers: Headers{Metadata: map[string]string{RecordKey: w.res.Record.String()}}}
		if w.uniqueETag(obj, Remembered{Record: w.res.Record}) != unique {
			t.Errorf("want %t", unique)
		}
	}
}

// The store may be proven while a request is on its way. If that had no time limit, it may land at any time.
func TestSharedLostRequestWithoutADate(t *testing.T) {
	w := sharedOn(&stubStore{}, &Profile{TimeLimited: true})
	if w.failed(t.Context(), observation{exists: true, etag: "e"}, errDown); !w.unansweredDeadAt.IsZero() {
		t.Errorf("it is settled from %s", w.unansweredDeadAt)
	}
}

// No scope fence covers the guard's own objects, so no claim changes the cure for a replay there.
func TestSharedReplayOfAnOwnObject(t *testing.T) {
	w := sharedOn(&stubStore{}, nil)
	w.spec.reserved = true
	v, claim := verdict{reason: ErrReplayed, held: &w.res.Record}, w.res.Record
	want := w.replayed(v).Cures
	claim.Number++
	w.g.scopeFences.note("s", time.Now().Add(time.Second), &claim)
	if got := w.replayed(v).Cures; !reflect.DeepEqual(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// A recovery is not taken for the delete whose tombstone was lost, even with the same write id.
func TestSharedRecoveryOverItsOwnTombstone(t *testing.T) {
	w := sharedOn(&stubStore{}, nil)
	seen, lost := w.heldBy(4), w.res.Record
	lost.State, seen.lostRecord = Deleted, &lost
	if v := decideShared(proposal{record: w.res.Record, intent: intentAdopt, recover: true}, seen); v.reason != ErrReplayed {
		t.Errorf("%+v", v)
	}
}

// An accepted write warns of a Date that jumped back. It does not warn twice of one ETag.
func TestSharedWarnings(t *testing.T) {
	date, replaced := time.Unix(1e9, 0), verdict{action: replace}
	w, log := writeOfX(writeSpec{}, PutOptions{})
	w.g.profile.known.Store(&Profile{TimeLimited: true})
	if w.done(t.Context(), replaced, observation{date: date}, PutResult{ETag: "e", Date: date.Add(-time.Minute)}); !strings.Contains(log.String(), "jumped back") {
		t.Errorf("logged %q", log)
	}
	w, log = writeOfX(writeSpec{}, PutOptions{SSE: "aws:kms", AcceptRepeatableETag: true})
	if w.done(t.Context(), replaced, observation{}, PutResult{ETag: "9dd4e461268c8034f5c8564e155c67a6"}); strings.Count(log.String(), "\n") != 1 {
		t.Errorf("logged %q", log)
	}
}
