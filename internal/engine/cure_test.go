package engine_test

import (
	"errors"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestCureWords(t *testing.T) {
	if got := (engine.Cure{Kind: engine.CureMakeScope, Scope: "nightly"}).String(); got != "if scope nightly is new, create its counter" {
		t.Error(got)
	}
}

func TestAttachedCuresReplaceEarlierOnes(t *testing.T) {
	err := engine.WithCures(engine.WithCures(engine.ErrStale, engine.Cure{Kind: engine.CureStop}), engine.Cure{Kind: engine.CureWait})
	if got := engine.AttachedCures(err); len(got) != 1 || got[0].Kind != engine.CureWait {
		t.Errorf("got %v", got)
	}
	if !errors.Is(err, engine.ErrStale) || err.Error() != engine.ErrStale.Error() {
		t.Errorf("the error has become %v", err)
	}
}
