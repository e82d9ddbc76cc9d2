package cli

import (
	"errors"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/batch"
	"github.com/s3fence/s3fence/internal/engine"
)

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
				got := batch.Tally{Out: silent{}, Badness: badness}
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

// silent is an output that shows nothing.
type silent struct{}

func (silent) Show(batch.Result) error { return nil }

func (silent) Report(error) {}

func (silent) Hint(string, error) {}
