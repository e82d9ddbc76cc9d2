package calls

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestRepeatsOnlyALaterAttemptOfTheSameWrite(t *testing.T) {
	for name, c := range map[string]struct {
		earlier []int // the attempt numbers
		answer  answer
		changed bool
		number  int
		id      byte
		want    bool
	}{
		"a retry":                {earlier: []int{1}, answer: lands, number: 2, id: 1, want: true},
		"a retry of a lost one":  {earlier: []int{1}, answer: lost, number: 2, id: 1, want: true},
		"the same attempt":       {earlier: []int{2}, answer: lands, number: 2, id: 1},
		"an earlier attempt":     {earlier: []int{2}, answer: lands, number: 1, id: 1},
		"another write's id":     {earlier: []int{1}, answer: lands, number: 2, id: 9},
		"after a refusal":        {earlier: []int{1}, answer: answer{err: errExists}, number: 2, id: 1},
		"after a change of tags": {earlier: []int{1}, answer: lands, changed: true, number: 2, id: 1},
		"calls that look alike":  {earlier: []int{1, 1}, answer: lost, number: 2, id: 2},
	} {
		var w keyFixture
		for _, n := range c.earlier {
			_, _ = w.table.Write(t.Context(), &w, w.request(Request{Number: n}, c.answer))
		}
		if c.changed {
			w.table.NoteChange()
		}
		if got := w.table.Repeats("", c.number, engine.WriteID{c.id}); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
		if w.table.Repeats("", c.number, engine.WriteID{c.id}) {
			t.Errorf("%s: one attempt counts twice", name)
		}
	}
}

func TestResultIsNotReplayedAfterARepetitionInDoubt(t *testing.T) {
	var w keyFixture
	_, _ = w.table.Write(t.Context(), &w, w.request(Request{Number: 1}))
	overwritten(&w)
	_, _ = w.table.Write(t.Context(), &w, w.request(Request{Number: 2}, lost))
	if res, err := w.table.Write(t.Context(), &w, w.request(Request{Number: 3, Conditional: true})); err != nil || res.Outcome != engine.Created {
		t.Errorf("got %q, %v", res.Outcome, err)
	}
}
