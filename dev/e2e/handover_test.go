//go:build unix

package e2e

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var buildsApart = flag.Duration("builds.apart", 200*time.Millisecond, "the time between the starts of the builds of TestTwentyBuilds")

// A busySite is a numbered, exclusive scope on MinIO, behind a proxy, that owns site/.
type busySite struct {
	*nightlyScope
	url string
}

func newBusySite(t *testing.T, bucket string) busySite {
	s := busySite{newNightlyScope(t, bucket), "s3://" + bucket + "/site/"}
	s.env = append(slices.DeleteFunc(s.env, func(kv string) bool { return strings.HasPrefix(kv, "S3FENCE_ISSUER=") }), "S3FENCE_SCOPE=site")
	begin(t, nil, s.env, "init", "--numbered", "--exclusive", s.url).end(0)
	return s
}

// pages returns the files of build n. One of them no other build has.
func pages(n int) map[string]string {
	files := map[string]string{fmt.Sprint("asset-", n): "asset"}
	for i := range 10 {
		files[fmt.Sprint("page-", i)] = fmt.Sprint("build ", n)
	}
	return files
}

// deployment returns the arguments that deploy build n. Its timeout is shorter than a permit's life.
func (s busySite) deployment(n int, flags ...string) []string {
	dir := s.t.TempDir()
	for name, text := range pages(n) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	return slices.Concat([]string{"sync", "-q", "--delete", "--concurrency", "2", "--timeout", "130s", "--number", strconv.Itoa(n), dir, s.url}, flags)
}

func (s busySite) deploy(n int, flags ...string) *running {
	return begin(s.t, nil, s.env, s.deployment(n, flags...)...)
}

// is checks what a reader without s3fence finds.
func (s busySite) is(build int) {
	s.t.Helper()
	got := map[string]string{}
	for l, err := range s.direct.List(s.t.Context(), engine.ListOptions{Prefix: "site/"}) {
		var r io.ReadCloser
		if err == nil {
			_, r, err = s.direct.Get(s.t.Context(), l.Key, engine.ReadOptions{})
		}
		if err != nil {
			s.t.Fatal(err)
		}
		b, _ := io.ReadAll(r)
		r.Close()
		got[strings.TrimPrefix(l.Key, "site/")] = string(b)
	}
	if fmt.Sprint(got) != fmt.Sprint(pages(build)) {
		s.t.Errorf("the site is %v, want build %d", got, build)
	}
}

// Builds overlap, in any order of their numbers, and none has to outwait another.
func TestTwentyBuilds(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newBusySite(t, "twenty-builds")
	slow := faultproxy.Fault{Kind: faultproxy.Delay, Delay: *buildsApart * 3 / 4} // so a build outlasts four starts
	s.proxy.Add(faultproxy.Rule{Method: http.MethodPut, Prefix: "site/", Times: faultproxy.Forever, Fault: slow})
	order := rand.Perm(20)
	var builds []*running
	for _, n := range order {
		time.Sleep(*buildsApart)
		builds = append(builds, s.deploy(n+1))
	}
	last, exits := time.Now(), ""
	for i, b := range builds {
		_ = b.Wait() // the exit code says it
		n, code := order[i]+1, b.ProcessState.ExitCode()
		if exits += fmt.Sprintf(" %d:%d", n, code); code != 0 && (code != 10 || n == 20) {
			t.Errorf("build %d exited with %d:\n%s", n, code, b.stderr())
		}
	}
	t.Logf("all had ended %s after the last start; builds and exit codes:%s", time.Since(last), exits)
	s.is(20)
}

// An older build is alive and has noticed the newer one, but one of its requests is held in the
// network. It can't give way before that is answered or dead.
func TestHandOverWithAHeldRequest(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newBusySite(t, "held-request")
	held := s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "site/asset-1"})
	older := s.deploy(1)
	reached(t, held)
	s.deploy(2, "--no-wait").end(17)
	claimed := len(s.proxy.Requests())
	serverstest.Until(t, "the older build has read the claim", func() bool {
		return len(slices.DeleteFunc(s.proxy.Requests()[claimed:], func(q faultproxy.Request) bool { return q.Key != engine.ScopeFenceKey("", "site") })) >= 2
	})
	s.deploy(3, "--no-wait").end(17)
	for _, show := range [][]string{{"claim", "--show"}, {"status"}} {
		out := begin(t, nil, s.env, append(show, strings.TrimSuffix(s.url, "site/"))...).end(0)
		if strings.Contains(out, "permit") || strings.Contains(out, "floor") || !strings.Contains(out, fmt.Sprintf("pid %d)", older.Process.Pid)) {
			t.Errorf("%s says:\n%s", show, out)
		}
	}
	if !*outwait {
		newer := s.deploy(4)
		held.Release()
		newer.end(0)
		_ = older.Wait() // it may have been done but for that request
		s.is(4)
		return
	}
	begun := time.Now()
	s.deploy(4, "--timeout", "0").end(0)
	t.Logf("the newer build was done after %s", time.Since(begun))
	_ = older.Wait()
	t.Logf("the older one exited with %d:\n%s", older.ProcessState.ExitCode(), older.stderr())
	held.Release()
	serverstest.Until(t, "the request has its answer", func() bool { return !onItsWay(s.proxy) })
	if i := slices.IndexFunc(s.proxy.Requests(), func(q faultproxy.Request) bool { return len(q.Faults) > 0 }); s.proxy.Requests()[i].Upstream != http.StatusForbidden {
		t.Errorf("the store answered %d", s.proxy.Requests()[i].Upstream)
	}
	s.is(4)
}
