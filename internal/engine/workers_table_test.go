package engine_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestOnlyAnExclusiveCounterGivesItsTokensAHome(t *testing.T) {
	for shared, home := range map[bool]string{true: "", false: memHome} {
		c := engine.Counter{Issuer: jobIssuerID, Number: 9, Home: memHome, Shared: shared}
		tok, err := c.Token("job", 5)
		if err != nil || tok.Issuer() != jobIssuerID || tok.Scope() != "job" || tok.Number() != 5 || tok.Home() != home {
			t.Errorf("%+v: got %v, %v", c, tok, err)
		}
		c.Issuer = engine.IssuerID{}
		if tok, err := c.Token("job", 5); !errors.Is(err, engine.ErrInvalid) || tok != (engine.Token{}) {
			t.Errorf("%+v: got %v, %v", c, tok, err)
		}
	}
}

func TestItemChangeIsAppliedOnlyToItsVersion(t *testing.T) {
	before := engine.ItemAttributes{"version": "1", "kept": "a", "removed": "b"}
	for ifVersion, want := range map[string]engine.ItemAttributes{"1": {"version": "2", "kept": "a"}, "0": before, "": before} {
		item := maps.Clone(before)
		change := engine.ItemChange{IfVersion: ifVersion, Set: engine.ItemAttributes{"version": "2"}, Remove: []string{"removed"}}
		if applied := change.Apply(item); applied != (ifVersion == "1") || !maps.Equal(item, want) {
			t.Errorf("if version %q: got %t, %v", ifVersion, applied, item)
		}
	}
}
