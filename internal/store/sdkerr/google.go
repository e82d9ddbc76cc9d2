package sdkerr

import (
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// GoogleRefusal explains why a bucket in Google Cloud Storage can't pass the store test. It returns nil for
// any other endpoint. endpoint is a host with its port.
func GoogleRefusal(endpoint, bucket string) error {
	if host, _, _ := strings.Cut(endpoint, ":"); !strings.HasSuffix(host, ".googleapis.com") {
		return nil
	}
	url := "s3://" + bucket
	return &engine.Refusal{
		Reason: engine.ErrStoreUnsafe, URL: url, Cures: []engine.Cure{{Kind: engine.CureOtherStore, URL: url}},
		Detail: "Google Cloud Storage makes writes conditional on generations, not on If-Match and If-None-Match, so its S3 interface can't be guarded",
	}
}
