//go:build unix

package e2e

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
)

// A file that is rewritten after put has opened it leaves the object as it was. That is not retried, and
// costs the next owner no wait.
func TestPutOfRewrittenFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	fill := func(text string, modified int64) {
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chtimes(file, time.Time{}, time.Unix(modified, 0))); err != nil {
			t.Error(err)
		}
	}
	var rewrite atomic.Pointer[string]
	var heads atomic.Int64
	u := aNewUser(t).behind(t, func(r *http.Request) bool {
		if r.Method == http.MethodHead && strings.HasSuffix(r.URL.Path, "/in/k") {
			heads.Add(1)
			if text := rewrite.Swap(nil); text != nil {
				fill(*text, 3)
			}
		}
		return false
	})
	proven.At(t, u.minio, u.bucket, u.env["AWS_ENDPOINT_URL"])
	put := []string{"put", "--no-wait", "--scope", u.url + "in/", file, u.url + "in/k"}
	for _, size := range []int{10, 7 << 20} {
		fill("good", 1)
		u.run(t, 0, "", put...)
		fill(strings.Repeat("1", size), 2)
		rewrite.Store(new(strings.Repeat("2", size)))
		heads.Store(0)
		u.run(t, 1, "changed while it was read; nothing was written", put...)
		if n := heads.Load(); n != 1 {
			t.Errorf("%d bytes: %d attempts", size, n)
		}
		u.run(t, 0, "^good$", "cat", u.url+"in/k")
	}
	u.run(t, 0, "replaced", put...)
}

// A file that is still being written does not replace its object, and each hint leads to a success.
func TestUploadOfGrowingFile(t *testing.T) {
	t.Parallel()
	const failure = "changed while it was read; nothing was written"
	dir := folderOf(t, map[string][]byte{"log": []byte("complete dump"), "other": {1}})
	file := filepath.Join(dir, "log")
	var growing atomic.Bool
	u := aNewUser(t).behind(t, func(r *http.Request) bool {
		if growing.Load() && r.Method == http.MethodHead && strings.HasSuffix(r.URL.Path, "/in/log") {
			if err := appendTo(file); err != nil {
				t.Error(err)
			}
		}
		return false
	})
	u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", u.url+"in/")
	object := u.url + "in/log"
	u.run(t, 0, "created 2,", "sync", dir, u.url+"in/")
	if err := os.Truncate(file, 0); err != nil {
		t.Fatal(err)
	}
	growing.Store(true)

	said := u.run(t, 1, failure+"\n.*hint: wait until .*\n.*hint: .*put --from-command URL -- cat FILE", "put", file, object)
	hasHint(t, `wait until the program that writes the file has finished, and then`, said)
	hasHint(t, `if the file is a log, and its content so far is enough`, said)
	u.run(t, 1, failure+"(?s:.*)hint: wait until .*\n.*hint: .*exclude its name, .*put --from-command URL -- cat FILE", "sync", dir, u.url+"in/")
	u.run(t, 0, "^complete dump$", "cat", object)

	u.run(t, 0, "unchanged 1,", "sync", "--exclude", "log", dir, u.url+"in/")
	u.run(t, 0, "replaced", "put", "--from-command", object, "--", "cat", file)
	growing.Store(false)
	u.run(t, 0, "replaced", "put", file, object)
}
