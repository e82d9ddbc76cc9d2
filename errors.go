package s3fence

// This file adds causes and fixes to the errors of [Own].

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sdkerr"
	"github.com/s3fence/s3fence/internal/sentinel"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// withCure adds a hint to a refusal, if there is an option or a series of commands that resolves it.
func withCure(err error, numbered bool) error {
	if errors.As(err, new(scope.FileError)) {
		return fmt.Errorf("%w; to own only this file, set Options.File", err)
	}
	if steps := scope.CureSteps(err, numbered); len(steps) > 0 {
		return fmt.Errorf("%w; %s", err, scope.Text(steps))
	}
	return err
}

// withPathStyle suggests UsePathStyle if a DNS lookup failed for a client that uses virtual-hosted-style
// addressing with a custom endpoint.
func withPathStyle(err error, client *s3.Client) error {
	dns, ok := errors.AsType[*net.DNSError](err)
	if !ok || !dns.IsNotFound || client == nil || client.Options().BaseEndpoint == nil || client.Options().UsePathStyle {
		return err
	}
	return fmt.Errorf("%w; for a store such as MinIO, set UsePathStyle in the client's s3.Options", err)
}

// explainDenial adds the possible fixes to a denial by the store or by DynamoDB. S3 does not say which condition
// of a policy has failed, so a denied write may lack either a header or a permission. given is the scope as it was
// passed to [Own], and s is nil unless that scope was found.
func (o Options) explainDenial(ctx context.Context, err error, given string, at site.Site, s *owner.Scope) error {
	if !sdkerr.IsDenial(err) && !sdkerr.IsTableDenial(err) {
		return err
	}
	if cause := s3store.CauseOf(err); cause != nil && slices.Contains(cause.Cures, guard.Cure{Kind: guard.CureWriteHeaders}) {
		err = fmt.Errorf("%w; if the bucket policy requires an encryption or ACL header, set SSE, SSEKMSKeyID or ACL in Options.Store", err)
	}
	var cure string
	switch {
	case isNamed(s):
		cure = o.namedPolicy(ctx, at, s)
	case !s3text.IsURL(given):
		return err
	case o.File:
		cure = sdkerr.DenialCure(sdkerr.PolicyPrefix(given))
	default:
		cure = sdkerr.DenialCure(given)
	}
	return fmt.Errorf("%w; if a permission is missing, %s", sdkerr.WithoutCure(err), cure)
}

// namedPolicy returns the fix for a denial in the named scope s.
func (o Options) namedPolicy(ctx context.Context, at site.Site, s *owner.Scope) string {
	var texts []string
	for _, step := range scope.PolicySteps(ctx, at, s.Site, s.Name, s.URL, "writer") {
		if o.Issuer != nil && at.Offer == nil { // only a table tells its name
			step.Words = "with the --issuer of the scope's init, " + step.Words
		}
		texts = append(texts, scope.Offer(at, step))
	}
	return strings.Join(texts, "; ")
}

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
	mismatch, ok := errors.AsType[*guard.Refusal](err)
	switch {
	case !isNamed(s):
	case ok && mismatch.Reason == guard.ErrScopeMismatch:
		if state, _ := scope.StateOf(ctx, s.Site, "", s.Name); scope.HasNamesake(mismatch.Cures, state) {
			return fmt.Errorf("%w; this issuer has another scope of that name, so %s", err, otherIssuer)
		}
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

// A waitReport tells the user why an owner waits for requests that may still be applied.
type waitReport struct {
	note func(line string)
	last atomic.Pointer[guard.Waiting]
}

// begin is the callback for [guard.Options.Waiting].
func (r *waitReport) begin(w guard.Waiting) {
	r.last.Store(&w)
	r.note(fmt.Sprintf("waiting up to %v: %s", w.For, w.Why))
}

// explain adds the scope to the error of a context that has ended. If that interrupted a wait, it also adds
// the reason for the wait.
func (r *waitReport) explain(ctx context.Context, err error, scope string) error {
	cut, waited := errors.AsType[*guard.WaitError](err)
	switch w := r.last.Load(); {
	case waited && w != nil:
		return sdkerr.Worded(fmt.Sprintf("own %s: %v while waiting: %s; nothing was written, so try again from %s",
			scope, cut.Err, w.Why, owner.TimeOfDay(cut.PossibleFrom)), err)
	case err != nil && errors.Is(err, ctx.Err()):
		return fmt.Errorf("own %s: %w", scope, err)
	}
	return err
}
