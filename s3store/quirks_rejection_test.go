package s3store_test

import (
	"errors"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// If the source of a part has really changed, the caller gets the store's own error.
func TestChangedSourceKeepsTheStoresError(t *testing.T) {
	store := script(reply{status: 412, code: "PreconditionFailed"}, stored)
	_, err := s3store.NewAWSAdapter(scriptedClient(store), "bucket", nil).CopyPart(t.Context(), upload, 1, engine.CopySource{Key: "from", ETag: `"earlier"`})
	if api, ok := errors.AsType[smithy.APIError](err); !ok || api.ErrorCode() != "PreconditionFailed" || !errors.Is(err, engine.ErrPreconditionFailed) {
		t.Error(err)
	}
}
