package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// newSilentTally returns a Tally whose output is discarded.
func newSilentTally() *Tally {
	out := &Output{Stdout: io.Discard, Stderr: io.Discard}
	proc := NewProcess(out)
	proc.Root = Declare(traits.Command{}, new(cobra.Command))
	proc.Cmd = proc.Root
	return NewTally(NewReporter(NewScopes(NewStores(new(Settings), out, proc))), "rm", "s3://bucket/", nil)
}

// The exit code of several objects: 16, then 10, then the first.
func TestWorst(t *testing.T) {
	first, second := errors.New("first"), fmt.Errorf("second: %w", engine.ErrUnfenced)
	stale := &engine.Refusal{Reason: engine.ErrStale}
	unknown := &engine.Refusal{Reason: engine.ErrOutcomeUnknown}
	for _, tt := range []struct {
		name string
		errs []error // of the objects 0, 1, ...
		want error
	}{
		{"the first", []error{nil, first, second}, first},
		{"stale", []error{first, stale, second}, stale},
		{"unknown", []error{stale, unknown, first}, unknown},
		{"none", []error{nil, nil}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, backwards := range []bool{false, true} { // objects end in any order
				got := newSilentTally()
				for i := range tt.errs {
					if backwards {
						i = len(tt.errs) - 1 - i
					}
					if err := tt.errs[i]; err != nil {
						got.Fail(i, err)
					}
				}
				if got.Worst() != tt.want {
					t.Errorf("backwards=%v: %v, want %v", backwards, got.Worst(), tt.want)
				}
			}
		})
	}
}

func TestOutageEndsABatch(t *testing.T) {
	t.Parallel()
	tally := newSilentTally()
	ForEach(t.Context(), tally, 1, false, pool.Items(slices.Values(make([]int, 100))), func(context.Context, int) Result {
		return Result{Outcome: "failed", Err: pool.ErrGaveUp}
	})
	if counts := tally.counts; counts["failed"] != 8 || tally.Worst() == nil {
		t.Errorf("%v, %v", counts, tally.Worst())
	}
}
