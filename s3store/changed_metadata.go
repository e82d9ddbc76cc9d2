package s3store

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/storefault"
)

// warnOfChangedMetadata warns once for each bucket. The write continues, because most clients can read the original values.
func (b bucket) warnOfChangedMetadata(ctx context.Context) {
	if !b.testAndSet(changesMetadata) {
		storefault.Logger(ctx).WarnContext(ctx, "a write waited a second, and then restored s3fence's metadata, which the client may be unable to read",
			"url", b.URL(""), "cause", "the client changes that metadata, and its HeadObject did not return during the write",
			"fix", "don't encode metadata whose name begins with fence-, and accept such values in both forms when you decode")
	}
}
