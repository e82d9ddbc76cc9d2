package e2e

import (
	"bufio"
	"bytes"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// answering returns MinIO behind a proxy that answers some requests with a status.
func answering(t *testing.T, status int, at faultproxy.Rule) *servers.Server {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	at.Fault = faultproxy.Fault{Kind: faultproxy.Status, Status: status}
	met := p.Add(at)
	t.Cleanup(func() {
		if p.Close(); met.Fired() == 0 {
			t.Error("no request met the fault")
		}
	})
	return serverstest.At(m, p.URL())
}

// One 503 for the profile of the issuer's bucket does not end the command.
func TestIssuerProfileIsRetried(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	makeBuckets(t, serverstest.SharedMinIO(t), "slow-profile")
	s := answering(t, http.StatusServiceUnavailable, faultproxy.Rule{Key: ".s3fence/profile.json"})
	saveProfile(t, "slow-profile", 1, engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true, Probe: probe.Version, AlsoEndpoints: []string{strings.TrimPrefix(s.URL, "http://")}})
	succeeds(t, serverstest.SharedMinIO(t), "init", "--workers", "--issuer", "s3://slow-profile", "--scope", "s", "s3://slow-profile/out/")
	succeeds(t, s, "token", "issue", "--no-proof=false", "--issuer", "s3://slow-profile", "--scope", "s")
}

// By its profile, this store would complete the upload, so the stream is not staged by default.
func TestStreamHintsAtStage(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	shareBucket(t, serverstest.SharedMinIO(t), "stage")
	s := answering(t, http.StatusConflict, faultproxy.Rule{Method: http.MethodPost, Query: "uploadId", Times: 2})
	saveProfile(t, "stage", 1, engine.Profile{
		Pass: true, TimeLimited: true, LimitedWrites: true, CompletesAfterChange: true, Probe: probe.Version, AlsoEndpoints: []string{strings.TrimPrefix(s.URL, "http://")},
	})
	body := strings.Repeat("x", 9<<20)
	cmd := program(t, s, "put", "--no-proof=false", "--token", tokenOf48, "-", "s3://stage/k")
	cmd.Stdin = strings.NewReader(body)
	said, _ := cmd.CombinedOutput()
	hasHint(t, `.* with --stage`, string(said))
	cmd = program(t, s, "put", "--no-proof=false", "--stage", "--token", tokenOf48, "-", "s3://stage/k")
	cmd.Stdin = strings.NewReader(body)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "9437184 bytes") {
		t.Errorf("%v: %s", err, out)
	}
}

// A permanent error ends the command immediately, and the message names the flag that
// helps.
func TestFinalErrors(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var connections atomic.Int32
	srv := httptest.NewUnstartedServer(nil)
	srv.Config.ErrorLog = log.New(io.Discard, "", 0)
	srv.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateNew {
			connections.Add(1)
		}
	}
	srv.StartTLS()
	defer srv.Close()
	s := &servers.Server{URL: srv.URL, AccessKey: "a", SecretKey: "s", Region: "eu-west-1"}
	for flag, args := range map[string][]string{
		"--ca-bundle":          {"token", "issue", "--scope", "s"},
		"--addressing virtual": {"stat", "s3://arn:aws:s3:eu-west-1:123456789012:accesspoint/name/k"},
	} {
		if said, err := program(t, s, args...).CombinedOutput(); err == nil || !strings.Contains(string(said), flag) || strings.Contains(string(said), "denied") {
			t.Errorf("%q: %v: %s", args, err, said)
		}
	}
	if n := connections.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
}

// An older owner writes while a newer one uploads. AWS never completes that upload, but the
// newer owner still wins.
func TestUploadOvertakenAsOnAWS(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	large := make([]byte, 17<<20)
	dir := folderOf(t, map[string][]byte{"large": large, "small": {1}})
	for kind, c := range map[string]struct {
		source    string
		sentAgain bool
	}{"file": {filepath.Join(dir, "large"), true}, "stream": {"-", false}} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m, bucket := serverstest.SharedMinIO(t), "as-aws-"+kind
			shareBucket(t, m, bucket)
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			p.ConflictAsAWS()
			held := p.Hold(faultproxy.Rule{Query: "partNumber=1", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			s, url := serverstest.At(m, p.URL()), "s3://"+bucket+"/k"
			newer := program(t, s, "put", "--token", tokenOf48, c.source, url)
			var said strings.Builder
			newer.Stdin, newer.Stdout, newer.Stderr = bytes.NewReader(large), &said, &said
			if err := newer.Start(); err != nil {
				t.Fatal(err)
			}
			<-held.Reached()
			succeeds(t, s, "put", "--token", nthToken(t, 47).String(), filepath.Join(dir, "small"), url)
			held.Release()
			err = newer.Wait()
			if err != nil || strings.Contains(said.String(), "the parts are sent again") != c.sentAgain || !strings.Contains(said.String(), "previously token 47") {
				t.Errorf("%v: %s", err, &said)
			}
			nothingLeft(t, m, bucket)
		})
	}
}

// prove on a store without a profile says so once; --timeout ends a write that waits.
func TestUnprovenThenWaiting(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	shareBucket(t, m, "waiting")
	ends := func(exit int, says string, args ...string) {
		t.Helper()
		cmd := program(t, m, append(args, "--no-proof=false")...)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != exit || strings.Count(string(out), says) != 1 {
			t.Errorf("%q: exit code %d: %s", args, cmd.ProcessState.ExitCode(), out)
		}
	}
	ends(15, "s3fence init", "prove", "--all", "s3://waiting")
	saveProfile(t, "waiting", 1, engine.Profile{Pass: true, TimeLimited: true, LimitedWrites: true})
	file := filepath.Join(folderOf(t, map[string][]byte{"f": {1}}), "f")
	ends(0, "created", "put", "--token", nthToken(t, 1).String(), file, "s3://waiting/k")
	blockKey(t, m, "s3://waiting/k", 2)
	ends(130, "--timeout has expired", "put", "--timeout", "2s", "--token", nthToken(t, 3).String(), file, "s3://waiting/k")

	// What it says of the write depends on how far that has come, so this one is stopped in its wait.
	cmd := program(t, m, "put", "--no-proof=false", "--token", nthToken(t, 3).String(), file, "s3://waiting/k")
	stderr, err := cmd.StderrPipe()
	if err != nil || cmd.Start() != nil {
		t.Fatal("it did not start", err)
	}
	var said string
	stop := sync.OnceFunc(func() { cmd.Process.Signal(os.Interrupt) })
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		said += lines.Text() + "\n"
		if strings.Contains(said, ": waiting ") {
			stop()
		}
	}
	if cmd.Wait(); cmd.ProcessState.ExitCode() != 130 || strings.Count(said, "nothing was written") != 1 {
		t.Errorf("exit code %d: %s", cmd.ProcessState.ExitCode(), said)
	}
}

// blockKey interrupts a delete in the scope of [shareBucket] before the store gets it, so that later writes of the key must wait.
func blockKey(t *testing.T, m *servers.Server, url string, number int64) {
	t.Helper()
	p := faulty.Proxy(t, m.URL)
	held := p.Hold(faultproxy.Rule{Method: http.MethodDelete, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
	cutShort(t, held, program(t, serverstest.At(m, p.URL())).Env, "", "rm", "--token", nthToken(t, number).String(), url)
}
