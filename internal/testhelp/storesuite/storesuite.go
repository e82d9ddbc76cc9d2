// Package storesuite holds the conformance suite that every [engine.Store] must pass. Run it on a store
// of your own:
//
//	func TestConformance(t *testing.T) {
//		storesuite.Run(t, storesuite.Harness{Open: openMyStore})
//	}
//
// The protocol depends on everything that the suite checks. A store that fails any part can
// lose or mix up writes.
package storesuite

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

// A Harness opens the store under test and says what to expect of it.
type Harness struct {
	// Open returns a Store over an empty bucket, or an unused prefix of one. It is called once
	// for each sub-test. Required.
	Open func(t *testing.T) engine.Store
	// UniqueETags reports whether every write gets a unique ETag without encryption. Default false:
	// identical content gets the same ETag.
	UniqueETags bool
	// SSE is an encryption setting under which every write gets a unique ETag, such as
	// "aws:kms". Default "": there is none.
	SSE string
	// Versioned, if set, returns a Store over an empty bucket that keeps versions, and a function that
	// deletes the newest version of a key without s3fence, which leaves a delete marker.
	Versioned func(t *testing.T) (s engine.Store, remove func(t *testing.T, key string))
	// ListsMetadata reports whether List returns user metadata on request. Default false: any
	// metadata that it does return must still be correct.
	ListsMetadata bool
	// Limits reports whether the store rejects a request that arrives outside its time limit
	// ([engine.Condition.Within]). Default false: then it must return [engine.ErrUnsupported] and change
	// nothing.
	Limits bool
	// ConditionalDelete reports whether DeleteWithin honours the ETag of a delete.
	// Default false: it may ignore it.
	ConditionalDelete bool
	// PageSize, if set, is the maximum number of entries in one list response. The suite then
	// writes and lists a few more, which takes a while.
	PageSize int
	// Brief runs the same cases with fewer rounds and fewer racing uploads, which gives a store
	// fewer chances to fail. Default false.
	Brief bool
	// Known names sub-tests, as "Keys/lead" without the outer test's name,
	// that this store is known to fail, with the reason. They are skipped
	// and the reason printed.
	Known map[string]string
}

// Run runs the whole suite as sub-tests of t.
func Run(t *testing.T, h Harness) {
	h.run(t, "RoundTrip", h.roundTrip)
	h.run(t, "NoCondition", h.noCondition)
	h.run(t, "NotFound", h.notFound)
	h.run(t, "IfAbsent", h.ifAbsent)
	h.run(t, "IfMatch", h.ifMatch)
	h.run(t, "MetadataReplaced", h.metadataReplaced)
	h.run(t, "Metadata", h.metadata)
	h.run(t, "Tags", h.tags)
	h.run(t, "RacingCreators", h.racingCreators)
	h.run(t, "RacingReplacers", h.racingReplacers)
	h.run(t, "ReadAfterWrite", h.readAfterWrite)
	h.run(t, "GetRange", h.ranges)
	h.run(t, "NotTorn", h.notTorn)
	h.run(t, "Delete", h.delete)
	h.run(t, "Cancelled", h.cancelled)
	h.run(t, "Keys", h.keys)
	h.run(t, "ETags", h.etags)
	h.run(t, "SSE", h.sse)
	h.run(t, "Checksum", h.checksum)
	h.run(t, "Settings", h.settings)
	h.run(t, "URL", h.url)
	h.run(t, "VersionedDeleteMarker", h.deleteMarker)
	h.run(t, "VersionedDelete", h.versionedDelete)
	h.run(t, "VersionedDeleteVersion", h.deleteVersion)
	h.run(t, "VersionedList", h.versions)
	h.run(t, "List", h.list)
	h.run(t, "ListDelimiter", h.listDelimiter)
	h.run(t, "ListVersions", h.listVersions)
	h.run(t, "ListMetadata", h.listMetadata)
	h.run(t, "ListPages", h.listPages)
	h.run(t, "ListCancelled", h.listCancelled)
	h.run(t, "Multipart", h.multipart)
	h.run(t, "MultipartConditions", h.multipartConditions)
	h.run(t, "MultipartRace", h.multipartRace)
	h.run(t, "MultipartAgainstPut", h.multipartAgainstPut)
	h.run(t, "MultipartAbort", h.multipartAbort)
	h.run(t, "MultipartMissing", h.multipartMissing)
	h.run(t, "MultipartHeaders", h.multipartHeaders)
	h.run(t, "MultipartChecksum", h.multipartChecksum)
	h.run(t, "MultipartCancelled", h.multipartCancelled)
	h.run(t, "CopyPart", h.copyPart)
	h.run(t, "Uploads", h.uploads)
	h.run(t, "Dates", h.dates)
	h.run(t, "Limit", h.limit)
	h.run(t, "LimitDelete", h.limitDelete)
	h.run(t, "VersionedLimitDelete", h.limitDeleteMarker)
	h.run(t, "LimitExpired", h.limitExpired)
	h.run(t, "LimitNotYetValid", h.limitNotYetValid)
	h.run(t, "GuardWriteRule", h.writeRule)
	h.run(t, "GuardPausedWriter", h.pausedWriter)
	h.run(t, "GuardSameBytes", h.sameBytesAll)
	h.run(t, "GuardSameBytesInParts", h.sameBytesParts)
	h.run(t, "GuardForeign", h.foreign)
	h.run(t, "GuardDeleted", h.guardedDelete)
	h.run(t, "GuardManyWriters", h.manyWriters)
	h.run(t, "GuardCanceled", h.canceledPut)
}

func (h Harness) run(t *testing.T, name string, f func(*testing.T)) {
	t.Helper()
	t.Run(name[strings.LastIndex(name, "/")+1:], func(t *testing.T) {
		if why, ok := h.Known[name]; ok {
			t.Skipf("known: %s", why)
		}
		f(t)
	})
}

// size picks the number for a full or a brief run.
func (h Harness) size(full, brief int) int {
	if h.Brief {
		return brief
	}
	return full
}

func (h Harness) roundTrip(t *testing.T) {
	s := h.Open(t)
	big := noise.Bytes(1, 1<<20+7)
	all := engine.Headers{
		ContentType:        "text/csv; charset=utf-8",
		ContentEncoding:    "gzip", // the bytes are not gzip: nothing may decompress them
		ContentDisposition: `attachment; filename="a b.csv"`,
		ContentLanguage:    "en, de",
		CacheControl:       "max-age=60, must-revalidate",
		Expires:            "Tue, 01 Dec 2026 10:00:00 GMT",
		// 2,000 bytes of keys and values, of the 2,048 that S3 allows.
		Metadata: map[string]string{
			engine.RecordKey: strings.Repeat("r", 239),
			"a-9":            `!"#$%&'()*+,-./:;<=>?@[\]^_{|}~`,
		},
	}
	n := 0
	for k, v := range all.Metadata {
		n += len(k) + len(v)
	}
	all.Metadata["fill"] = strings.Repeat("f", 2000-n-len("fill"))
	for name, body := range map[string]string{"empty": "", "one": "x", "big": string(big)} {
		h.run(t, "RoundTrip/"+name, func(t *testing.T) {
			key := "round/" + name
			w := put(t, s, key, engine.IfAbsent(), body, all)
			stands(t, s, key, w)
			w = put(t, s, key, engine.IfMatch(w.res.ETag), body+"2", meta("n", "2"))
			stands(t, s, key, w)
			w = put(t, s, key, engine.IfMatch(w.res.ETag), body, engine.Headers{})
			stands(t, s, key, w)
			// A reader that stops early leaves nothing broken behind.
			_, r, err := s.Get(t.Context(), key, engine.ReadOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if err := r.Close(); err != nil {
				t.Errorf("close before the end: %v", err)
			}
			stands(t, s, key, w)
		})
	}
}

func (h Harness) notFound(t *testing.T) {
	s := h.Open(t)
	absent(t, s, "missing")
	for v, err := range engine.Versions(t.Context(), s, "missing") {
		t.Errorf("versions of a missing key: %v %v", v, err)
	}
	// A key is not a directory: keys below it don't make it exist.
	put(t, s, "a/b", engine.IfAbsent(), "x", meta())
	absent(t, s, "a")
	absent(t, s, "a/")
	absent(t, s, "a/b/")
	absent(t, s, "a/b/c")
}

func (h Harness) cancelled(t *testing.T) {
	s := h.Open(t)
	w := put(t, s, "k", engine.IfAbsent(), "x", meta("n", "1"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.Put(ctx, "k", request(engine.IfMatch(w.res.ETag), []byte("y"), meta()))
	refused(t, err, context.Canceled)
	_, err = s.Put(ctx, "new", request(engine.IfAbsent(), []byte("y"), meta()))
	refused(t, err, context.Canceled)
	_, err = s.Head(ctx, "k", engine.HeadOptions{})
	refused(t, err, context.Canceled)
	_, r, err := s.Get(ctx, "k", engine.ReadOptions{})
	refused(t, err, context.Canceled)
	if err == nil {
		_ = r.Close()
	}
	_, err = s.Settings(ctx)
	refused(t, err, context.Canceled)
	n := 0
	for _, err := range engine.Versions(ctx, s, "k") {
		refused(t, err, context.Canceled)
		n++
	}
	if n != 1 {
		t.Errorf("versions under a done context yielded %d times, want once, the error", n)
	}
	ctx, cancel = context.WithDeadline(t.Context(), time.Unix(1, 0))
	defer cancel()
	_, err = s.Put(ctx, "new", request(engine.IfAbsent(), []byte("y"), meta()))
	refused(t, err, context.DeadlineExceeded)
	stands(t, s, "k", w)
	absent(t, s, "new")
}

func (h Harness) settings(t *testing.T) {
	s := h.Open(t)
	if _, err := s.Settings(t.Context()); err != nil {
		t.Fatal(err)
	}
	if h.Versioned == nil {
		return
	}
	s, _ = h.Versioned(t)
	if set, err := s.Settings(t.Context()); err != nil || set.Versioning == engine.VersioningOff {
		t.Errorf("settings of a bucket that keeps versions: %+v %v", set, err)
	}
}

func (h Harness) url(t *testing.T) {
	s := h.Open(t)
	if u := s.URL("a/b.csv"); !strings.HasSuffix(u, "/a/b.csv") || !strings.Contains(u, "://") {
		t.Errorf("url %q of a/b.csv", u)
	}
}
