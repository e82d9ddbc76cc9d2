package guard_test

import (
	"context"
	"errors"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
)

// A job sends its stamped bytes to a new key, and then to one that may have had any bytes a moment ago.
// The second write passes only if the job can tell that no copy of its bytes was among those.
func TestStampedBytesOverAnUnknownHistory(t *testing.T) {
	adopt := func(t *testing.T, g *guard.Guard, n int64) {
		body, opts := stamped()
		opts.Adopt = true
		mustPut(t, g, n, "latest", body, opts)
	}
	for name, tt := range map[string]struct {
		byJob, byAnother bool // who has replaced the object, in this order
		pause            time.Duration
		want             error
	}{
		"the object is not fenced":         {want: guard.ErrRepeatableETag},
		"the job wrote the object":         {byJob: true},
		"another process wrote it":         {byAnother: true, want: guard.ErrRepeatableETag},
		"another process wrote it since":   {byJob: true, byAnother: true, want: guard.ErrRepeatableETag},
		"another process wrote it earlier": {byAnother: true, pause: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, 1) // with other stamps, two ETags may share their entry in the ledger
			synctest.Test(t, func(t *testing.T) {
				s := mems3.New()
				job := limitedGuard(s)
				uploadUnguarded(t, s, "latest")
				if tt.byJob {
					adopt(t, job, 1)
				}
				if tt.byAnother {
					adopt(t, limitedGuard(s), 2)
				}
				time.Sleep(tt.pause)
				body, opts := stamped()
				mustPut(t, job, 3, "history/3", body, &guard.PutOptions{Stamp: opts.Stamp, ExpectAbsent: true})
				opts.Adopt = true
				if err := tryPut(t, job, 3, "latest", body, opts); !errors.Is(err, tt.want) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
			})
		})
	}
}

// A copy of stamped bytes can bring their ETag back, so a strict write does not rely on the stamp.
func TestStampDoesNotSatisfyStrictETag(t *testing.T) {
	g := limitedGuard(mems3.New())
	mustPut(t, g, 1, "k", "a", nil)
	body, opts := stamped()
	opts.StrictETag = true
	wantRefusal(t, tryPut(t, g, 2, "k", body, opts), guard.ErrRepeatableETag)
}

// Where ETags repeat under KMS, the guard can't compute them. Stamped bytes pass, because theirs is new anyway.
func TestStampWhereKMSRepeatsETags(t *testing.T) {
	s := mems3.New()
	s.MD5UnderKMS = true
	p := guard.Profile{Pass: true, TimeLimited: true, ETagKinds: map[string]guard.ETagKind{"aws:kms": guard.ETagRepeatable}}
	g := guard.New(s, &guard.Options{Profile: func(context.Context) (guard.Profile, error) { return p, nil }})
	mustPut(t, g, 1, "k", "a", kms)
	wantRefusal(t, tryPut(t, g, 2, "k", "b", kms), guard.ErrRepeatableETag)
	body, opts := stamped()
	opts.SSE = kms.SSE
	mustPut(t, g, 2, "k", body, opts)
	if s.Body("k") != body || last(s).Limit().IsZero() {
		t.Errorf("wrote %q, with the limit %v", s.Body("k"), last(s).Limit())
	}
}

// A ledger is half full. Only a write of the kind that a full ledger would hold up is warned.
func TestNearWaitSparesStampsAndDeletes(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // with other stamps, two ETags may share their entry in the ledger
	synctest.Test(t, func(t *testing.T) {
		s := mems3.New()
		putStamps(t, s, "k", 1, 120)
		g := limitedGuard(s)
		if res := mustPut(t, g, 121, "k", "plain", nil); res.NearWait == "" {
			t.Error("a write without a stamp was not warned")
		}
		body, opts := stamped()
		if res := mustPut(t, g, 122, "k", body, opts); res.NearWait != "" {
			t.Errorf("a stamped write: %q", res.NearWait)
		}
		if res, err := g.Delete(t.Context(), token(t, 123), "k", nil); err != nil || res.NearWait != "" {
			t.Errorf("a delete: %q, %v", res.NearWait, err)
		}
	})
}
