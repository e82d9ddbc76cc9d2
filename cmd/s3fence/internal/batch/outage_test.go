package batch_test

import (
	"context"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/batch"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/sentinel"
)

type noOutput struct{}

func (noOutput) Show(batch.Result) error { return nil }
func (noOutput) Report(error)            {}
func (noOutput) Hint(string, error)      {}

func TestOutageEndsABatch(t *testing.T) {
	t.Parallel()
	tally := &batch.Tally{Out: noOutput{}, Badness: func(err error) int {
		if err == nil {
			return 0
		}
		return 1
	}}
	batch.Run(t.Context(), tally, 1, false, pool.Items(slices.Values(make([]int, 100))), func(context.Context, int) batch.Result {
		return batch.Result{Outcome: "failed", Err: sentinel.ErrGaveUp}
	})
	if counts, _ := tally.Counts(); counts["failed"] != 8 || tally.Worst() == nil {
		t.Errorf("%v, %v", counts, tally.Worst())
	}
}
