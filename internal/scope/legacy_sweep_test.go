package scope_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

// mustInit runs Init, and confirms that the old writers have ended.
func (f *sharedFixture) mustInit(s scope.Setup) scope.Made {
	f.Helper()
	s.Confirm = func(context.Context, scope.Made) error { return nil }
	f.is(f.init(s), nil)
	return f.made
}

// inClaimed runs test with the unconverted scope "uploads", which old has claimed in the bucket "data".
func inClaimed(t *testing.T, test func(f *sharedFixture, old engine.Token)) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["name in a table"]}
		old := f.oldToken(f.given)
		f.fenceOld(old)
		test(f, old)
	})
}

func TestContentWithATombstonesMetadataStays(t *testing.T) {
	for name, remove := range map[string]func(f *sharedFixture) int64{
		"shared": func(f *sharedFixture) int64 {
			s := f.setup()
			s.DryRun = true
			return max(f.mustInit(s).Tombstones, f.mustInit(f.setup()).Tombstones)
		},
		"exclusive": func(f *sharedFixture) int64 { return f.mustInit(scope.Setup{Name: f.given, Owns: f.owns}).Tombstones },
		"leave": func(f *sharedFixture) int64 {
			d, err := f.Leave(f.Context(), f.given, "s3://data/in/", scope.LeaveOptions{})
			f.is(err, nil)
			return d.Tombstones
		},
	} {
		t.Run(name, func(t *testing.T) {
			inClaimed(t, func(f *sharedFixture, old engine.Token) {
				f.storeOld(old, "-in/gone")
				r := oldRecord(old)
				r.State = engine.Deleted
				size := len(oldBody("s3fence_tombstone", r))
				f.replace("in/longer", strings.Repeat("x", size+1), r)
				f.replace("in/same-size", strings.Repeat("x", size), r)
				if n := remove(f); n != 1 {
					t.Errorf("%d tombstones", n)
				}
				f.lists("in/longer", "in/same-size")
			})
		})
	}
}

func TestConversionRemovesTombstonesThatNoWorkerCanReplace(t *testing.T) {
	for key, prefix := range map[string]string{"/report": "s3://data/", "in/a__XLDIR__": "s3://data/in/", "in": "s3://data/in/"} {
		inClaimed(t, func(f *sharedFixture, old engine.Token) {
			f.storeOld(old, "-"+key)
			begun := time.Now()
			made := f.mustInit(scope.Setup{Name: f.given, Owns: []string{prefix}, Workers: true})
			if made.Tombstones != 1 || time.Since(begun) < 285*time.Second {
				t.Errorf("%s: %d tombstones after %v", key, made.Tombstones, time.Since(begun))
			}
			f.lists()
		})
	}
}

// crowded is a store in which a thousand plain objects precede the others under the prefix left/.
type crowded struct{ engine.Store }

func (s crowded) List(ctx context.Context, o engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		for i := 0; i < 1000 && o.Prefix == "left/" && o.Delimiter == ""; i++ {
			if !yield(engine.Listed{Key: fmt.Sprintf("left/%04d", i), Metadata: map[string]string{}}, nil) {
				return
			}
		}
		s.Store.List(ctx, o)(yield)
	}
}

func TestPrefixThatAConversionLeftOutLosesItsTombstones(t *testing.T) {
	for _, bucket := range []string{"data", "more"} { // one has the fence, and the other a signpost
		url := "s3://" + bucket + "/left/"
		for name, next := range map[string]scope.Setup{
			"shared URL":     {Name: url, Workers: true},
			"exclusive URL":  {Name: url},
			"numbered URL":   {Name: url, Numbered: true},
			"shared name":    {Name: "next", Owns: []string{url}, Workers: true},
			"exclusive name": {Name: "next", Owns: []string{url}},
			"numbered name":  {Name: "next", Owns: []string{url}, Numbered: true},
		} {
			t.Run(name+" in "+bucket, func(t *testing.T) {
				for _, sampled := range []bool{true, false} {
					inClaimed(t, func(f *sharedFixture, old engine.Token) {
						store := front.Unseal(f.local.Store(bucket))
						unconverted.Tombstone(f.T, store, "left/gone", oldRecord(old))
						f.mustInit(f.setup())
						if !sampled {
							f.wrap = func(s engine.Store) engine.Store { return crowded{s} }
						}
						made := f.mustInit(next)
						if _, err := store.Head(f.Context(), "left/gone", engine.HeadOptions{}); made.Tombstones != 1 || !errors.Is(err, engine.ErrNotFound) {
							f.Errorf("sampled %t: %d tombstones were removed, and a HEAD gets %v", sampled, made.Tombstones, err)
						}
					})
				}
			})
		}
	}
}

func TestNewScopeKeepsTheTombstonesOfAScopeThatMayWrite(t *testing.T) {
	for _, numbered := range []bool{false, true} {
		inClaimed(t, func(f *sharedFixture, old engine.Token) {
			f.storeOld(old, "-left/gone")
			f.mustInit(scope.Setup{Name: "next", Owns: []string{"s3://data/left/"}, Numbered: numbered})
			f.lists("left/gone")
		})
	}
}

// The job's team has another issuer than the scope that has a signpost in their bucket.
func TestSignpostIsNoProblemOfItsBucket(t *testing.T) {
	inClaimed(t, func(f *sharedFixture, _ engine.Token) {
		f.mustInit(f.setup())
		f.shows(scope.StatusOptions{URL: "s3://more"}, "uploads")

		f.Issuer = f.folder()
		f.exclusive("job", "s3://more/")
		f.shows(scope.StatusOptions{URL: "s3://more/job/", ForAlert: true}, "job")
		f.shows(scope.StatusOptions{URL: "s3://more"}, "job")
		f.repairs(scope.RepairOptions{Scan: []string{"s3://more"}}, nil, "job stays")
	})
}
