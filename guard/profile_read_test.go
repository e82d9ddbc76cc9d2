package guard_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// profileWith returns the text of a passing profile of the bucket mem at the endpoint here, with more fields.
func profileWith(more string) string {
	return fmt.Sprintf(`{"s3fence_profile":1,"endpoint":"here","bucket":"mem","verdict":"pass","probe":1,"write_id":"%s"%s}`, guard.WriteID{1}, more)
}

// Findings survive the text, and so does exactly one earlier profile.
func TestProfileFindingsInItsText(t *testing.T) {
	inEstate(t, func(e *estate) {
		plain := guard.Profile{Endpoint: "here", Bucket: "mem", Pass: true, Probe: 1, WriteID: guard.WriteID{1}}
		want := plain
		want.UniqueETags, want.CompletesAfterChange, want.Previous = true, true, &plain
		got, err := guard.ParseProfile([]byte(profileWith(`,"unique_etags":true,"completes_after_change":true,"previous":` + profileWith(`,"previous":`+profileWith("")))))
		e.is(err, nil)
		e.deeplyEqual(got, want)

		got.Previous.Previous = &plain
		text, err := got.MarshalText()
		e.is(err, nil)
		e.deeplyEqual(strings.Count(string(text), "previous"), 1)
		got, err = guard.ParseProfile(text)
		e.is(err, nil)
		e.deeplyEqual(got, want)

		got.Previous.Proven = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC) // JSON has no such year
		if _, err := got.MarshalText(); err == nil {
			e.Error("the earlier profile was dropped")
		}
	})
}

// What fails is not overlooked, even in a profile that was edited.
func TestProfileEditedByHand(t *testing.T) {
	if p, err := guard.ParseProfile([]byte(profileWith(`,"limited_writes":true,"limited_writes_failed":["limit-delete"]`))); err != nil || p.LimitedWrites {
		t.Errorf("%+v, %v", p, err)
	}
	if p, err := guard.ParseProfile([]byte(profileWith(`,"limits":"multipart-if-match"`))); !errors.As(err, new(*json.UnmarshalTypeError)) {
		t.Errorf("%+v, %v", p, err)
	}
}

// Vouching overrides every refusal and keeps the findings, but does not hide an outage.
func TestVouchedProfileKeepsFindings(t *testing.T) {
	inEstate(t, func(e *estate) {
		for answer, want := range map[error]error{nil: nil, &guard.Refusal{Reason: guard.ErrStoreUnsafe}: nil, guard.ErrDenied: nil, errNoAnswer: errNoAnswer} {
			p, err := guard.VouchedProfile(func(context.Context) (guard.Profile, error) { return guard.Profile{TimeLimited: true}, answer })(e.Context())
			e.is(err, want)
			e.deeplyEqual(p, guard.Profile{TimeLimited: true, Pass: want == nil, LimitedWrites: want == nil})
		}
	})
}

// An object that is no profile, or has over 64 KiB, proves nothing. If it has no fence record, it must be undone first.
func TestProfileThatIsDamaged(t *testing.T) {
	const key = ".s3fence/profile.json"
	inEstate(t, func(e *estate) {
		read := guard.StoredProfile(e.store, "", "here", "mem")
		e.overwrite(key, fmt.Sprintf("%65536s", profileWith("")), nil)
		_, err := read(e.Context())
		e.is(err, nil)

		cures := []guard.Cure{{Kind: guard.CureUndo, URL: "s3://mem/" + key}, {Kind: guard.CureProve, URL: "s3://mem"}, {Kind: guard.CureVouch, URL: "s3://mem"}}
		e.overwrite(key, fmt.Sprintf("%65537s", profileWith("")), nil)
		_, err = read(e.Context())
		e.refusedWhole(err, guard.Refusal{Reason: guard.ErrStoreUnsafe, URL: "s3://mem", Detail: "overwritten without s3fence", Cures: cures})

		e.overwrite(key, "{", map[string]string{guard.RecordKey: claimRecord(profileToken(e.T, 1)).String()})
		_, err = read(e.Context())
		e.refusedWhole(err, guard.Refusal{Reason: guard.ErrStoreUnsafe, URL: "s3://mem", Detail: "not a store profile", Cures: cures[1:]})
	})
}

// A brokenOffBodies is a store whose answers to GET break off.
type brokenOffBodies struct{ guard.Store }

func (brokenOffBodies) Get(context.Context, string, guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	return guard.Object{}, io.NopCloser(iotest.ErrReader(errNoAnswer)), nil
}

// A reading that does not come to its end is no verdict on the store.
func TestProfileReadingBreaksOff(t *testing.T) {
	inEstate(t, func(e *estate) {
		_, err := guard.StoredProfile(brokenOffBodies{e.store}, "root", "here", "mem")(e.Context())
		e.is(err, errNoAnswer)
		ctx, cancel := context.WithTimeout(e.Context(), time.Millisecond)
		defer cancel()
		_, err = guard.StoredProfile(e.store, "root", "here", "mem")(ctx)
		e.is(err, context.DeadlineExceeded)
	})
}

// Under a root, the advice to prove the store names that root. Other advice stays as it is.
func TestProfileCuresUnderARoot(t *testing.T) {
	const key = "team/.s3fence/profile.json"
	inEstate(t, func(e *estate) {
		read := guard.StoredProfile(e.store, "team", "here", "mem")
		e.overwrite(key, "{", nil)
		_, err := read(e.Context())
		e.deeplyEqual(wantRefusal(e.T, err, guard.ErrStoreUnsafe).Cures, []guard.Cure{
			{Kind: guard.CureUndo, URL: "s3://mem/" + key},
			{Kind: guard.CureProve, URL: "s3://mem", Root: "s3://mem/team"},
			{Kind: guard.CureVouch, URL: "s3://mem"},
		})

		e.store.Before = always("get", &guard.Refusal{Reason: guard.ErrStoreUnsafe, Cures: []guard.Cure{{Kind: guard.CureVouch}}})
		_, err = read(e.Context())
		e.deeplyEqual(wantRefusal(e.T, err, guard.ErrStoreUnsafe).Cures, []guard.Cure{{Kind: guard.CureVouch}})
	})
}

// A profile is never taken for the orphan of another scope, whatever the kind of the token.
func TestProfileIsNotReplacedByAnExclusiveScope(t *testing.T) {
	inEstate(t, func(e *estate) {
		saved, err := e.guard(nil).SaveProfile(e.Context(), profileToken(e.T, 1), "", testProfile())
		e.is(err, nil)
		e.store.Before = func(op, key string) error {
			if key != saved.Key {
				e.Errorf("%s %s", op, key)
			}
			return nil
		}
		_, err = e.guard(nil).SaveProfile(e.Context(), e.token(2), "", testProfile())
		e.is(err, guard.ErrScopeMismatch)
	})
}
