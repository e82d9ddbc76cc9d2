package engine

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The first call takes two seconds. A second caller arrives meanwhile, and its own call would succeed.
func TestJointCallIsShared(t *testing.T) {
	for name, c := range map[string]struct {
		first                       error
		firstTimeout, secondTimeout time.Duration
		want                        error
		calls                       int
	}{
		"a success":                      {nil, time.Hour, time.Hour, nil, 1},
		"a failure":                      {errDown, time.Hour, time.Hour, errDown, 1},
		"not the first caller's timeout": {errDown, time.Second, time.Hour, nil, 2},
		"until the second's timeout":     {nil, time.Hour, time.Second, context.DeadlineExceeded, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j := newJointCall()
				calls := 0
				succeeded := make(chan struct{}, 2)
				do := func(timeout time.Duration, result error) error {
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()
					return j.do(ctx, func() bool { return len(succeeded) > 0 }, func() error {
						calls++
						time.Sleep(2 * time.Second)
						if result == nil {
							succeeded <- struct{}{}
						}
						return result
					})
				}
				first := make(chan error)
				go func() { first <- do(c.firstTimeout, c.first) }()
				synctest.Wait()
				second := do(c.secondTimeout, nil)
				if err := <-first; !errors.Is(err, c.first) || !errors.Is(second, c.want) || calls != c.calls {
					t.Errorf("got %v and %v after %d calls", err, second, calls)
				}
				if err := do(time.Hour, nil); err != nil {
					t.Errorf("a later caller got %v", err)
				}
			})
		})
	}
}

func TestJointCallThatIsNotNeededDoesNotWait(t *testing.T) {
	j := newJointCall()
	j.gate <- struct{}{}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := j.do(ended, func() bool { return true }, func() error { return errDown }); err != nil {
		t.Error(err)
	}
}

// The result of a call can be out of date by the time that the next caller has its turn.
func TestJointCallIsRepeatedIfItIsStillNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJointCall()
		never := func() bool { return false }
		go j.do(t.Context(), never, func() error {
			time.Sleep(time.Second)
			return nil
		})
		synctest.Wait()
		if err := j.do(t.Context(), never, func() error { return errDown }); !errors.Is(err, errDown) {
			t.Errorf("got %v, want the error of its own call", err)
		}
	})
}
