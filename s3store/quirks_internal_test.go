package s3store

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A request is sent again only after the refusal that shows a quirk, and only once for that quirk.
func TestOnlyAQuirkRepeatsARequest(t *testing.T) {
	const md5, crc, source = "Content-MD5 is required", "x-amz-checksum-crc32c", "x-amz-copy-source-if-match"
	for _, c := range []struct {
		o       op
		status  int
		message string
		want    quirk
	}{
		{opPart, 400, md5, needsMD5},
		{opPart, 500, md5, 0},
		{opPart, 400, "Content-MD5 is wrong", 0},
		{opPart, 400, "a length is required", 0},
		{opPut, 501, crc, putsNeedCRC64},
		{opCreate, 501, crc, uploadsNeedCRC64},
		{opCopy, 501, source, noSourceCondition},
		{opPut, 500, crc, 0},
		{opCreate, 500, crc, 0},
		{opCopy, 500, source, 0},
		{opPut, 501, "If-Match", 0},
		{opCreate, 501, "If-Match", 0},
		{opCopy, 501, "If-Match", 0},
		{opComplete, 501, crc + " " + source, 0},
	} {
		b, sent := newBucket("b", nil), 0
		_, err := retryOnQuirk(b, func() (int, error) {
			sent++
			return 0, b.fail(c.o, "k", errCause, false, answer{status: c.status, message: c.message}, "")
		})
		if got := quirk(b.quirks.Load()); got != c.want || sent != map[bool]int{false: 1, true: 2}[c.want != 0] || !errors.Is(err, errCause) {
			t.Errorf("%s, %d %s: quirk %d after %d requests: %v", c.o.verb, c.status, c.message, got, sent, err)
		}
	}
}

// CRC64NVME replaces a checksum, but is not added to a request without one.
func TestChecksumUnderAQuirk(t *testing.T) {
	b := newBucket("b", nil)
	b.learn(putsNeedCRC64)
	got := [...]string{b.algorithm("CRC32C", putsNeedCRC64), b.algorithm("", putsNeedCRC64), b.algorithm("CRC32C", uploadsNeedCRC64)}
	if got != [...]string{"CRC64NVME", "", "CRC32C"} {
		t.Errorf("%q", got)
	}
}

// A sourceStore has the version "v" with the ETag "e", unless it answers with err.
type sourceStore struct {
	mems3.Stub
	err error
}

func (s sourceStore) Head(_ context.Context, _ string, o engine.HeadOptions) (engine.Object, error) {
	if o.VersionID != "v" {
		return engine.Object{}, engine.ErrNotFound
	}
	return engine.Object{ETag: "e"}, s.err
}

// Where the store does not check a copy's source, the part counts only if the source is seen unchanged afterwards.
func TestCopyIsCheckedAfterwards(t *testing.T) {
	for _, c := range []struct {
		q               quirk
		condition       string
		part, head, err error
	}{
		{q: needsMD5, condition: "e", head: errCause},
		{q: noSourceCondition},
		{q: noSourceCondition, part: errCause, err: errCause},
		{q: noSourceCondition, head: errCause, err: errCause},
	} {
		b, want := newBucket("b", nil), engine.Part{Number: 1, ETag: "p"}
		b.learn(c.q)
		got, err := b.sendPartCopy(t.Context(), sourceStore{err: c.head}, engine.CopySource{Key: "k", VersionID: "v", ETag: "e"}, func(ifMatch string) (engine.Part, string, error) {
			if ifMatch != c.condition {
				t.Errorf("%+v: sent with the condition %q", c, ifMatch)
			}
			return want, "", c.part
		})
		if !errors.Is(err, c.err) || err == nil && got != want {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
