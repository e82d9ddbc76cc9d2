package issuersuite

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// RunWorkers runs the suite for an [engine.WorkerTable]. The harness opens EventIssuers that have one.
func RunWorkers(t *testing.T, h Harness) {
	RunItems(t, h)
	t.Run("large list", h.itemLargeList)
	t.Run("forget an event", h.forgetEvent)
}

// RunItems is [RunWorkers] for a table that records no events, and keeps only small items.
func RunItems(t *testing.T, h Harness) {
	t.Run("swap", h.itemSwap)
	t.Run("one swap wins", h.itemRace)
	t.Run("remove an attribute", h.itemRemoveAttribute)
	t.Run("expired", h.itemExpired)
	t.Run("list and delete", h.itemListAndDelete)
	t.Run("canceled", h.itemCanceled)
	t.Run("last issued", h.lastIssued)
}

// An itemTest is a client, and the key of an item in a new scope.
type itemTest struct {
	*testing.T
	engine.WorkerTable
	iss Issuer
	key engine.ItemKey
}

func (h Harness) items(t *testing.T) itemTest {
	t.Helper()
	iss := h.Open(t)
	table := private.Lookup[engine.WorkerTable](iss)
	if table == nil {
		t.Fatal("the issuer has no table for workers")
	}
	return itemTest{t, table, iss, engine.ItemKey{Scope: h.scope(t, iss), Name: "key#1#a"}}
}

func (t itemTest) must(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (t itemTest) swaps(change engine.ItemChange, want bool) {
	t.Helper()
	if swapped, err := t.SwapItem(t.Context(), t.key, change); err != nil || swapped != want {
		t.Fatalf("%+v: swapped %t, %v", change, swapped, err)
	}
}

func (t itemTest) holds(want engine.ItemAttributes) {
	t.Helper()
	if got, err := t.GetItem(t.Context(), t.key); err != nil || !maps.Equal(got, want) {
		t.Fatalf("the item is %v, %v, want %v", got, err, want)
	}
}

// lists compares the names of the items that begin with prefix.
func (t itemTest) lists(prefix string, want ...string) {
	t.Helper()
	var got []string
	for item, err := range t.Items(t.Context(), engine.ItemKey{Scope: t.key.Scope, Name: prefix}) {
		t.must(err)
		t.key = item.Key
		t.holds(item.Attributes)
		got = append(got, item.Key.Name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("listed %q, want %q", got, want)
	}
}

func firstVersion(version string) engine.ItemChange {
	return engine.ItemChange{Set: engine.ItemAttributes{engine.ItemVersion: version}}
}

func (h Harness) itemSwap(t *testing.T) {
	a := h.items(t)
	b := h.items(t)
	a.holds(nil)
	a.swaps(engine.ItemChange{IfVersion: "1", Set: engine.ItemAttributes{engine.ItemVersion: "2"}}, false)
	a.holds(nil)

	first := engine.ItemAttributes{engine.ItemVersion: "1", "open_1": "5 *", "open_x.y": `6 "é"`, "deleted": "d"}
	a.swaps(engine.ItemChange{Set: first, Expires: time.Now().Add(time.Hour)}, true)
	b.holds(first)
	b.swaps(firstVersion("2"), false)
	b.swaps(engine.ItemChange{IfVersion: "0", Set: engine.ItemAttributes{engine.ItemVersion: "2"}, Remove: []string{"open_1"}}, false)
	a.holds(first)

	// A swap keeps the attributes that it doesn't name, and may remove one that is gone.
	second := engine.ItemChange{IfVersion: "1", Set: engine.ItemAttributes{engine.ItemVersion: "2", "deleted": "e"}, Remove: []string{"open_x.y", "open_0"}}
	b.swaps(second, true)
	b.swaps(second, false)
	a.holds(engine.ItemAttributes{engine.ItemVersion: "2", "open_1": "5 *", "deleted": "e"})
}

func (h Harness) itemRace(t *testing.T) {
	clients := []itemTest{h.items(t), h.items(t)}
	version := ""
	for range 2 { // the creation, and a change
		var winners atomic.Int64
		var racing sync.WaitGroup
		for i := range 8 {
			racing.Go(func() {
				change := firstVersion(version + strconv.Itoa(i))
				change.IfVersion = version
				swapped, err := clients[i%2].SwapItem(t.Context(), clients[0].key, change)
				if err != nil {
					t.Error(err)
				}
				if swapped {
					winners.Add(1)
				}
			})
		}
		racing.Wait()
		item, err := clients[0].GetItem(t.Context(), clients[0].key)
		if err != nil || winners.Load() != 1 {
			t.Fatalf("%d swaps have won, and the item is %v, %v", winners.Load(), item, err)
		}
		version = item[engine.ItemVersion]
	}
}

func (h Harness) itemRemoveAttribute(t *testing.T) {
	a := h.items(t)
	a.must(a.RemoveAttribute(t.Context(), a.key, "open_1"))
	a.lists("key#")

	a.swaps(engine.ItemChange{Set: engine.ItemAttributes{engine.ItemVersion: "1", "open_1": "a", "open_2": "b"}}, true)
	for range 2 {
		a.must(a.RemoveAttribute(t.Context(), a.key, "open_1"))
		a.holds(engine.ItemAttributes{engine.ItemVersion: "1", "open_2": "b"})
	}
}

// itemExpired: an item counts for as long as the table has it. No table in the tests removes it this quickly.
func (h Harness) itemExpired(t *testing.T) {
	a := h.items(t)
	change := firstVersion("1")
	change.Expires = time.Unix(1, 0)
	a.swaps(change, true)
	a.holds(change.Set)
	a.swaps(firstVersion("2"), false)
}

func (h Harness) itemListAndDelete(t *testing.T) {
	a := h.items(t)
	if events, ok := a.iss.(EventIssuer); ok {
		issueFor(t, events, a.key.Scope, "event")
	}
	for _, name := range []string{"key#1#a", "key#1#b", "key#10#a", "key#2#key#1#"} {
		a.key.Name = name
		a.swaps(firstVersion(name), true)
	}
	elsewhere := a
	elsewhere.key = engine.ItemKey{Scope: a.key.Scope + "2", Name: "key#1#a"}
	_, _, err := a.iss.CreateScope(t.Context(), elsewhere.key.Scope)
	a.must(err)
	elsewhere.swaps(firstVersion("1"), true)

	a.lists("key#1#", "key#1#a", "key#1#b")
	prefix := engine.ItemKey{Scope: a.key.Scope, Name: "key#1#"}
	for item, err := range a.Items(t.Context(), prefix) {
		a.must(err)
		a.must(a.DeleteItem(t.Context(), item.Key))
		a.must(a.DeleteItem(t.Context(), item.Key))
		break
	}
	for item, err := range a.Items(t.Context(), prefix) {
		a.must(err)
		a.must(a.DeleteItem(t.Context(), item.Key))
	}
	a.lists("key#", "key#10#a", "key#2#key#1#")
	elsewhere.lists("key#1#", "key#1#a")
	issue(t, a.iss, a.key.Scope)
}

// itemLargeList: the items take more than DynamoDB's page of 1 MB.
func (h Harness) itemLargeList(t *testing.T) {
	a := h.items(t)
	var names []string
	for i := range 5 {
		a.key.Name = "key#1#" + strconv.Itoa(i)
		a.swaps(engine.ItemChange{Set: engine.ItemAttributes{engine.ItemVersion: "1", "padding": strings.Repeat("x", 350_000)}}, true)
		names = append(names, a.key.Name)
	}
	a.lists("key#1#", names...)
}

func (h Harness) itemCanceled(t *testing.T) {
	a := h.items(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, readErr := a.GetItem(ctx, a.key)
	swapped, swapErr := a.SwapItem(ctx, a.key, firstVersion("1"))
	var listErr error
	for _, err := range a.Items(ctx, a.key) {
		listErr = err
	}
	for i, err := range []error{readErr, swapErr, listErr, a.RemoveAttribute(ctx, a.key, "open_1"), a.DeleteItem(ctx, a.key)} {
		if swapped || !errors.Is(err, context.Canceled) {
			t.Errorf("request %d: swapped %t, %v", i+1, swapped, err)
		}
	}
	a.holds(nil)
}

// lastIssued: a client finds the numbers that others have taken, and none that nobody has.
func (h Harness) lastIssued(t *testing.T) {
	a := h.items(t)
	b := h.items(t)
	issue(t, a.iss, a.key.Scope)
	tok := issue(t, b.iss, a.key.Scope)
	for _, number := range []int64{tok.Number(), tok.Number() + 1} {
		last, err := a.LastIssued(t.Context(), engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: number})
		if err != nil || last != tok.Number() {
			t.Errorf("asked for %d: got %d, %v, want %d", number, last, err, tok.Number())
		}
	}
}

// forgetEvent: only the recorded token is forgotten, so a late call does not remove its successor.
func (h Harness) forgetEvent(t *testing.T) {
	a := h.items(t)
	events := h.events(t)
	first := issueFor(t, events, a.key.Scope, "A")
	a.must(a.ForgetEvent(t.Context(), first, "never delivered"))
	a.must(a.ForgetEvent(t.Context(), first, "A"))
	second := issueFor(t, events, a.key.Scope, "A")
	a.must(a.ForgetEvent(t.Context(), first, "A"))
	if third := issueFor(t, events, a.key.Scope, "A"); second.Number() <= first.Number() || third != second {
		t.Errorf("the event got %d, %d and %d", first.Number(), second.Number(), third.Number())
	}
}
