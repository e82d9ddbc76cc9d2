//go:build unix

package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// With its default concurrency, a command opens no more files and connections than the process may.
func TestManyObjectsUnderALowFileLimit(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	url := u.url + "out/"
	files := map[string][]byte{}
	for i := range 300 {
		files[fmt.Sprint(i)] = []byte{1}
	}
	for _, c := range []struct {
		says string
		args []string
	}{
		{"created 300,", []string{"put", "-r", "--scope", url, folderOf(t, files), url}},
		{"fetched 300,", []string{"get", "-r", url, t.TempDir()}},
		{"deleted 300,", []string{"rm", "-r", "--scope", url, url}},
	} {
		cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", `ulimit -n 96 && exec "$@"`, "sh", exe()}, c.args...)...)
		cmd.Env = environment(t, u.environ()...)
		out, err := cmd.CombinedOutput()
		if text := string(out); err != nil || !strings.Contains(text, c.says) || strings.Contains(text, "too many open files") {
			t.Fatalf("%s: %v\n%s", c.args[0], err, text[max(len(text)-2000, 0):])
		}
	}
}
