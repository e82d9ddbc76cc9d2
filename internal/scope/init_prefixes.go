package scope

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// checkNewPrefixes refuses the prefixes that the scope must not gain. It runs before the store test, which writes.
func (m *maker) checkNewPrefixes(ctx context.Context) error {
	gained, err := m.newPrefixes(ctx)
	if err != nil {
		return err
	}
	return m.checkBucketNames(ctx, gained)
}

// newPrefixes returns the given prefixes that the scope does not own yet, unless [maker.checkAllListed] refuses them.
func (m *maker) newPrefixes(ctx context.Context) ([]string, error) {
	if len(m.Owns) == 0 { // an existing numbered scope
		return nil, nil
	}
	has, err := m.ownedPrefixes(ctx)
	if err != nil {
		return nil, err
	}
	return notCovered(m.Owns, has), m.checkAllListed(has)
}

// checkAllListed refuses a call that adds a prefix to those that the scope has, and omits one of them, as a set-up
// script does that runs for staging and for production. The Guard repeats it for the fence that it is about to
// replace, because such scripts may run concurrently.
func (m *maker) checkAllListed(has []string) error {
	gained := notCovered(m.Owns, has)
	omitted := notCovered(has, m.Owns)
	if len(gained) == 0 || len(omitted) == 0 {
		return nil
	}
	all := "an --exclusive for each prefix"
	if m.Workers {
		all = "all prefixes"
	}
	return engine.WithCures(
		&engine.Refusal{
			Reason: engine.ErrScopeMismatch, URL: gained[0],
			Detail: "scope " + m.Name + " already owns " + strings.Join(omitted, " and ") + ", which this command does not list",
		},
		engine.Fix("if this is another job or environment, give it its own name with --scope"),
		engine.Fix("to add the prefix to that scope permanently, repeat the command with "+all+" that the scope owns"))
}

// ownedPrefixes returns the prefixes that the scope's fence lists, if it has one.
func (m *maker) ownedPrefixes(ctx context.Context) ([]string, error) {
	g, err := m.rootGuard(ctx)
	if err != nil {
		return nil, err
	}
	state, err := g.ScopeState(ctx, "", m.Name)
	if restored, ok := errors.AsType[engine.MisdatedFence](err); ok {
		return restored.Fence.Owns, nil
	}
	switch {
	case state.Exclusive != nil:
		return state.Exclusive.Owns, nil
	case err != nil && engine.ReasonOf(err) == "": // creating the scope reports a damaged fence
		return nil, fmt.Errorf("find out whether scope %s is new: %w", m.Name, err)
	}
	return nil, nil
}

// notCovered returns the URLs that are under none of the prefixes.
func notCovered(urls, prefixes []string) []string {
	return slices.DeleteFunc(slices.Clone(urls), func(url string) bool { return owned.Covers(prefixes, url) })
}
