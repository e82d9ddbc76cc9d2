package e2e

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestStoreMistakes runs the scripts about the likeliest mistakes with a real store.
func TestStoreMistakes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, "two-names")
	aws := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"__type":"UnrecognizedClientException","message":"Unknown key."}`, http.StatusBadRequest)
	}))
	t.Cleanup(aws.Close)
	runScripts(t, "testdata/mistakes", serverEnv(m, serverstest.At(m, aws.URL)))
}
