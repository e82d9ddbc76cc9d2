package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
	"github.com/s3fence/s3fence/localstack"
)

func TestBucketItemsConformance(t *testing.T) {
	for name, md5 := range map[string]bool{"unique ETags": false, "MD5 ETags": true} {
		t.Run(name, func(t *testing.T) {
			store := front.Unseal(openLocal(t, &localstack.Options{MD5ETags: md5}).Store("counters"))
			issuersuite.RunItems(t, issuersuite.Harness{Open: func(*testing.T) issuersuite.Issuer { return issuer.NewS3(store, "team") }})
		})
	}
}

var (
	itemKey     = engine.ItemKey{Scope: "uploads", Name: "key#1#a"}
	errLostItem = errors.New("the response was lost")
)

const itemObject = ".s3fence/items/uploads/key/1/a.json"

// itemsIn returns the table of a new process.
func itemsIn(store engine.Store) engine.WorkerTable {
	return private.Lookup[engine.WorkerTable](issuer.NewS3(store, ""))
}

// opening returns the swap that follows version, and opens an attempt.
func opening(version, id string) engine.ItemChange {
	return engine.ItemChange{IfVersion: version, Set: engine.ItemAttributes{engine.ItemVersion: id, "open_" + id: "*"}}
}

func mustOpen(t *testing.T, table engine.WorkerTable, version, id string) {
	t.Helper()
	if swapped, err := table.SwapItem(t.Context(), itemKey, opening(version, id)); !swapped || err != nil {
		t.Fatalf("swapped %t, %v", swapped, err)
	}
}

func TestBucketItemSurvivesLostResponses(t *testing.T) {
	for _, applied := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			table := itemsIn(m)
			puts := 0
			loseEveryOther := func(op, _ string) error {
				if op != "put" {
					return nil
				}
				if puts++; puts%2 == 1 {
					return errLostItem
				}
				return nil
			}
			if m.Before = loseEveryOther; applied {
				m.Before, m.After = nil, loseEveryOther
			}

			// A swap whose response is lost is not confirmed, and is applied once.
			if swapped, err := table.SwapItem(t.Context(), itemKey, opening("", "1")); swapped == applied || err != nil {
				t.Errorf("applied %t: swapped %t, %v", applied, swapped, err)
			}
			puts = 0
			err := table.RemoveAttribute(t.Context(), itemKey, "open_1")
			got, readErr := itemsIn(m).GetItem(t.Context(), itemKey)
			if err := errors.Join(err, readErr); err != nil || !maps.Equal(got, engine.ItemAttributes{engine.ItemVersion: "1"}) {
				t.Errorf("applied %t: the item is %v, %v", applied, got, err)
			}
		})
	}
}

func TestBucketItemReportsAFailingStore(t *testing.T) {
	for _, cause := range []error{errLostItem, engine.ErrDenied} {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			m.Before = func(op, _ string) error {
				if op == "put" {
					return cause
				}
				return nil
			}
			if swapped, err := itemsIn(m).SwapItem(t.Context(), itemKey, opening("", "1")); swapped || !errors.Is(err, cause) {
				t.Errorf("swapped %t, %v, want %v", swapped, err, cause)
			}
		})
	}
}

// An item that was deleted or overwritten may have had the mark of a delete, so it never counts as empty.
func TestDamagedBucketItemIsRefused(t *testing.T) {
	for says, damage := range map[string]func(*mems3.Store){
		"remove its delete marker":    func(m *mems3.Store) { m.Remove(itemObject) },
		"overwritten without s3fence": func(m *mems3.Store) { m.Overwrite(itemObject, "{}", nil) },
		"a newer format":              func(m *mems3.Store) { m.Overwrite(itemObject, `{"s3fence_item":2}`, nil) },
	} {
		m := mems3.New()
		m.Bucket.Versioning = engine.VersioningOn
		writer := itemsIn(m)
		mustOpen(t, writer, "", "1")
		damage(m)

		for _, table := range []engine.WorkerTable{writer, itemsIn(m)} {
			_, read := table.GetItem(t.Context(), itemKey)
			_, swap := table.SwapItem(t.Context(), itemKey, opening("1", "2"))
			for _, err := range []error{read, swap, table.RemoveAttribute(t.Context(), itemKey, "open_1")} {
				if !errors.Is(err, engine.ErrCorruptRecord) || !strings.Contains(err.Error(), says) {
					t.Errorf("got %v, want a refusal that says %q", err, says)
				}
			}
		}
	}
}

// An unreliable store delays each request and its response at random. It loses some, and delivers some writes late or twice.
type unreliable struct {
	engine.Store
	late *sync.WaitGroup

	mu   sync.Mutex
	rand *rand.Rand
}

func (s *unreliable) roll(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rand.IntN(n)
}

func (s *unreliable) delay(most time.Duration) { time.Sleep(time.Duration(s.roll(int(most)))) }

func (s *unreliable) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	s.delay(10 * time.Millisecond)
	defer s.delay(10 * time.Millisecond)
	return s.Store.Head(ctx, key, o)
}

func (s *unreliable) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.delay(10 * time.Millisecond)
	defer s.delay(10 * time.Millisecond)
	return s.Store.Get(ctx, key, o)
}

func (s *unreliable) Put(ctx context.Context, key string, r engine.PutRequest) (res engine.PutResult, err error) {
	s.delay(10 * time.Millisecond)
	defer s.delay(10 * time.Millisecond)
	if s.roll(4) == 0 {
		s.late.Go(func() {
			s.delay(300 * time.Millisecond)
			_, _ = s.Store.Put(ctx, key, r) // nobody gets this response
		})
	}
	if err = errLostItem; s.roll(8) > 0 {
		res, err = s.Store.Put(ctx, key, r)
	}
	if s.roll(8) == 0 {
		return engine.PutResult{}, errLostItem
	}
	return res, err
}

// Workers in several processes open and release attempts on one item, whose ETag is its MD5. Each swap appends its id to the
// version, so the last version is the order in which the swaps were applied.
func TestRacingSwapsOfABucketItem(t *testing.T) {
	const workers, rounds = 6, 8
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			m := mems3.New()
			var racing sync.WaitGroup
			store := &unreliable{Store: m, late: &racing, rand: rand.New(rand.NewPCG(seed, 0))}
			processes := []engine.WorkerTable{itemsIn(store), itemsIn(store), itemsIn(store)}

			var mu sync.Mutex
			var confirmed, held []string
			for worker := range workers {
				table := processes[worker%len(processes)]
				racing.Go(func() {
					for round := range rounds {
						id := fmt.Sprint(worker, ".", round)
						mu.Lock()
						before := slices.Clone(confirmed)
						mu.Unlock()
						item, err := table.GetItem(t.Context(), itemKey)
						version := item[engine.ItemVersion]
						if stale := slices.IndexFunc(before, func(v string) bool { return !strings.HasPrefix(version, v) }); err != nil || stale >= 0 {
							t.Errorf("seed %d: read %q, %v, after %q", seed, version, err, before)
						}

						change := opening(version, id)
						change.Set[engine.ItemVersion] = version + id + " "
						swapped, err := table.SwapItem(t.Context(), itemKey, change)
						keeps := swapped && round%3 == 0
						mu.Lock()
						if swapped {
							confirmed = append(confirmed, change.Set[engine.ItemVersion])
						}
						if keeps {
							held = append(held, id)
						}
						mu.Unlock()
						if !keeps {
							err = errors.Join(err, table.RemoveAttribute(t.Context(), itemKey, "open_"+id))
						}
						if err != nil {
							t.Errorf("seed %d: %v", seed, err)
						}
					}
				})
			}
			racing.Wait()

			item, err := itemsIn(m).GetItem(t.Context(), itemKey)
			if err != nil || len(confirmed) == 0 {
				t.Fatalf("seed %d: %d swaps were confirmed, %v", seed, len(confirmed), err)
			}
			last := item[engine.ItemVersion]
			for _, version := range confirmed {
				if !strings.HasPrefix(last, version) {
					t.Errorf("seed %d: the confirmed swap to %q is not in the history %q", seed, version, last)
				}
			}
			// An unconfirmed swap may be applied after its release, and then stays open.
			for _, id := range strings.Fields(last) {
				_, open := item["open_"+id]
				wasConfirmed := slices.ContainsFunc(confirmed, func(v string) bool { return strings.HasSuffix(v, id+" ") })
				if wasConfirmed && open != slices.Contains(held, id) {
					t.Errorf("seed %d: attempt %s is open: %t", seed, id, open)
				}
			}
		})
	}
}
