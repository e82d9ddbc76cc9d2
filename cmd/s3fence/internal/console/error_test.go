package console

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

func TestErrorText(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want string
	}{
		{fmt.Errorf("get k: %w", context.DeadlineExceeded), "get k: timed out"},
		{fmt.Errorf("get job: context canceled.log: %w", context.Canceled), "get job: context canceled.log: canceled"},
		{errors.New("no such key: job: context canceled"), "no such key: job: context canceled"},
	} {
		if got := ErrorText(tt.err); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}
