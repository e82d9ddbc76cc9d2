//go:build unix

package e2e

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The s3fence commands in a run reach a server the way that the run was told to.
func TestRunPassesOnItsConnection(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `"e"`)
		io.WriteString(w, "reached")
	}))
	defer s.Close()
	roots := filepath.Join(folderOf(t, map[string][]byte{"roots": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})}), "roots")
	env := append(jobEnv(t), "AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_EC2_METADATA_DISABLED=true")
	for flag, want := range map[string]string{
		"--ca-bundle=" + roots: "reached", "--no-verify-ssl": "reached", "--addressing=path": "certificate", "--addressing=wrong": `"wrong" is not one of`,
	} {
		said := s3fenceSays(t, env, "run", "--guard-s3=false", "-q", "--scope", "s", flag, "--", "sh", "-c", "S3FENCE_LOCAL= s3fence cat --endpoint-url $0 s3://bucket/k 2>&1; true", s.URL)
		if !strings.Contains(said, want) {
			t.Errorf("%s: %s", flag, said)
		}
	}
}
