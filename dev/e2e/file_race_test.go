//go:build unix

package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
)

// putUntilFenceWrite runs a put until it exits, or is about to write its fence for the nth time. finish lets
// it continue, and reports whether it became the owner.
func putUntilFenceWrite(t *testing.T, u user, program, scope, url string, n int64) (finish func() bool) {
	t.Helper()
	reached := make(chan struct{})
	resume := make(chan struct{})
	var writes atomic.Int64
	u = u.behind(t, func(r *http.Request) bool {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/.s3fence/scopes/") && writes.Add(1) == n {
			close(reached)
			select {
			case <-resume:
			case <-t.Context().Done():
			}
		}
		return false
	})
	cmd := exec.CommandContext(t.Context(), program, "put", "--scope", scope, "-", url)
	cmd.Env = environment(t, u.environ()...)
	cmd.Stdin = strings.NewReader(scope)
	exited := make(chan struct{})
	var out []byte
	go func() {
		defer close(exited)
		out, _ = cmd.CombinedOutput()
	}()
	select {
	case <-reached:
	case <-exited:
	}
	return func() bool {
		close(resume)
		<-exited
		code := cmd.ProcessState.ExitCode()
		if code != 0 && (code != 14 || !strings.Contains(string(out), "overlaps")) {
			t.Errorf("%s, scope %s: exit code %d: %s", program, scope, code, out)
		}
		return code == 0
	}
}

// A file's first use races that of its parent prefix, and one of the two runs the last release. They write
// different keys, so that only the overlap checks can stop them.
func TestFileRacesItsParentInTheLastRelease(t *testing.T) {
	t.Parallel()
	old := filepath.Join(installed.Release(t), "s3fence")
	current, err := racedExe()
	if err != nil {
		t.Fatal(err)
	}
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	const never, creation, claim = 0, 1, 2
	race := 0
	for _, programs := range [][2]string{{old, current}, {current, old}} {
		for _, scopes := range [][2]string{{"a.csv", ""}, {"", "a.csv"}} {
			for _, tt := range []struct {
				pauses [2]int64
				owns   [2]bool
			}{
				{[2]int64{creation, never}, [2]bool{false, true}},
				{[2]int64{creation, creation}, [2]bool{true, false}},
				{[2]int64{creation, claim}, [2]bool{false, true}},
				{[2]int64{claim, never}, [2]bool{true, false}},
			} {
				race++
				prefix := fmt.Sprint(u.url, race, "/")
				var finish [2]func() bool
				for i, scope := range scopes {
					finish[i] = putUntilFenceWrite(t, u, programs[i], prefix+scope, prefix+cmp.Or(scope, "b.csv"), tt.pauses[i])
				}
				if owns := [2]bool{finish[0](), finish[1]()}; owns != tt.owns {
					t.Errorf("%q with the scopes %q, paused at %v: owners %v, want %v", programs, scopes, tt.pauses, owns, tt.owns)
				}
			}
		}
	}
}
