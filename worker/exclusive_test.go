package worker_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

func TestExclusiveScopeIsRefused(t *testing.T) {
	w, g, l := open(t)
	if _, err := issuer.InitExclusive(t.Context(), g, l, "scope", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}}); err != nil {
		t.Fatal(err)
	}
	const cure = "use a shared scope"
	if _, err := w.Begin(t.Context(), "A"); !errors.Is(err, guard.ErrIssuerRefuses) || !strings.Contains(err.Error(), cure) {
		t.Errorf("begin: %v", err)
	}
	tok, err := l.Issue(t.Context(), "scope")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.BeginWith(tok, "A").Put(t.Context(), "out/a", guard.Bytes(nil), nil); !errors.Is(err, guard.ErrInvalid) || !strings.Contains(err.Error(), cure) {
		t.Errorf("put: %v", err)
	}
	if claim, err := g.Claimed(t.Context(), "scope"); claim != nil || err != nil {
		t.Errorf("the scope is claimed: %v, %v", claim, err)
	}
}
