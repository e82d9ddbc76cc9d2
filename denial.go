package s3fence

import (
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/s3text"
	"github.com/s3fence/s3fence/internal/sdkerr"
	"github.com/s3fence/s3fence/s3store"
)

// explainDenial adds the possible fixes to a denial by the store. S3 does not say which condition of a
// policy has failed, so a denied write may lack either a header or a permission.
func (o Options) explainDenial(err error, scope string) error {
	if !sdkerr.IsDenial(err) {
		return err
	}
	if cause := s3store.CauseOf(err); cause != nil && slices.Contains(cause.Cures, guard.Cure{Kind: guard.CureWriteHeaders}) {
		err = fmt.Errorf("%w; if the bucket policy requires an encryption or ACL header, set SSE, SSEKMSKeyID or ACL in Options.Store", err)
	}
	if !s3text.IsURL(scope) {
		return err
	}
	if o.File {
		scope = sdkerr.PolicyPrefix(scope)
	}
	return fmt.Errorf("%w; if a permission is missing, %s", err, sdkerr.DenialAdvice(scope))
}
