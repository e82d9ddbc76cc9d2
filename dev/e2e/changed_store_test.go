//go:build unix

package e2e

import (
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A changingStore is a proven bucket behind a front that can answer PUTs by itself. ./test stores
// changes real stores.
type changingStore struct {
	user
	file string
	// status returns the front's answer to a PUT, or 0 to pass it on.
	status *atomic.Pointer[func(*http.Request) int]
	// weak is a part of the paths for which the front makes the ETags of reads weak, as one that compresses does.
	weak *atomic.Pointer[string]
}

func aChangingStore(t *testing.T) changingStore {
	t.Helper()
	c := changingStore{user: aNewUser(t), file: filepath.Join(t.TempDir(), "f"), status: new(atomic.Pointer[func(*http.Request) int])}
	if err := os.WriteFile(c.file, []byte("data"), 0o600); err != nil {
		t.Fatal(err)
	}
	to, err := url.Parse(c.minio.URL)
	if err != nil {
		t.Fatal(err)
	}
	through := httputil.NewSingleHostReverseProxy(to)
	c.weak = new(atomic.Pointer[string])
	through.ModifyResponse = func(resp *http.Response) error {
		part, etag := c.weak.Load(), resp.Header.Get("ETag")
		if part != nil && etag != "" && resp.Request.Method != http.MethodPut && strings.Contains(resp.Request.URL.Path, *part) {
			resp.Header.Set("ETag", "W/"+etag)
		}
		return nil
	}
	c.answer(func(*http.Request) int { return 0 })
	front := listenWith(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := 0
		if r.Method == http.MethodPut {
			status = (*c.status.Load())(r)
		}
		if status == 0 {
			through.ServeHTTP(w, r)
			return
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("ETag", `"e"`)
		w.WriteHeader(status)
	}))
	proven.At(t, c.minio, c.bucket, front)
	c.user = c.with("AWS_ENDPOINT_URL", front)
	c.put(t, 0, "created")
	return c
}

func (c changingStore) answer(status func(*http.Request) int) { c.status.Store(&status) }

// refuse answers the PUTs of the keys that contain part.
func (c changingStore) refuse(part string, status int) {
	c.answer(func(r *http.Request) int {
		if strings.Contains(r.URL.Path, part) {
			return status
		}
		return 0
	})
}

func (c changingStore) put(t *testing.T, code int, says string, more ...string) string {
	t.Helper()
	return c.run(t, code, says, append([]string{"put", "--scope", c.url + "out/", c.file, c.url + "out/k"}, more...)...)
}

const checkFolder = "/.s3fence/staging/check/"

func TestEveryCommandNoticesASecondPool(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := aChangingStore(t)
	c.answer(func(r *http.Request) int { // as a pool that has none of the objects
		// prove tries a short retention first, so that the objects of the check get it too.
		if !strings.Contains(r.URL.Path, checkFolder) && !strings.Contains(r.URL.Path, "/s3fence-retention-") {
			t.Errorf("a PUT of %s", r.URL.Path)
		}
		if r.Header.Get("If-Match") != "" {
			return http.StatusNotFound
		}
		return http.StatusOK
	})
	const says = `(?s)changed since it was tested.*hint: .*second pool.*one pool`
	c.put(t, 15, says)
	c.run(t, 15, says, "run", c.url+"out/", "--", "true")
	c.run(t, 15, says, "run", c.url+"new/", "--", "true")
	c.run(t, 15, says, "sync", "--number", "1", filepath.Dir(c.file), c.url+"www/")
	c.run(t, 15, says, "token", "issue", "--scope", c.url+"out/")
	c.run(t, 15, says, "init", "--workers", "--scope", "named", "--issuer", c.url, c.url+"in/")
	c.run(t, 15, says, "prove", "--all", c.url)
	c.run(t, 1, says, "status", "--scope", c.url+"out/")
	c.run(t, 0, "data", "get", c.url+"out/k", "-")
}

func TestRunEndsWhenItsStoreChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := aChangingStore(t)
	const job = `echo begun; while sleep 2; do "$@"; done`
	direct := c.begin(t, "run", c.url+"a/", "--", "sh", "-c", job, "sh", "env", "S3FENCE_TEST_CLIENT=1", os.Args[0], "put", c.url+"a/k", "x")
	nested := c.begin(t, "run", c.url+"b/", "--", "sh", "-c", job, "sh", direct.Path, "put", c.file, c.url+"b/k")
	direct.line("begun")
	nested.line("begun")
	c.refuse(checkFolder, http.StatusOK)
	nested.end(15)
	direct.end(15) // at its next check
	if log := direct.stderr(); !strings.Contains(log, "changed since it was tested") {
		t.Error(log)
	}
}

func TestStoreRefusesAnUnchangedETag(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, part := range []string{checkFolder, "/counters/", "/scopes/", "/out/k"} {
		t.Run(strings.Trim(part, "/."), func(t *testing.T) {
			t.Parallel()
			c := aChangingStore(t)
			c.refuse(part, http.StatusPreconditionFailed)
			c.put(t, 15, `(?s)refuses a condition that holds.*hint: .*suspended.*never had versioning`)
			if part == checkFolder {
				c.run(t, 15, "fail: unchanged-since-proof", "doctor", "--quick", c.url)
			}
		})
	}
}

func TestWeakETagsAreBlamedOnAProxy(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, part := range map[string]string{"everything": "/", "counter": "/counters/", "fence": "/scopes/", "object": "/out/k"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := aChangingStore(t)
			c.weak.Store(&part)
			const blame = `hint: .*a proxy .* weak \(W/\)`
			said := c.put(t, 15, blame)
			if part == "/" {
				said += c.run(t, 15, blame, "doctor", "--quick", c.url)
			}
			if strings.Contains(said, "pool") {
				t.Errorf("MinIO's pools are blamed too:\n%s", said)
			}
			c.weak.Store(nil)
			c.put(t, 0, "replaced")
		})
	}
}

func TestWhoChecksNoStore(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := aChangingStore(t)
	c.refuse(checkFolder, http.StatusForbidden)
	c.put(t, 1, "needs a role that may read, write and delete under s3://.*"+checkFolder)
	c.answer(func(r *http.Request) int {
		if strings.Contains(r.URL.Path, checkFolder) {
			t.Errorf("a PUT of %s", r.URL.Path)
		}
		return 0
	})
	c.put(t, 0, "replaced", "--no-proof")
	c.put(t, 0, "", "--dryrun")
	c.run(t, 0, "", "sync", "--dryrun", "--scope", c.url+"out/", filepath.Dir(c.file), c.url+"out/")
}
