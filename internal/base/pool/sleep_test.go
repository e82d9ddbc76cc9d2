package pool

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	for _, tt := range []struct {
		d, timeout, want time.Duration
		err              error
	}{
		{time.Second, time.Minute, time.Second, nil},
		{time.Minute, time.Second, time.Second, context.DeadlineExceeded},
		{0, 0, 0, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			begun := time.Now()
			err := Sleep(ctx, tt.d)
			if got := time.Since(begun); got != tt.want || !errors.Is(err, tt.err) {
				t.Errorf("%+v: got %v after %v", tt, err, got)
			}
		})
	}
}
