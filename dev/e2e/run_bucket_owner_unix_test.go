//go:build unix

package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The job's commands expect the run's account for the scope's bucket, and for no other.
func TestRunPassesTheExpectedOwnerOn(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const account = "111122223333"
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	watched := u.behind(t, func(r *http.Request) bool {
		ofScope := strings.HasPrefix(r.URL.Path, "/"+u.bucket)
		if got := r.Header.Get("X-Amz-Expected-Bucket-Owner"); ofScope != (got == account) {
			t.Errorf("%s %s expects the owner %q", r.Method, r.URL.Path, got)
		}
		return !ofScope
	})
	run := []string{"run", u.url + "out/", "--expected-bucket-owner", account, "--", "s3fence"}
	watched.run(t, 0, "created", append(run, "put", "main_test.go", u.url+"out/k")...)
	watched.run(t, 1, "another-account/: access denied", append(run, "ls", "s3://another-account/")...)
}
