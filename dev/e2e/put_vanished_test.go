//go:build unix

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// A file that is renamed during an upload fails the command after the rest of its work, and each hint leads to a success.
func TestUploadOfRenamedFile(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{"put": {"put", "-r"}, "sync": {"sync", "--delete"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := folderOf(t, map[string][]byte{"a": {1}, "m.log": {1}, "z": {1}})
			var rotates atomic.Bool
			u := aNewUser(t).behind(t, func(r *http.Request) bool {
				if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/in/a") && rotates.Swap(false) {
					if err := os.Rename(filepath.Join(dir, "m.log"), filepath.Join(dir, "m.log.1")); err != nil {
						t.Error(err)
					}
				}
				return false
			})
			url := u.url + "in/"
			u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", url)
			upload := func(code int, says string, flags ...string) string {
				return u.run(t, code, says, append(append(command, flags...), "--concurrency", "1", dir, url)...)
			}
			u.run(t, 0, "created", "put", filepath.Join(dir, "a"), url+"gone")

			rotates.Store(true)
			said := upload(20, `"outcome":"vanished".*m\.log"(?s:.*)-summary".*"outcome":"failed","reason":"unreadable".*m\.log vanished.*"created":2,`, "--json")
			hasHint(t, "wait until nothing removes or renames files in the directory, and then", said)
			hasHint(t, "if such files are temporary, pass a pattern for them to --exclude", said)
			if deleted := strings.Contains(said, `"deleted":1`); deleted != (name == "sync") {
				t.Errorf("deleted: %t", deleted)
			}
			upload(0, "failed 0", "--exclude", "*.log*")
			upload(0, `created .*m\.log\.1`)
		})
	}
}
