package s3fence

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/sdkerr"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/s3store"
)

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
	var advice string
	switch {
	case isNamed(s):
		advice = o.namedPolicy(ctx, at, s)
	case !s3text.IsURL(given):
		return err
	case o.File:
		advice = sdkerr.DenialAdvice(sdkerr.PolicyPrefix(given))
	default:
		advice = sdkerr.DenialAdvice(given)
	}
	return fmt.Errorf("%w; if a permission is missing, %s", sdkerr.WithoutAdvice(err), advice)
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
