package scope

// This file checks a named scope that is given without prefixes, which it would need to be created.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// existing checks a scope that has a counter, and tests the stores. fence is the scope's under the root, as far as it can be read.
func (m *maker) existing(ctx context.Context, fence engine.ScopeState) error {
	if g, _ := m.rootGuard(ctx); g != nil {
		m.at = m.at.WithCounterAtHome(ctx, g.Home(), m.Name, fence.Issuer)
	}
	if err := m.checkNotNew(ctx); err != nil {
		return err
	}
	if err := m.MakeIssuer(ctx, m.at); err != nil {
		return err
	}
	made, refusal := m.checkScope(ctx, fence)
	switch {
	case refusal == nil:
		m.Made(made)
	case engine.ReasonOf(refusal) == "":
		return refusal
	}
	return cmp.Or(m.testWithIssuer(ctx), refusal) // the repair or the conversion of a refused scope needs a tested store
}

// checkNotNew refuses a name that has neither a counter nor traces, before a table is created for it.
func (m *maker) checkNotNew(ctx context.Context) (err error) {
	if m.at.Counters != "" || m.MayHaveIssuer(ctx) {
		c, err := m.readCounter(ctx)
		if c != nil || (err != nil && !isMissingTable(err)) {
			return err
		}
	}
	if m.usedAt, err = m.evidenceOfUse(ctx); unlessDenied(err) != nil {
		return fmt.Errorf("find out whether scope %s is new: %w", m.Name, err)
	}
	if m.usedAt != "" {
		return nil
	}
	prefix := m.examplePrefix()
	return usage.Errorf("scope %s does not exist, and a new scope needs the prefixes that it writes to; "+
		"for concurrent writers, run: s3fence init --workers --scope %[1]s %[2]s; "+
		"for one owner at a time, run: s3fence init --scope %[1]s --exclusive %[2]s", m.Name, prefix)
}

// examplePrefix returns the prefix for a command that creates the scope. It is never a whole bucket.
func (m *maker) examplePrefix() string {
	if len(m.given) == 0 {
		return "s3://BUCKET/PREFIX/"
	}
	bucket, prefix, _ := s3text.ParseURL(m.given[0])
	return s3text.ShellWord("s3://" + bucket + "/" + s3text.Folder(cmp.Or(prefix, "PREFIX")))
}

// readCounter returns the scope's counter, even a restored one, or nil if it has none.
func (m *maker) readCounter(ctx context.Context) (*issuer.Counter, error) {
	iss, err := m.at.Issuer(ctx)
	if err != nil {
		return nil, err
	}
	plan, err := peekCounter(ctx, iss, m.Name)
	return plan.Before, err
}

// checkScope refuses a scope in which nobody can write. The caller does not need read access to the store.
func (m *maker) checkScope(ctx context.Context, fence engine.ScopeState) (Made, error) {
	iss, err := m.at.Issuer(ctx)
	if err != nil {
		return Made{}, err
	}
	where := cmp.Or(dynamo.Of(iss).String(), "this issuer")
	c, err := tableOf(iss).ReadCounter(ctx, m.Name)
	switch {
	case errors.Is(err, engine.ErrNoCounter) && m.usedAt != "":
		return Made{}, &engine.Refusal{
			Reason: engine.ErrIssuerRefuses, URL: "scope " + m.Name,
			Detail: "it has no counter at " + where + ", but it is not new, as " + m.usedAt + " shows",
			Cures:  []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: m.Name}},
		}
	case err != nil:
		return Made{}, err
	}

	if c.Home != "" {
		m.at.Home = c.Home
		if fence, err = m.fenceAtHome(ctx); err != nil {
			return Made{}, err
		}
	}
	made := Made{Name: m.Name, Issuer: c.Issuer, Home: c.Home, Workers: c.Shared}
	switch f := fence.Exclusive; {
	case engine.IsLeft(fence.Claim):
		return made, engine.CheckLeft(fence.Claim)
	case fence.Issuer != engine.IssuerID{} && fence.Issuer != c.Issuer:
		return made, &engine.Refusal{
			Reason: engine.ErrIssuerMismatch, URL: "scope " + m.Name,
			Detail: fence.URL + " belongs to another counter than the one at " + where,
			Cures:  []engine.Cure{{Kind: engine.CureOtherIssuer}, {Kind: engine.CureReconcileGone, Scope: m.Name, Issuer: fence.Issuer}},
		}
	case f != nil && f.Workers && f.Number == 0:
		return made, unfinished(f)
	case c.Home == "" && c.Shared:
		return made, unfinishedNamed(m.Name, "PREFIX...")
	case c.Home == "":
		return made, engine.Unconverted(m.Name, c.Issuer)
	case f != nil && f.Workers:
		made.Owns = f.Owns
		made.Counters = m.at.Counters
	}
	return made, nil
}

// fenceAtHome reads the fence under the counter's home, and refuses one that is lost or damaged. Nothing is created, so a
// store that can't be read is no reason to fail.
func (m *maker) fenceAtHome(ctx context.Context) (none engine.ScopeState, err error) {
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	g, _ := m.rootGuard(ctx)
	if g == nil {
		return none, nil
	}
	fence, err := g.ScopeState(ctx, m.at.Home, m.Name)
	if reason := engine.ReasonOf(err); reason == engine.ErrFenceLost || reason == engine.ErrCorruptRecord {
		return none, err
	}
	return fence, nil
}

// evidenceOfUse returns the URL of the scope's fence, or else of a trace. It is empty if there is neither.
func (m *maker) evidenceOfUse(ctx context.Context) (string, error) {
	g, err := m.rootGuard(ctx)
	if g == nil {
		return "", err
	}
	state, err := g.ScopeState(ctx, "", m.Name)
	switch {
	case state.Issuer != engine.IssuerID{}:
		return state.URL, nil
	case err != nil && engine.ReasonOf(err) == "" && !errors.Is(err, engine.ErrDenied):
		return "", err
	}
	places := m.given
	if len(places) == 0 {
		places = []string{g.Home()}
	}
	t, err := m.traced(ctx, places)
	if t == nil {
		return "", err
	}
	return t.URL, nil
}
