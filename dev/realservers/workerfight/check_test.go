//go:build unix

package workerfight

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// A journal has what the workers have reported, and which of them have sent deletes.
type journal struct {
	mu      sync.Mutex
	entries []entry
	// senders has the workers, in order, whose DELETE has returned a marker's id. MinIO adds no marker on top of another.
	senders map[string][]string
}

type entry struct {
	worker string
	report
}

func (j *journal) add(worker string, r report) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entry{worker, r})
}

func (j *journal) addDelete(version, worker string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.senders == nil {
		j.senders = make(map[string][]string)
	}
	j.senders[version] = append(j.senders[version], worker)
}

// about returns the entries of an output.
func (j *journal) about(o output) []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(j.entries), func(e entry) bool { return e.output != o })
}

// deletes returns a step for each DELETE that has returned the marker id. entries are those of its key. A marker has no
// record, so the token may be that of any delete by the same process that has not reported another marker.
func (j *journal) deletes(entries []entry, id string) (steps []step) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, worker := range j.senders[id] {
		s := step{id: id, deletes: true}
		for _, e := range entries {
			switch {
			case e.worker != worker:
			case e.What == deleting:
				for n := e.Lowest; n <= e.Highest; n++ {
					s.numbers = append(s.numbers, n)
				}
			case e.Version != "" && e.Version != id:
				s.numbers = slices.DeleteFunc(s.numbers, e.allows)
			}
		}
		steps = append(steps, s)
	}
	return steps
}

// checkMirrored compares an output with its input.
func (f *fight) checkMirrored(name string) {
	input, _, err := read(f.Context(), f.plain, f.Bucket, "in/"+name)
	f.check(err)
	o := f.outputOf(name)
	got, _, err := read(f.Context(), f.plain, o.Bucket, o.Key)
	f.check(err)
	if !bytes.Equal(got, convert(input)) { // no input is empty
		f.Errorf("all events are handled, but the input %q holds %q, and its output holds %.20q", name, input, got)
	}
}

// A step is one write in the history of an output.
type step struct {
	id      string // of its version
	deletes bool
	// numbers are those of the tokens that may have made it, in ascending order.
	numbers []int64
}

// checkHistory checks that a key's number has never decreased, and that each write that was reported as applied exists.
func (f *fight) checkHistory(o output) {
	entries := f.journal.about(o)
	history := f.history(o, entries)
	if at := firstStale(history); at >= 0 {
		f.Errorf("%s: an older write has followed a newer one: %s", o, describe(history[:at+1]))
	}
	for _, e := range entries {
		outcome := engine.Outcome(e.Outcome)
		// MinIO adds no marker to a key that has never existed.
		applied := outcome == engine.Created || outcome == engine.Replaced || (outcome == engine.Removed && e.Version != "")
		if applied && !slices.ContainsFunc(history, e.made) {
			f.Errorf("%s: %s has reported %+v, which is not in %s", o, e.worker, e.report, describe(history))
		}
	}
}

// made reports whether v is the result of the entry's write.
func (e entry) made(v step) bool {
	return slices.ContainsFunc(v.numbers, e.allows) && (e.Version == "" || e.Version == v.id)
}

// history returns the writes of a key, the oldest first.
func (f *fight) history(o output, entries []entry) (history []step) {
	store := front.Unseal(s3store.New(f.plain, o.Bucket, nil))
	for l, err := range store.List(f.Context(), engine.ListOptions{Prefix: o.Key, Versions: true}) {
		f.check(err)
		f.tally.add("version checked")
		if l.DeleteMarker {
			history = append(f.journal.deletes(entries, l.ID), history...)
			continue
		}
		object, err := store.Head(f.Context(), o.Key, engine.HeadOptions{VersionID: l.ID})
		f.check(err)
		record, err := engine.ParseRecord(object.Metadata[engine.RecordKey])
		f.check(err)
		history = slices.Insert(history, 0, step{id: l.ID, numbers: []int64{record.Number}})
	}
	return history
}

// firstStale returns the index of the first step that must be older than one before it, or -1.
func firstStale(history []step) int {
	var highest int64
	for i, v := range history {
		at, _ := slices.BinarySearch(v.numbers, highest)
		if at == len(v.numbers) {
			return i
		}
		highest = v.numbers[at]
	}
	return -1
}

func describe(history []step) string {
	var steps []string
	for _, v := range history {
		verb := "put"
		if v.deletes {
			verb = "delete"
		}
		steps = append(steps, fmt.Sprint(verb, " ", v.numbers))
	}
	return strings.Join(steps, ", ")
}

func TestFirstStale(t *testing.T) {
	for _, tt := range []struct {
		numbers [][]int64
		want    int
	}{
		{[][]int64{{1}, {3}, {3}, {4}}, -1},
		{[][]int64{{1}, {3}, {2}, {4}}, 2},
		{[][]int64{{3}, {2, 4, 9}, {5}}, -1},
		{[][]int64{{3}, {2, 9}, {5}}, 2},
		{[][]int64{{3}, {1, 2}}, 1},
		{[][]int64{{3}, {}}, 1}, // a delete that no worker has announced
	} {
		var history []step
		for _, numbers := range tt.numbers {
			history = append(history, step{numbers: numbers})
		}
		if got := firstStale(history); got != tt.want {
			t.Errorf("%v: %d, want %d", tt.numbers, got, tt.want)
		}
	}
}
