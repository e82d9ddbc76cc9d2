package bounded

import (
	"maps"
	"testing"
)

func TestRecentEntriesStay(t *testing.T) {
	for _, limit := range []int{1, 2, 7, 64} {
		var m Map[int, int]
		for i := range 20 * limit {
			m.Put(i, -i, limit)
			if want := min(i+1, limit); m.Len() != want {
				t.Fatalf("limit %d: %d entries, want %d", limit, m.Len(), want)
			}
			for key := max(0, i-limit/2); key <= i; key++ {
				if got, ok := m.Get(key); !ok || got != -key {
					t.Fatalf("limit %d: after key %d, key %d has %d, %t", limit, i, key, got, ok)
				}
			}
		}
	}
}

func TestReplacingEvictsNothingAndRenews(t *testing.T) {
	var m Map[string, int]
	for i, step := range []struct {
		put  string
		want map[string]int
	}{
		{"a", map[string]int{"a": 0}},
		{"b", map[string]int{"a": 0, "b": 1}},
		{"a", map[string]int{"a": 2, "b": 1}},
		{"c", map[string]int{"a": 2, "c": 3}},
	} {
		m.Put(step.put, i, 2)
		if got := maps.Collect(m.All()); !maps.Equal(got, step.want) {
			t.Errorf("step %d: %v, want %v", i, got, step.want)
		}
	}
}

func TestDelete(t *testing.T) {
	var m Map[string, int]
	m.Delete("a")
	m.Put("a", 1, 2)
	m.Delete("a")
	if got, ok := m.Get("a"); got != 0 || ok || m.Len() != 0 {
		t.Errorf("got %d, %t, and %d entries", got, ok, m.Len())
	}
}

func TestCycleAboveTheLimitMostlyHits(t *testing.T) {
	const limit, keys, rounds = 1000, 1050, 10
	var m Map[int, bool]
	hits := 0
	for i := range rounds * keys {
		if _, ok := m.Get(i % keys); ok {
			hits++
		}
		m.Put(i%keys, true, limit)
	}
	if hits < rounds*keys/2 {
		t.Errorf("%d of %d lookups hit", hits, rounds*keys)
	}
}
