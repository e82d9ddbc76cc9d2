package engine

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestTogetherEndsItsFindersBeforeItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := func(_ context.Context, yield func(int, error) bool) { yield(1, nil) }
		wanted := true
		second := func(ctx context.Context, yield func(int, error) bool) {
			<-ctx.Done()
			time.Sleep(time.Second)
			wanted = yield(2, nil)
		}
		for range together(t.Context(), first, second) {
			break
		}
		if wanted {
			t.Error("the second finder is still running, or was told to go on")
		}
	})
}

func TestEachScopeEndsAtAnErrorOrWhenTold(t *testing.T) {
	scopes := func(yield func(string, error) bool) {
		for _, scope := range []string{"first", "second", "damaged", "last"} {
			if !yield(scope, nil) {
				return
			}
		}
	}
	read := func(scope string) (*string, error) {
		if scope == "damaged" {
			return &scope, errors.New(scope)
		}
		return &scope, nil
	}
	for goOn, want := range map[bool][]string{false: {"first"}, true: {"first", "second", "damaged"}} {
		var got []string
		eachScope(scopes, read)(func(scope *string, _ error) bool {
			got = append(got, *scope)
			return goOn
		})
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestEachScopeYieldsNoEarlierResultWithAnError(t *testing.T) {
	scopes := func(yield func(string, error) bool) {
		for range 40 {
			yield("job", nil)
		}
		yield("", ErrDenied)
	}
	for scope, err := range eachScope(scopes, func(scope string) (*string, error) { return &scope, nil }) {
		if (scope == nil) == (err == nil) {
			t.Errorf("got %v with the error %v", scope, err)
		}
	}
}
