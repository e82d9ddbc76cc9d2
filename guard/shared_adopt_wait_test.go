package guard_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// uploadUnguarded writes key as another program's multipart upload does.
func uploadUnguarded(t *testing.T, s *mems3.Store, key string) {
	t.Helper()
	up, err := s.CreateUpload(t.Context(), key, guard.UploadRequest{})
	if err != nil {
		t.Fatal(err)
	}
	part, err := s.UploadPart(t.Context(), up, 1, guard.Bytes([]byte("from before")))
	if err != nil {
		t.Fatal(err)
	}
	condition := guard.IfAbsent()
	if obj, err := s.Head(t.Context(), key, guard.HeadOptions{}); err == nil {
		condition = guard.IfMatch(obj.ETag)
	}
	if _, err := s.CompleteUpload(t.Context(), up, guard.CompleteRequest{Condition: condition, Parts: []guard.Part{part}}); err != nil {
		t.Fatal(err)
	}
}

// The date of these objects does not show what the key held a moment ago. A process that repeats its
// write gets through at the time that it was told. A new process needs a stamp.
func TestAdoptWaitsOnce(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *mems3.Store){
		"an upload": func(t *testing.T, s *mems3.Store) { uploadUnguarded(t, s, "k") },
		"a PUT over a fenced version": func(t *testing.T, s *mems3.Store) {
			s.Bucket.Versioning = guard.VersioningOn
			mustPut(t, limitedGuard(s), 1, "k", "fenced", nil)
			s.Overwrite("k", "from before", nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				adopt := &guard.PutOptions{Adopt: true}
				s, other := mems3.New(), mems3.New()
				prepare(t, s)
				prepare(t, other)
				time.Sleep(365 * 24 * time.Hour)
				warm := limitedGuard(s)
				r := wantRefusal(t, tryPut(t, warm, 2, "k", "new", adopt), guard.ErrRepeatableETag)
				if d := time.Until(r.PossibleFrom); d != guard.H+time.Second || !strings.HasSuffix(r.Detail, "or that this process repeats") {
					t.Errorf("possible after %s: %v", d, r)
				}
				time.Sleep(guard.H)
				if again := wantRefusal(t, tryPut(t, warm, 2, "k", "new", adopt), guard.ErrRepeatableETag); !again.PossibleFrom.Equal(r.PossibleFrom) {
					t.Errorf("possible from %s, and then from %s", r.PossibleFrom, again.PossibleFrom)
				}
				time.Sleep(time.Second)
				wantRefusal(t, tryPut(t, limitedGuard(s), 2, "k", "new", adopt), guard.ErrRepeatableETag)
				mustPut(t, warm, 2, "k", "new", adopt)

				body, opts := stamped()
				opts.Adopt = true
				mustPut(t, limitedGuard(other), 2, "k", body, opts)
			})
		})
	}
}

// The same bytes, uploaded again, are another object. The key may have had any ETag in between.
func TestAdoptWaitsForEachUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		adopt := &guard.PutOptions{Adopt: true}
		s := mems3.New()
		warm := limitedGuard(s)
		for range 2 {
			uploadUnguarded(t, s, "k")
			wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), guard.ErrRepeatableETag)
			time.Sleep(time.Hour)
		}
		mustPut(t, warm, 1, "k", "new", adopt)
	})
}

// The object is restored after this process has replaced it. Its earlier observation no longer counts.
func TestAdoptWaitsForARestoredObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		uploadUnguarded(t, s, "k")
		original := s.Newest("k").Object
		store := &tampered{Store: s}
		warm := limitedGuard(store)
		mustPut(t, warm, 1, "k", "new", &guard.PutOptions{Adopt: true, Wait: func(guard.Waiting) {}})
		store.head = func(_ guard.HeadOptions, o *guard.Object) error {
			original.Date = o.Date
			*o = original
			return nil
		}
		wantRefusal(t, tryPut(t, warm, 2, "k", "new", &guard.PutOptions{Adopt: true}), guard.ErrRepeatableETag)
	})
}

// The object is restored after this process has seen another's write in its place. The wait begins anew.
func TestAdoptWaitsAgainAfterAnotherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		adopt := &guard.PutOptions{Adopt: true}
		s := mems3.New()
		uploadUnguarded(t, s, "k")
		original := s.Newest("k").Object
		store := &tampered{Store: s}
		warm := limitedGuard(store)
		wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), guard.ErrRepeatableETag)
		mustPut(t, limitedGuard(s), 2, "k", "newer", &guard.PutOptions{Adopt: true, Wait: func(guard.Waiting) {}})
		wantRefusal(t, tryPut(t, warm, 1, "k", "new", adopt), guard.ErrStale)
		store.head = func(_ guard.HeadOptions, o *guard.Object) error {
			original.Date = o.Date
			*o = original
			return nil
		}
		wantRefusal(t, tryPut(t, warm, 3, "k", "new", adopt), guard.ErrRepeatableETag)
	})
}
