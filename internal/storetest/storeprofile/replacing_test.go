package storeprofile

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// An encrypting store has only its default encryption.
type encrypting struct {
	mems3.Stub
	sse string
}

func (s encrypting) Settings(context.Context) (engine.Settings, error) {
	return engine.Settings{DefaultSSE: s.sse}, nil
}

// The text for a shared scope says what its writers will meet, even if the bucket's encryption has
// changed since the store test. It advises KMS only where that can help, and then says who can't read.
func TestCaseOfASharedScope(t *testing.T) {
	const same, own = engine.ETagRepeatable, engine.ETagUnique
	for _, c := range []struct {
		name, endpoint, sse string
		plain, kms          engine.ETagKind // as proven, without encryption and with KMS
		timeLimited         bool
		says                string
		advisesKMS          bool
	}{
		{"a default bucket", "minio", "AES256", same, own, true, "and the first was replaced in the last 7.5 minutes", true},
		{"KMS by default", "minio", "aws:kms", own, own, false, "without waits", false},
		{"KMS since the proof", "minio", "aws:kms", same, own, true, "without waits", false},
		{"KMS until after the proof", "minio", "", own, own, true, "third write of identical content", true},
		{"KMS that keeps the MD5", "ceph", "aws:kms", same, same, true, "even under KMS", false},
		{"a quick proof", "minio", "", same, own, false, "cannot be replaced without --sse", true},
		{"a quick proof on AWS", "aws", "AES256", same, own, false, "third write of identical content", true},
	} {
		r := Result{Verdict: "pass", ETagKinds: map[string]engine.ETagKind{"none": c.plain, "aws:kms": c.kms}, TimeLimits: TimeLimits{TimeLimited: c.timeLimited}}
		r = Store{Bucket: "bucket", Endpoint: c.endpoint, Store: encrypting{sse: c.sse}}.ForSharedScope(t.Context(), r)
		if text := r.Text(); !strings.Contains(text, c.says) || strings.Contains(text, advice.KMSReaders) != c.advisesKMS {
			t.Errorf("%s:\n%s", c.name, text)
		}
	}
}

// doctor knows from the store test that KMS is the default.
func TestKMSByDefaultNeedsNoFlag(t *testing.T) {
	r := Result{Verdict: "pass", ETagKinds: map[string]engine.ETagKind{"none": engine.ETagUnique, "aws:kms": engine.ETagUnique}}
	if text := r.Report(nil, false); !strings.Contains(text, "small objects can be replaced safely and without waits") {
		t.Error(text)
	}
}
