package lincheck_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// surroundings are what an operator may change under processes that stay warm.
type surroundings struct{ passesReaders atomic.Bool }

// profile is that of a store that keeps no write waiting, whether that is known yet or not.
func (s *surroundings) profile(context.Context) (engine.Profile, error) {
	return engine.Profile{Pass: true, LimitedWrites: true, WritesPassReaders: s.passesReaders.Load()}, nil
}

// change changes the default encryption, the versioning or the profile.
func (s *surroundings) change(r *rand.Rand, mem *mems3.Store) {
	switch r.IntN(4) {
	case 0:
		s.passesReaders.Store(!s.passesReaders.Load())
	case 1:
		mem.Configure(func(b *engine.Settings) { b.Versioning = engine.VersioningOn })
	default:
		mem.Configure(func(b *engine.Settings) { b.DefaultSSE = oneOf(r, "", "AES256", "aws:kms") })
	}
}

// TestGuardChangingSurroundings begins on a bucket that encrypts with KMS.
func TestGuardChangingSurroundings(t *testing.T) {
	t.Parallel()
	_, told := holdsFor(t, seeds(), func(seed uint64) subject {
		var s surroundings
		r := lincheck.Rand(seed, -2)
		s.passesReaders.Store(r.IntN(2) == 0)
		return subject{
			limited: true, puts: dawdling, options: limited,
			bucket:  func(m *mems3.Store) { m.Bucket.DefaultSSE = "aws:kms" },
			process: func(o *engine.Options) { o.Profile = s.profile },
			meanwhile: func(mem *mems3.Store, sleep func(time.Duration)) {
				for range 4 {
					sleep(time.Duration(1 + r.Int64N(int64(400*time.Millisecond))))
					s.change(r, mem)
				}
			},
		}
	})
	if len(seeds()) >= enough && (told["replaced"] == 0 || told["stale"] == 0) {
		t.Error("no write was replaced, or none was stale")
	}
}
