package gateway_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A job may have its credentials from a profile or a role, and then has no keys in its variables.
func TestHintForOtherKeysNamesNoVariable(t *testing.T) {
	o := localFixture(t).owner(t)
	other := o.key
	other.Access = "ANOTHERROLE"
	_, err := o.client(other).ListBuckets(t.Context(), nil)
	refused(t, err, "InvalidAccessKeyId", "use the default credentials")
	if strings.Contains(err.Error(), "AWS_") {
		t.Error(err)
	}
}

// A gateway needs a session, which a shared scope's token does not get.
func TestSharedScopeHasNoSession(t *testing.T) {
	w := localFixture(t)
	g := engine.New(w.store, nil)
	tok, err := g.Issue(t.Context(), w.issuer, "shared")
	must(t, err)
	if _, err := g.ResumeSession(t.Context(), tok, nil); !errors.Is(err, engine.ErrForWorkers) {
		t.Error(err)
	}
}
