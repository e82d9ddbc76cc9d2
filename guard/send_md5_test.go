package guard_test

import (
	"crypto/md5"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func encodedMD5(text string) string {
	sum := md5.Sum([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// carriedOver returns headers that a program has taken from an object with other bytes.
func carriedOver() guard.Headers {
	return guard.Headers{Metadata: map[string]string{guard.MD5Key: encodedMD5("old")}}
}

func (e *exclusiveFixture) hasMD5(key, want string) {
	e.Helper()
	e.deeplyEqual(e.store.Newest(key).Metadata[guard.MD5Key], want)
}

// The ETag of a single PUT is its MD5, so the entry is corrected but never added.
func TestMD5OfASinglePut(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		_, err := e.putAs(g, 1, "out/known", guard.PutOptions{KnownMD5: encodedMD5("x")})
		e.is(err, nil)
		e.hasMD5("out/known", "")
		_, err = e.putAs(g, 1, "out/carried", guard.PutOptions{Headers: carriedOver()})
		e.is(err, nil)
		e.hasMD5("out/carried", encodedMD5("x"))
	})
}

func TestMD5OfPartsIsPassedOn(t *testing.T) {
	directAndStaged(t, func(e *exclusiveFixture, staged bool) {
		e.programUpload(e.guard(nil), &guard.PutOptions{Headers: carriedOver()}).completes(nil, nil)
		want := encodedMD5("old")
		if staged { // so small an object is copied through this process
			want = encodedMD5("x")
		}
		e.hasMD5("out/k", want)
	})
}

func TestMD5OfAStreamIsCorrected(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		body := strings.Repeat("x", 8<<20+1)
		options := &guard.PutOptions{Headers: carriedOver(), PartSize: 8 << 20}
		_, err := limitedGuard(e.store).PutStream(e.Context(), token(e.T, 1), "out/k", strings.NewReader(body), options)
		e.is(err, nil)
		e.hasMD5("out/k", encodedMD5(body))
	})
}

func TestKnownMD5OfPartsIsAdded(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.CompletesAfterChange = true
		e.programUpload(e.guard(nil), &guard.PutOptions{KnownMD5: encodedMD5("x")}).completes(nil, nil)
		e.hasMD5("out/k", encodedMD5("x"))
	})
}

// The same bytes again leave the staging key as an upload of one part, whose ETag is no MD5.
func TestKnownMD5SurvivesStaging(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := limitedGuard(e.store)
		for n := range int64(2) {
			e.programUploadAs(g, token(e.T, n+1), &guard.PutOptions{Stage: true, KnownMD5: encodedMD5("x")}).completes(nil, nil)
		}
		e.hasMD5("out/k", encodedMD5("x"))
	})
}
