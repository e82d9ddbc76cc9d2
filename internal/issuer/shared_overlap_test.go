package issuer_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// Another scope takes one of two prefixes while a scope is being created. The unfinished fence keeps that prefix, so it must
// get no floor, even from a call that names only the other prefix.
func TestScopeWithAContestedPrefixGetsNoFloor(t *testing.T) {
	withEachIssuer(t, func(w *world) {
		const contested = "s3://one-bucket/contested/"
		w.onStep(func(what string, apply func() error) error {
			if strings.HasPrefix(what, "put ") && !strings.Contains(what, "/counters/") {
				w.onStep(nil)
				w.mustInit("other", contested)
			}
			return apply()
		})
		if _, err := w.init("uploads", w.options(out, contested)); !errors.Is(err, engine.ErrScopeMismatch) {
			w.Fatalf("with both prefixes: %v", err)
		}

		if made, err := w.init("uploads", w.options(out)); !errors.Is(err, engine.ErrScopeMismatch) {
			w.Errorf("with one prefix: %+v, %v", made.Fence, err)
		}
		if tok, err := w.guard(one).Issue(w.Context(), w.open(), "uploads"); err == nil {
			w.deletes(w.issue("other"), one, "contested/key")
			w.puts(tok, one, "contested/key", engine.ErrScopeMismatch)
		}
	})
}
