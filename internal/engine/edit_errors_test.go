package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestEditsOwnErrorDoesNotBlameTheStore(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		for key, tok := range map[string]engine.Token{"out/k": e.token(1), "shared": e.sharedToken(1)} {
			for _, own := range []error{engine.ErrNotFound, engine.ErrPreconditionFailed, engine.ErrExpired, engine.ErrUnsupported} {
				_, err := e.guard(nil).Edit(e.Context(), tok, key, func(context.Context, *engine.Editing) ([]byte, error) {
					return nil, fmt.Errorf("read the input: %w", own)
				}, nil)
				if !errors.Is(err, own) || engine.ReasonOf(err) != "" {
					e.Errorf("%s: %v", key, err)
				}
			}
		}
	})
}

func TestLargeEditIsNotStaged(t *testing.T) {
	large := strings.Repeat("x", 6*mib)
	edit := func(context.Context, *engine.Editing) ([]byte, error) { return []byte(large), nil }
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.is(errorOf(g.Edit(e.Context(), e.token(1), "out/asked", edit, &engine.EditOptions{PutOptions: engine.PutOptions{Stage: true}})), nil)
		e.holds("out/asked", large)

		conflicts := 2 // after which a Put would be staged
		e.store.SwapBefore(func(op, _ string) error {
			if op != "complete" || conflicts == 0 {
				return nil
			}
			conflicts--
			return engine.ErrConflict
		})
		e.is(errorOf(g.Edit(e.Context(), e.token(1), "out/contested", edit, nil)), nil)
		e.holds("out/contested", large)
		noUploads(e.T, e.store)
	})
}
