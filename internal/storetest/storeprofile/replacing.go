package storeprofile

import (
	"context"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/advice"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// A sharedBucket is what the writers of a shared scope know about their bucket besides the result
// of the store test.
type sharedBucket struct {
	// encryption is the bucket's default server-side encryption.
	encryption string
	// documented is the built-in profile of a bucket on AWS, where writers read no saved profile.
	documented *engine.Profile
}

// ForSharedScope returns r with a text that says which limits a shared scope has in this bucket. Like the
// writers, it uses the bucket's current settings, which may have changed since the store test.
func (s Store) ForSharedScope(ctx context.Context, r Result) Result {
	settings, _ := s.Store.Settings(ctx) // a writer that can't read them also assumes no SSE-KMS
	r.shared = &sharedBucket{encryption: settings.DefaultSSE}
	if p, err := s3store.AWSProfile(s.Bucket)(ctx); err == nil && p.Endpoint == s.Endpoint {
		r.shared.documented = &p
	}
	return r
}

const (
	sharedLimits = "in a shared scope, the write of a small object waits for up to about 7.5 minutes, or fails in a worker, " +
		"if it is the third write of identical content to its key and the first was replaced in the last 7.5 minutes, " +
		"or if the key was replaced some 200 times in that time"
	sharedCures = "to avoid that, put the job's stamp into a worker's output (never an image or a CSV file), " +
		"or give uploads an exclusive scope with init --exclusive"
	sharedKMS = "or make KMS the bucket's default encryption; " + advice.KMSReaders
)

// replacing describes how small objects are replaced in a bucket that passes, in one line or several.
func (r *Result) replacing() string {
	known := *r
	kmsByDefault := r.ETagKinds["none"] == engine.ETagUnique
	if b := r.shared; b != nil {
		if b.documented != nil {
			known.take(*b.documented)
		}
		kmsByDefault = rules.IsAnyKMS(b.encryption) && known.ETagKinds["aws:kms"] != engine.ETagRepeatable
	}
	earlier := ""
	if t := known.TimeLimitedProven; !t.IsZero() {
		earlier = " (tested " + t.Format(time.RFC3339) + ")"
	}
	switch {
	case known.UniqueETags:
		return "small objects can be replaced safely, because every write gets an ETag of its own"
	case kmsByDefault:
		return "small objects can be replaced safely and without waits, because they are encrypted with KMS by default"
	case !known.TimeLimited:
		return known.notReplacing(earlier)
	case r.shared == nil:
		return "small objects can be replaced safely, because the store rejects expired requests" + earlier
	case known.ETagKinds["aws:kms"] == engine.ETagRepeatable:
		return "on this store, identical content gets the same ETag even under KMS: " + sharedLimits + "\n" + sharedCures
	}
	return "this bucket does not encrypt with KMS by default: " + sharedLimits + "\n" + sharedCures + "\n" + sharedKMS
}

// notReplacing is [Result.replacing] for a store without time limits. earlier says when those were tested.
func (r *Result) notReplacing(earlier string) string {
	why := ", because identical content gets the same ETag again; time limits were not tested"
	if len(r.TimeLimitedFailed) > 0 {
		why = ", because identical content gets the same ETag again; the store fails " + strings.Join(r.TimeLimitedFailed, ", ") + earlier
	}
	if r.ETagKinds["aws:kms"] != engine.ETagUnique {
		return "small objects cannot be replaced" + why
	}
	return "small objects cannot be replaced without --sse aws:kms" + why + "\nif you use KMS, " + advice.KMSReaders
}
