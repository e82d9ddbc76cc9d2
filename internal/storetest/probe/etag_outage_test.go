package probe

import (
	"net/http"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A store whose key service is down still serves the programs that don't encrypt. Its profile relies on
// nothing that the test could not see.
func TestEncryptionThatStaysUnavailable(t *testing.T) {
	for _, sse := range []string{"AES256", "aws:kms"} {
		encrypted := func(r *http.Request) bool { return r.Header.Get("X-Amz-Server-Side-Encryption") == sse }
		got := simulate(t, safe, where(encrypted, faults["503"]), "etag-kind-none", "etag-kind-aes256", "etag-kind-aws-kms")
		if got.err != nil || got.Verdict != Pass || got.profile.ETagKinds[sse] != engine.ETagRepeatable || got.profile.UniqueETags {
			t.Errorf("%s: %v", sse, got)
		}
	}
}
