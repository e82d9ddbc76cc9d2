package lincheck_test

import (
	"context"
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

var optionsFlag = flag.Int("lincheck.options", testsize.OrQuick(12, 2), "how many seeds to run with random options and bodies of several MiB")

const mib = 1 << 20

// thresholds are the sizes on both sides of those at which a write takes another path: a part, the
// least size for random parts, a stream's first part, two parts.
var thresholds = []int{5 * mib, 6*mib - 1, 6 * mib, 6*mib + 1, 8 * mib, 8*mib + 1, 10*mib - 1, 10 * mib, 16 * mib}

// TestGuardOptions draws the options as well as the schedule.
func TestGuardOptions(t *testing.T) {
	for name, tt := range map[string]struct {
		seeds []uint64
		sizes []int
	}{
		"small": {seeds(), []int{1}},
		"large": {seedsUpTo(*optionsFlag), thresholds},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, told := holdsFor(t, tt.seeds, func(seed uint64) subject { return drawn(t, seed, tt.sizes) })
			if told["replaced"] == 0 && *seedFlag == 0 {
				t.Error("nothing was replaced")
			}
		})
	}
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

// drawOptions chooses how one write is sent.
func drawOptions(r *rand.Rand, o *engine.PutOptions) {
	o.PartSize = oneOf[int64](r, 0, engine.MinPart, engine.MinPart, engine.MinPart+1, 6*mib, engine.MaxSinglePart)
	o.Concurrency = oneOf(r, 0, 1, 2)
	o.SSE = oneOf(r, "", "", "", "AES256", "aws:kms", "aws:kms:dsse")
	o.Stage = r.IntN(6) == 0
}

// drawn returns the subject of a seed. Most writes of a run have the same options, as those of one
// job do: a bug in an option usually needs several writes that have it.
func drawn(t *testing.T, seed uint64, sizes []int) subject {
	r := lincheck.Rand(seed, -1)
	usual := r.Uint64()
	sub := subject{limited: r.IntN(2) == 0, puts: dawdling, large: true, size: oneOf(r, sizes...)}
	sub.options = func(r *rand.Rand, o *engine.PutOptions) {
		if r.IntN(8) > 0 {
			r = lincheck.Rand(usual)
		}
		drawOptions(r, o)
	}
	bucket := engine.Settings{DefaultSSE: oneOf(r, "", "", "", "AES256", "aws:kms")}
	unique, completes := r.IntN(12) == 0, r.IntN(2) == 0
	sub.bucket = func(s *mems3.Store) {
		s.Bucket.DefaultSSE, s.UniqueETags = bucket.DefaultSSE, unique
		s.Bucket.CompletesAfterChange, s.ConflictsAfterChange = completes, !completes
	}
	by := oneOf(r, "body", "body", "stream")
	sub.front = func(g *engine.Guard) lincheck.Writer { return uploader{g, by} }
	if *seedFlag != 0 {
		var o engine.PutOptions
		drawOptions(lincheck.Rand(usual), &o)
		t.Logf("%d bytes as %s, limited %v,  %+v, usually %+v", sub.size, by, sub.limited, bucket, o)
	}
	return sub
}

// An uploader hands a write to the guard as a body or as a stream. A write with an id may be a repetition, and is always a body.
type uploader struct {
	g  *engine.Guard
	by string
}

func (f uploader) Put(ctx context.Context, tok engine.Token, key string, body engine.Body, o *engine.PutOptions) (engine.Result, error) {
	if f.by == "body" || !o.WriteID.IsZero() {
		return f.g.Put(ctx, tok, key, body, o)
	}
	return f.g.PutStream(ctx, tok, key, body.Reader(), o)
}
