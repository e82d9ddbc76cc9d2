package main

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// answering returns MinIO behind a proxy that answers some requests with a status.
func answering(t *testing.T, bucket string, status int, at faultproxy.Rule) *servers.Server {
	t.Helper()
	m := serverstest.SharedMinIO(t)
	makeBuckets(t, m, bucket)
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
	t.Parallel()
	s := answering(t, "slow-profile", http.StatusServiceUnavailable, faultproxy.Rule{Key: ".s3fence/profile.json"})
	saveProfile(t, "slow-profile", 1, guard.Profile{Pass: true, AlsoEndpoints: []string{strings.TrimPrefix(s.URL, "http://")}})
	succeeds(t, serverstest.SharedMinIO(t), "init", "--quick", "--issuer", "s3://slow-profile", "--scope", "s")
	succeeds(t, s, "token", "issue", "--no-profile=false", "--issuer", "s3://slow-profile", "--scope", "s")
}

func TestStreamHintsAtStage(t *testing.T) {
	t.Parallel()
	s := answering(t, "stage", http.StatusConflict, faultproxy.Rule{Method: http.MethodPost, Query: "uploadId", Times: 2})
	body := strings.Repeat("x", 9<<20)
	cmd := program(t, s, "put", "--token", tokenOf48, "-", "s3://stage/k")
	cmd.Stdin = strings.NewReader(body)
	said, _ := cmd.CombinedOutput()
	if exit, out, _ := runHint(t, "stage", string(said), body, cmd.Env...); exit != 0 || !strings.Contains(out, "9437184 bytes") {
		t.Errorf("exit code %d: %s", exit, out)
	}
}

// What no retry changes ends at once, with the flag that helps.
func TestFinalErrors(t *testing.T) {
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
