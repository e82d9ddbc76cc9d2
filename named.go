package s3fence

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/issuer"
)

var errNoIssuer = fmt.Errorf("%w: a named scope needs Options.Issuer, which has its counter; for a table in DynamoDB, call issuer.OpenDynamoDB", guard.ErrInvalid)

const otherIssuer = "set Options.Issuer to the issuer that its init used"

// isNamed reports whether s, which may be nil, is a named scope.
func isNamed(s *owner.Scope) bool {
	if s == nil {
		return false
	}
	_, ofURL := scope.Bucket(s.Name)
	return !ofURL
}

// explainIssuer adds the cause and the fix to err, if the counter of the named scope s is not at
// [Options.Issuer].
func explainIssuer(ctx context.Context, err error, s *owner.Scope) error {
	refusal, refused := errors.AsType[*issuer.Error](err)
	switch {
	case !isNamed(s):
	case errors.Is(err, errNoIssuer) && s.URL != "":
		return fmt.Errorf("%s belongs to scope %s: %w", s.URL, s.Name, err)
	case errors.Is(err, errNoIssuer):
		return fmt.Errorf("scope %s: %w", s.Name, err)
	case refused && errors.Is(err, sentinel.ErrNoCounter):
		if state, _ := scope.StateOf(ctx, s.Site, "", s.Name); state.Exclusive != nil {
			refusal.Cures = scope.NotNew(refusal.Cures, s.Name, state)
			return fmt.Errorf("%w; the scope has a fence, so %s", err, existingScope(s, state.Exclusive))
		}
	}
	return err
}

// existingScope returns the fixes for a scope that has the fence f, but no counter at the issuer.
func existingScope(s *owner.Scope, f *guard.ExclusiveScope) string {
	repair := scope.Step{Words: "only if its counter is lost, rebuild it", Args: []string{"token", "reconcile", "--scope", s.Name, "--scan", f.Owns[0]}}
	if s.Site.Root != "" {
		repair.Args = append(repair.Args, "--root", s.Site.Root)
	}
	return otherIssuer + "; " + scope.Offer(s.Site, repair)
}

// notExclusive refuses a name that has no exclusive scope's counter at the issuer.
func notExclusive(ctx context.Context, s *owner.Scope) error {
	err := fmt.Errorf("%w: there is no exclusive scope %s at this issuer and root", guard.ErrInvalid, s.Name)
	if state, _ := scope.StateOf(ctx, s.Site, "", s.Name); state.Exclusive != nil {
		return fmt.Errorf("%w, but the scope has a fence, so %s", err, existingScope(s, state.Exclusive))
	}
	create := scope.Step{Words: "otherwise create it, with the prefix that it is to own as URL", Args: []string{"init", "--scope", s.Name, "--exclusive", "URL"}}
	if s.Numbered() {
		create.Args = append(create.Args, "--numbered", "--root", s.Site.Root)
		return fmt.Errorf("%w: if it exists, correct Options.Root; %s", err, create)
	}
	return fmt.Errorf("%w: if it exists, %s; %s", err, otherIssuer, scope.Offer(s.Site, create))
}

// offerWith returns the [site.Site.Offer] of a program whose issuer is table.
func offerWith(table *issuer.DynamoDB) func(words string, args []string) string {
	return func(words string, args []string) string {
		return scope.Step{Words: words, Args: slices.Concat(args, []string{"--issuer", "dynamodb://" + table.Name()})}.String()
	}
}
