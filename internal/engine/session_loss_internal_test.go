package engine

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// Only a higher number of the session's own scope and counter ends the session.
func TestSessionReportsThatItWasFencedOut(t *testing.T) {
	record := func(issuer byte, scope string, n int64) *Record {
		return &Record{Issuer: IssuerID{issuer}, Scope: scope, Number: n}
	}
	own, newer := record(1, "s", 5), record(1, "s", 6)
	atFence := Refusal{Reason: ErrStale, Claim: newer, Held: own}
	atObject := Refusal{Reason: ErrStale, Held: newer}
	for name, tt := range map[string]struct {
		err  error
		want []Refusal
	}{
		"a newer claim":         {fmt.Errorf("put: %w", &atFence), []Refusal{atFence}},
		"a newer object":        {&atObject, []Refusal{atObject}},
		"after a lost request":  {&Refusal{Reason: ErrOutcomeUnknown, Err: &atFence}, []Refusal{atFence}},
		"only a lost request":   {err: &Refusal{Reason: ErrOutcomeUnknown, Err: errDown}},
		"another reason":        {err: &Refusal{Reason: ErrFenceLost, Held: newer, Err: &atFence}},
		"no record":             {err: &Refusal{Reason: ErrStale}},
		"its own later write":   {err: &Refusal{Reason: ErrStale, Held: own}},
		"another counter":       {err: &Refusal{Reason: ErrStale, Held: record(2, "s", 6)}},
		"another scope":         {err: &Refusal{Reason: ErrStale, Held: record(1, "other", 6)}},
		"an error of the store": {err: errDown},
		"success":               {},
	} {
		var told []Refusal
		s := unclaimedSession(SessionOptions{})
		for _, listener := range []func(Refusal){nil, func(r Refusal) { told = append(told, r) }} {
			s.g = New(unaskedStore{}, &Options{FencedOut: listener})
			if err := s.Do(t.Context(), "k", func(Token, int64) error { return tt.err }); err != tt.err {
				t.Errorf("%s: got %v", name, err)
			}
		}
		if !reflect.DeepEqual(told, tt.want) {
			t.Errorf("%s: told %+v, want %+v", name, told, tt.want)
		}
	}
}

// A write that ends because its Owner has lost the scope says so, whether it was running or waiting for its key.
func TestCancelledWriteOfASessionNamesTheLoss(t *testing.T) {
	s := unclaimedSession(SessionOptions{})
	ctx, lose := context.WithCancelCause(t.Context())
	defer lose(nil)
	var waiting error
	running := s.Do(ctx, "k", func(Token, int64) error {
		lose(rules.MarkLoss(ErrStale))
		waiting = s.Do(ctx, "k", func(Token, int64) error { return nil })
		return ctx.Err()
	})
	for _, err := range []error{running, waiting} {
		if !errors.Is(err, context.Canceled) || !errors.Is(err, ErrStale) {
			t.Errorf("got %v", err)
		}
	}
}
