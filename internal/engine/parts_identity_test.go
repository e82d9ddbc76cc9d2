package engine_test

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// assembledUpload returns a staged upload of "x" under token 2, whose parts are assembled but not copied.
func (e *exclusiveFixture) assembledUpload(o engine.PutOptions) programUpload {
	e.Helper()
	o.WriteID = testWriteID
	u := e.programUploadAs(e.guard(&engine.Options{MaxAttempts: 1}), e.token(2), &o)
	u.interrupt()
	return u
}

// Identical content does not make an object the copy of the staged parts. Its record must be the upload's too.
func TestIdenticalContentOfAnotherWriteIsNoCopy(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*engine.Record)
		aborted bool
		want    error
	}{
		"another id":        {change: func(r *engine.Record) { r.WriteID[0]++ }},
		"a lower number":    {change: func(r *engine.Record) { r.Number-- }},
		"another counter":   {change: func(r *engine.Record) { r.Issuer[7]++ }, want: engine.ErrIssuerMismatch},
		"a lower sequence":  {change: func(r *engine.Record) { r.Sequence-- }},
		"that, and aborted": {change: func(r *engine.Record) { r.Sequence-- }, aborted: true, want: engine.ErrNoUpload},
	} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				u := e.assembledUpload(engine.PutOptions{Sequence: 2})
				r, err := engine.ParseRecord(u.Record)
				e.is(err, nil)
				c.change(&r)
				e.store.Overwrite("out/k", "x", map[string]string{engine.RecordKey: r.String()})
				if c.aborted {
					e.is(u.Abort(e.Context()), nil)
				}
				if res := u.completes(&engine.PutOptions{Sequence: 3}, c.want); c.want == nil {
					e.deeplyEqual(res.Outcome, engine.Replaced)
				}
			})
		})
	}
}

// Assembled parts are copied only once they are known to be the given ones, even if the object's record is damaged.
func TestAssembledPartsAreCheckedBeforeTheCopy(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.assembledUpload(engine.PutOptions{})
		u.sent = []engine.Part{{Number: 1, ETag: strings.Repeat("0", 32)}}
		e.answersOnce("head", u.StoreUpload().Key, engine.ErrDenied)
		u.completes(nil, engine.ErrDenied)
		e.store.Overwrite("out/k", "y", map[string]string{engine.RecordKey: "damaged"})
		u.completes(nil, engine.ErrNoUpload)
	})
}

func TestStagedPartsThatTheStoreDoesNotAssemble(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.CompletesAfterChange = true
		u := e.programUpload(e.guard(nil), &engine.PutOptions{Stage: true, KnownMD5: encodedMD5("x")})
		e.deeplyEqual([]any{u.Staged(), u.KnownMD5}, []any{true, encodedMD5("x")})
		e.answersOnce("complete", u.StoreUpload().Key, engine.ErrDenied)
		u.completes(nil, engine.ErrDenied)
	})
}

// The ETag of a direct upload proves a repeat, whatever sizes the program reports.
func TestDirectPartsWithTheObjectsETagAreARepeat(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.CompletesAfterChange = true
		u := e.programUpload(e.guard(nil), nil)
		u.completes(nil, nil)
		u.sent[0].Size++
		e.deeplyEqual(u.completes(nil, nil).Outcome, engine.AlreadyApplied)
	})
}

// An object that differs from the staged parts is not reported as their copy when those can no longer be observed.
func TestDifferentObjectIsNoCopyOfUnreadableParts(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.assembledUpload(*kms)
		e.store.Overwrite("out/k", "y", map[string]string{engine.RecordKey: u.Record})
		e.answersOnce("head", u.StoreUpload().Key, engine.ErrRejected)
		u.completes(nil, engine.ErrRejected)
		e.store.Before = func(op, _ string) error {
			if op == "complete" {
				e.store.Before = func(_, key string) error { return map[string]error{u.StoreUpload().Key: engine.ErrDenied}[key] }
			}
			return nil
		}
		u.completes(nil, engine.ErrDenied)
	})
}

// A concurrent call replaces an earlier write that has the upload's id and content.
func TestConcurrentCopyIsToldFromAnEarlierWrite(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		_, err := g.Put(e.Context(), e.token(1), "out/k", engine.Bytes([]byte("x")), &engine.PutOptions{WriteID: testWriteID})
		e.is(err, nil)
		u := e.programUpload(g, &engine.PutOptions{Sequence: 2, WriteID: testWriteID})
		e.store.After = func(op, _ string) error {
			if op == "complete" {
				e.store.After = nil
				u.completes(nil, nil)
			}
			return nil
		}
		e.deeplyEqual(u.completes(&engine.PutOptions{Sequence: 3}, nil).Record.Sequence, int64(2))
	})
}

// Parts that could not be compared with the object are not reported as a repeat.
func TestPartsAreNoRepeatIfTheirComparisonFails(t *testing.T) {
	for name, stage := range map[string]bool{"direct": false, "staged": true} {
		t.Run(name, func(t *testing.T) {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				e.store.Bucket.CompletesAfterChange = true
				u := e.programUpload(e.guard(nil), &engine.PutOptions{Stage: stage})
				u.completes(nil, nil)
				var err error
				u.Parts, err = engine.New(settingsOutage{e.store}, nil).OpenParts("out/k", u.ID())
				e.is(err, nil)
				u.sent[0].ETag = "opaque"
				u.completes(nil, engine.ErrNoBucket)
			})
		})
	}
}

func TestAssembledPartsAreNoRepeatIfAChecksumGetsNoResponse(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.assembledUpload(engine.PutOptions{})
		e.store.Overwrite("out/k", "x", map[string]string{engine.RecordKey: u.Record})
		e.answersOnce("head", "out/k", nil, errNoAnswer)
		u.completes(nil, errNoAnswer)
	})
}

func TestStagedPartsGetTheirKnownMD5(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		o := engine.PutOptions{SSE: "aws:kms", KnownMD5: encodedMD5(largeA)}
		e.uploadOf(e.guard(nil), o, largeA).completes(nil, nil)
		e.deeplyEqual(e.store.Newest("out/k").Metadata[engine.MD5Key], o.KnownMD5)
	})
}
