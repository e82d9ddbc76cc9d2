package scope_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

// confirmedInit runs Init, confirms that the old writers have ended, and returns the number of tombstones.
func (f *sharedFixture) confirmedInit(s scope.Setup) (int64, error) {
	s.Confirm = func(context.Context, scope.Made) error { return nil }
	err := f.init(s)
	return f.made.Tombstones, err
}

func (f *sharedFixture) mustInit(s scope.Setup) scope.Made {
	f.Helper()
	_, err := f.confirmedInit(s)
	f.is(err, nil)
	return f.made
}

// inClaimed runs test with the unconverted scope "uploads", which old has claimed in the bucket "data".
func inClaimed(t *testing.T, test func(f *sharedFixture, old engine.Token)) {
	inClaimedUnder(t, "", test)
}

// inClaimedUnder is [inClaimed] for a root in that bucket, which may be empty.
func inClaimedUnder(t *testing.T, root string, test func(f *sharedFixture, old engine.Token)) {
	inFixture(t, func(base *fixture) {
		f := &sharedFixture{fixture: base, sharedKind: sharedKinds["name in a table"]}
		old := f.oldToken(f.given)
		f.root = root
		r := oldRecord(old)
		f.replace(engine.ScopeFenceKey(strings.TrimPrefix(root, "s3://data/"), r.Scope), oldBody("s3fence_scope", r), r)
		test(f, old)
	})
}

// removals are the three ways to remove the tombstones of the scope "uploads". Each returns how many it has found.
var removals = map[string]func(f *sharedFixture) (int64, error){
	"shared": func(f *sharedFixture) (int64, error) { return f.confirmedInit(f.setup()) },
	"exclusive": func(f *sharedFixture) (int64, error) {
		return f.confirmedInit(scope.Setup{Name: f.given, Owns: f.owns})
	},
	"leave": func(f *sharedFixture) (int64, error) {
		d, err := f.Leave(f.Context(), f.given, "s3://data/in/", scope.LeaveOptions{})
		if err != nil {
			return 0, err
		}
		return d.Tombstones, nil
	},
}

func TestContentWithATombstonesMetadataStays(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			inClaimed(t, func(f *sharedFixture, old engine.Token) {
				f.storeOld(old, "-in/gone")
				r := oldRecord(old)
				r.State = engine.Deleted
				size := len(oldBody("s3fence_tombstone", r))
				f.replace("in/longer", strings.Repeat("x", size+1), r)
				f.replace("in/same-size", strings.Repeat("x", size), r)
				dryRun := f.setup()
				dryRun.DryRun = true
				counted := f.mustInit(dryRun).Tombstones
				if n, err := remove(f); err != nil || n != 1 || counted != 1 {
					t.Errorf("%d tombstones, and %d in a dry run: %v", n, counted, err)
				}
				f.lists("in/longer", "in/same-size")
			})
		})
	}
}

// storeAdopted stores a tombstone that old has adopted from another scope. Its body still names that scope.
func (f *sharedFixture) storeAdopted(old engine.Token, key string) {
	r := oldRecord(old)
	r.State = engine.Deleted
	before := r
	before.Scope = "a-longer-name"
	f.replace(key, oldBody("s3fence_tombstone", before), r)
}

// archived is a store that withholds the content of the key in/archived.
type archived struct{ engine.Store }

func (s archived) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if key == "in/archived" {
		return engine.Object{}, nil, engine.ErrRejected
	}
	return s.Store.Get(ctx, key, o)
}

func TestUnreadableTombstoneDoesNotKeepTheOthers(t *testing.T) {
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			inClaimed(t, func(f *sharedFixture, old engine.Token) {
				f.storeAdopted(old, "in/archived")
				for i := range 40 {
					f.storeAdopted(old, fmt.Sprint("in/gone-", i))
				}
				f.wrap = func(s engine.Store) engine.Store { return archived{s} }
				if _, err := remove(f); !errors.Is(err, engine.ErrUnreadableTombstone) || !strings.Contains(err.Error(), "in/archived") {
					t.Error(err)
				}
				if name != "leave" { // it counts the tombstones first, and so fails before any change
					f.lists("in/archived")
				}

				f.wrap = nil
				_, err := remove(f)
				f.is(err, nil)
				f.lists()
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
	// One bucket has the fence, and the other a signpost. Only a sign leads to a fence under a root.
	for _, at := range []struct{ bucket, root string }{{"data", ""}, {"more", ""}, {"data", "s3://data/team"}} {
		bucket := at.bucket
		url := "s3://" + bucket + "/left/"
		for name, next := range map[string]scope.Setup{
			"shared URL":     {Name: url, Workers: true},
			"exclusive URL":  {Name: url},
			"numbered URL":   {Name: url, Numbered: true},
			"shared name":    {Name: "next", Owns: []string{url}, Workers: true},
			"exclusive name": {Name: "next", Owns: []string{url}},
			"numbered name":  {Name: "next", Owns: []string{url}, Numbered: true},
		} {
			t.Run(name+" in "+bucket+" "+at.root, func(t *testing.T) {
				for _, sampled := range []bool{true, false} {
					inClaimedUnder(t, at.root, func(f *sharedFixture, old engine.Token) {
						store := front.Unseal(f.local.Store(bucket))
						unconverted.Tombstone(f.T, store, "left/gone", oldRecord(old))
						converted := time.Now()
						f.mustInit(f.setup())
						f.root = ""
						if !sampled {
							f.wrap = func(s engine.Store) engine.Store { return crowded{s} }
						}
						made := f.mustInit(next)
						if time.Since(converted) < 285*time.Second {
							f.Errorf("sampled %t: an old writer's create may still be in flight after %v", sampled, time.Since(converted))
						}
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
