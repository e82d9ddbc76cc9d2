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
		for tok, g := range map[engine.Token]*engine.Guard{e.token(1): e.guard(nil), token(e.T, 1): newGuard(e.store)} {
			for _, own := range []error{engine.ErrNotFound, engine.ErrPreconditionFailed, engine.ErrExpired, engine.ErrUnsupported} {
				_, err := g.Edit(e.Context(), tok, "out/k", func(context.Context, *engine.Editing) ([]byte, error) {
					return nil, fmt.Errorf("read the input: %w", own)
				}, nil)
				if !errors.Is(err, own) || engine.ReasonOf(err) != "" {
					e.Errorf("%s: %v", tok, err)
				}
			}
		}
	})
}

func TestLargeEditIsNotStaged(t *testing.T) {
	large := testWriteID.String() + strings.Repeat("x", 6*mib)
	edit := func(context.Context, *engine.Editing) ([]byte, error) { return []byte(large), nil }
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		g := e.guard(nil)
		e.is(errorOf(g.Edit(e.Context(), e.token(1), "out/asked", edit, &engine.EditOptions{PutOptions: engine.PutOptions{Stage: true, WriteID: testWriteID}})), nil)
		e.holds("out/asked", large)

		conflicts := 2 // after which a Put would be staged
		e.store.SwapBefore(func(op, _ string) error {
			if op != "complete" || conflicts == 0 {
				return nil
			}
			conflicts--
			return engine.ErrConflict
		})
		e.is(errorOf(g.Edit(e.Context(), e.token(1), "out/contested", edit, &engine.EditOptions{PutOptions: engine.PutOptions{WriteID: testWriteID}})), nil)
		e.holds("out/contested", large)
		noUploads(e.T, e.store)
	})
}
