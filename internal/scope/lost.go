package scope

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// A scope's list of owners outlasts its fence. It shows whether the scope was left, but not what the scope owned.

// ReadOwners is [engine.Guard.Owners] for a caller that uses the list as evidence. A damaged list shows nothing, and
// the next claim replaces it, so it counts as empty.
func ReadOwners(ctx context.Context, g *engine.Guard, home, name string) ([]engine.Owner, error) {
	owners, err := g.Owners(ctx, home, name)
	if errors.Is(err, engine.ErrDamagedOwners) {
		return nil, nil
	}
	return owners, err
}

// RecordedLeave returns the claim that ended a scope, according to its list of owners. It is nil if the list has no
// such claim, is damaged, or may not be read. home is as for [engine.Guard.Owners].
func RecordedLeave(ctx context.Context, g *engine.Guard, home, name string) (*engine.Record, error) {
	owners, err := ReadOwners(ctx, g, home, name)
	if errors.Is(err, engine.ErrDenied) {
		return nil, nil
	}
	if len(owners) == 0 {
		return nil, err
	}
	last := &engine.Record{Issuer: owners[0].Issuer, Scope: name, Number: owners[0].Number, Sequence: 1, State: engine.Live}
	if !engine.IsLeft(last) {
		return nil, nil
	}
	return last, nil
}

// lostInUse returns the scope of t, if t is the list of owners of a scope that lost its fence before it was left.
// url is the prefix whose traces t is among.
func lostInUse(t *engine.Trace, url string) *engine.LostWriter {
	home, isList := strings.CutSuffix(t.URL, engine.ScopeKey("", "claims", t.Scope))
	if !isList || engine.IsLeft(&t.Record) || scopename.Generation(t.Scope, url) > 0 {
		return nil
	}
	return &engine.LostWriter{Scope: t.Scope, Home: home, Object: url, Numbered: t.Issuer.Numbered()}
}

// repairCure returns the fix that rebuilds the fence of a scope, for a user who has configured root, if any.
func repairCure(lost engine.LostWriter, root string) engine.Cure {
	c := engine.Cure{Kind: CureRebuildOther, Scope: lost.Scope}
	if lost.Numbered {
		c.Issuer = engine.NumberedIssuer()
	}
	if home := cmp.Or(root, scopename.Top(lost.Object)); lost.Home != strings.TrimSuffix(home, "/")+"/" {
		c.Root = lost.Home
	}
	if url, ok := scopename.URL(lost.Scope, lost.Object); ok {
		c.Scope = url
	}
	return c
}

// withRepair attaches a fix to err, if err refuses a prefix because of a scope that has lost its fence.
func (m *maker) withRepair(err error) error {
	if lost, ok := errors.AsType[engine.LostWriter](err); ok {
		cures := []engine.Cure{repairCure(lost, m.configured.Root)}
		if _, ofURL := scopename.Bucket(lost.Scope); !ofURL {
			cures = append(cures, engine.Fix("if that scope has never had prefixes, convert or leave it instead; see docs/convert.md"))
		}
		return engine.WithCures(err, cures...)
	}
	return err
}

// lostSuccessor returns a sentence and its fix if the URL's scope was left, but [Scope.FindLost] has found that it
// may have been replaced. Otherwise the sentence is "".
func (s *Scope) lostSuccessor() (text string, fix engine.Cure) {
	if s.lostOther == nil || s.Fence == nil || !engine.IsLeft(s.Fence.Claim()) {
		return "", engine.Cure{}
	}
	return "scope " + s.lostOther.Scope + " has lost its fence, and may have taken over " + s.URL, repairCure(*s.lostOther, s.Home)
}

// WarnOfLostSuccessor warns if [Scope.FindLost] has found that the URL's scope, which was left, may have been replaced.
func (s *Scope) WarnOfLostSuccessor(ctx context.Context, at site.Site) {
	if text, fix := s.lostSuccessor(); text != "" {
		warn(ctx, at, text, fix)
	}
}
