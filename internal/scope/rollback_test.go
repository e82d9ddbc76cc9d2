package scope_test

import (
	"context"
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// countingPeeker is a counter that records how often it is read.
type countingPeeker struct {
	id    engine.IssuerID
	last  int64
	err   error
	reads int
}

func (p *countingPeeker) Peek(context.Context, string) (engine.IssuerID, int64, error) {
	p.reads++
	return p.id, p.last, p.err
}

// The counter is read once, however many objects are refused. A run may have thousands.
func TestRollbackCheck(t *testing.T) {
	id, other := engine.IssuerID{1}, engine.IssuerID{2}
	tok, err := engine.NewToken(id, "s", 5)
	if err != nil {
		t.Fatal(err)
	}
	of := func(n int64) *engine.Record { return &engine.Record{Issuer: id, Scope: "s", Number: n} }
	for _, tt := range []struct {
		name  string
		at    countingPeeker
		held  []*engine.Record
		want  []bool
		reads int
	}{
		{"taken meanwhile", countingPeeker{id: id, last: 9}, []*engine.Record{of(6), of(9), of(7)}, []bool{false, false, false}, 1},
		{"gone back", countingPeeker{id: id, last: 5}, []*engine.Record{of(8), of(7), of(6)}, []bool{true, true, true}, 1},
		{"both", countingPeeker{id: id, last: 7}, []*engine.Record{of(8), of(7), of(9)}, []bool{true, false, true}, 1},
		{"given twice", countingPeeker{id: id, last: 5}, []*engine.Record{of(5)}, []bool{true}, 0},
		{"lower", countingPeeker{id: id, last: 5}, []*engine.Record{of(4), nil}, []bool{false, false}, 0},
		{"another counter's", countingPeeker{id: id, last: 5}, []*engine.Record{{Issuer: other, Scope: "s", Number: 8}, {Issuer: id, Scope: "t", Number: 8}}, []bool{false, false}, 0},
		{"recreated", countingPeeker{id: other, last: 5}, []*engine.Record{of(8)}, []bool{false}, 1},
		{"left meanwhile", countingPeeker{id: id, last: 5}, []*engine.Record{of(1<<63 - 1)}, []bool{false}, 1},
		{"out of reach", countingPeeker{err: errors.New("no answer")}, []*engine.Record{of(8), of(9)}, []bool{false, false}, 1},
	} {
		c := scope.RollbackCheck{Token: tok, Counter: &tt.at}
		for i, held := range tt.held {
			if got, _ := c.WentBack(t.Context(), held); got != tt.want[i] {
				t.Errorf("%s: %d: %v", tt.name, i, got)
			}
		}
		if tt.at.reads != tt.reads {
			t.Errorf("%s: looked %d times, want %d", tt.name, tt.at.reads, tt.reads)
		}
	}
	if back, _ := new(scope.RollbackCheck).WentBack(t.Context(), of(8)); back {
		t.Error("without a token taken")
	}
}
