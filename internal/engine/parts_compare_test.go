package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// uploadOf begins an upload with the write id testWriteID, and sends these parts.
func (e *exclusiveFixture) uploadOf(g *engine.Guard, o engine.PutOptions, parts ...string) programUpload {
	e.Helper()
	o.WriteID = testWriteID
	u := e.programUpload(g, &o)
	u.sent = nil
	for i, text := range parts {
		u.sent = append(u.sent, u.send(i+1, text))
	}
	return u
}

// Parts are not reported as applied if they provably differ from the object that has their write id.
func TestPartsOfAnotherUploadWithTheSameID(t *testing.T) {
	for name, c := range map[string]struct {
		second    []string
		sse       string
		checksums func(*engine.Checksum) error
		// provenByParts is set if no staged object is needed for the proof.
		provenByParts bool
	}{
		"another size":     {[]string{"on", "ce"}, "aws:kms", dropChecksum, true},
		"another MD5":      {[]string{"two"}, "", dropChecksum, true},
		"another checksum": {[]string{"tw", "o"}, "aws:kms", keepChecksum, false},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStagingStore(t, func(e *exclusiveFixture) {
				e.store.SmallParts = true
				g, o := engine.New(withChecksums(e.store, c.checksums), nil), engine.PutOptions{SSE: c.sse}
				first, second, aborted := e.uploadOf(g, o, "one"), e.uploadOf(g, o, c.second...), e.uploadOf(g, o, c.second...)
				first.completes(nil, nil)
				if c.provenByParts {
					e.is(aborted.Abort(e.Context()), nil)
					aborted.completes(nil, engine.ErrNoUpload)
				}
				second.completes(nil, engine.ErrReplayed)
				second.completes(nil, engine.ErrReplayed) // now that its parts are assembled
				e.holds("out/k", "one")
				e.deeplyEqual(second.completes(&engine.PutOptions{Sequence: 2}, nil).Outcome, engine.Replaced)
			})
		})
	}
}

func TestLargePartsOfAnotherUploadWithTheSameID(t *testing.T) {
	for _, c := range []struct {
		second    string
		knownMD5  bool
		checksums func(*engine.Checksum) error
		want      error
	}{
		{largeA + "a", false, dropChecksum, engine.ErrReplayed},
		{largeB, false, keepChecksum, engine.ErrReplayed},
		{largeB, true, dropChecksum, engine.ErrReplayed},
		{largeA, true, dropChecksum, nil},
		{largeA, false, keepChecksum, nil},
	} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			g := engine.New(withChecksums(e.store, c.checksums), nil)
			uploadOf := func(text string, cut int) programUpload {
				var o engine.PutOptions
				if c.knownMD5 {
					o.KnownMD5 = encodedMD5(text)
				}
				return e.uploadOf(g, o, text[:cut], text[cut:])
			}
			first, second := uploadOf(largeA, engine.MinPart), uploadOf(c.second, engine.MinPart+1)
			first.completes(nil, nil)
			e.store.Before = always("get", engine.ErrRejected)
			second.completes(nil, c.want)
			second.completes(nil, c.want)
			first.completes(nil, nil)
		})
	}
}

// Identical content is a repeat, however it is cut and encrypted, and whatever is known of its parts.
func TestPartsRepeatedFromANewUpload(t *testing.T) {
	type bucket struct {
		unique bool
		sse    string
	}
	metadata := engine.Headers{Metadata: map[string]string{engine.MD5Key: encodedMD5("one")}}
	for name, c := range map[string]struct {
		bucket        bucket
		first, second engine.PutOptions
	}{
		"plain":              {},
		"unique ETags":       {bucket{unique: true}, engine.PutOptions{Headers: metadata}, engine.PutOptions{}},
		"KMS by default":     {bucket{sse: "aws:kms"}, engine.PutOptions{SSE: "AES256"}, engine.PutOptions{}},
		"KMS at first":       {first: engine.PutOptions{SSE: "aws:kms", Headers: metadata}},
		"KMS later":          {second: engine.PutOptions{SSE: "aws:kms"}},
		"an outdated MD5":    {first: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{engine.MD5Key: encodedMD5("old")}}}},
		"an MD5 under KMS":   {first: engine.PutOptions{SSE: "aws:kms", Headers: metadata}, second: engine.PutOptions{SSE: "aws:kms"}},
		"a known MD5, later": {second: engine.PutOptions{KnownMD5: encodedMD5("one")}},
	} {
		t.Run(name, func(t *testing.T) {
			onEachStagingStore(t, func(e *exclusiveFixture) {
				e.store.SmallParts = true
				e.store.Bucket.DefaultSSE, e.store.UniqueETags = c.bucket.sse, c.bucket.unique
				g := engine.New(withChecksums(e.store, dropChecksum), nil)
				first, unsized := e.uploadOf(g, c.first, "one"), e.uploadOf(g, c.second, "o", "ne")
				unsized.sent[0].Size = 0 // as from a copy of a whole object
				repeats := []programUpload{e.uploadOf(g, c.second, "one"), e.uploadOf(g, c.second, "on", "e"), unsized, first}
				first.completes(nil, nil)
				for _, u := range append(repeats, repeats...) {
					e.deeplyEqual(u.completes(nil, nil).Outcome, engine.AlreadyApplied)
				}
			})
		})
	}
}

// A unique ETag does not show that a direct upload has other parts, but the size does.
func TestDirectPartsOfAnotherSize(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.CompletesAfterChange = true
		g := e.guard(nil)
		first, same, longer := e.uploadOf(g, *kms, "one"), e.uploadOf(g, *kms, "one"), e.uploadOf(g, *kms, "three")
		first.completes(nil, nil)
		same.completes(nil, nil)
		longer.completes(nil, engine.ErrNoUpload)
	})
}

// As on S3, a completion that the store rejects can be repeated, or its upload aborted.
func TestStagedPartsSurviveARejectedCopy(t *testing.T) {
	for op, text := range map[string]string{"put": "x", "copy-part": largeA} {
		for _, rejection := range []error{engine.ErrDenied, engine.ErrRejected, engine.ErrUnreachable} {
			withExclusiveFixture(t, func(e *exclusiveFixture) {
				g := e.guard(nil)
				aborted, repeated := e.uploadOf(g, *kms, text), e.uploadOf(g, *kms, text)
				for _, u := range []programUpload{aborted, repeated} {
					e.answersOnce(op, "out/k", rejection)
					u.completes(nil, rejection)
				}
				e.is(aborted.Abort(e.Context()), nil)
				e.deeplyEqual(repeated.completes(nil, nil).Outcome, engine.Created)
				e.holds(aborted.StoreUpload().Key, "absent")
				e.holds(repeated.StoreUpload().Key, "absent")
			})
		}
	}
}
