//go:build unix

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// exclusiveEnv returns the environment of an exclusive scope on the embedded store that owns
// s3://demo/out/. $JOB is a client that does not know s3fence.
func exclusiveEnv(t *testing.T) []string {
	t.Helper()
	env := append(embedded(t), "S3FENCE_SCOPE=s", "AWS_EC2_METADATA_DISABLED=true", "JOB=env "+clientVariable+"=1 "+testClient(t))
	s3fenceSays(t, env, "init", "--exclusive", "s3://demo/out/")
	return env
}

// A job that swallows the refusal of a late write is stopped, and its run exits with 10.
func TestRunStopsLateWriter(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, script := range map[string]string{
		"returns normally": `$JOB put s3://demo/out/k late; true`,
		"fails":            `$JOB rm s3://demo/out/k; exit 3`,
		"retries for ever": `trap '' TERM; until $JOB put s3://demo/out/k late; do sleep 0.1; done`,
		"s3fence, once":    `echo late | s3fence put - s3://demo/out/k; true`,
		"s3fence for ever": `until echo late | s3fence put - s3://demo/out/k; do sleep 0.1; done`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := exclusiveEnv(t)
			token := strings.TrimSpace(s3fenceSays(t, env, "run", "-q", "--", "sh", "-c", "echo $S3FENCE_TOKEN"))
			r := begin(t, nil, env, "run", "--token", token, "--guard-s3", "--grace", "100ms", "--", "sh", "-c", "echo ready; read go; "+script)
			r.line("ready")
			s3fenceSays(t, env, "run", "--guard-s3", "--", "sh", "-c", "$JOB put s3://demo/out/k newer")
			_, _ = io.WriteString(r.in, "go\n")
			if r.end(10); !strings.Contains(r.stderr(), "s3fence: refused: stale token 1") {
				t.Errorf("it said %s", r.stderr())
			}
			if got := s3fenceSays(t, env, "cat", "s3://demo/out/k"); got != "newer" {
				t.Errorf("the object has %q", got)
			}
		})
	}
}

// An object above the fence stops the command too, but not as if it had a newer owner.
func TestRunStopsBelowAnObject(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, script := range map[string]string{
		"returns normally": `$JOB put s3://demo/out/k x; true`,
		"retries for ever": `until $JOB put s3://demo/out/k x; do sleep 0.1; done`,
		"s3fence":          `echo x | s3fence put - s3://demo/out/k; true`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := exclusiveEnv(t)
			copyFromAhead(t, env)
			r := begin(t, nil, env, "run", "--guard-s3", "--grace", "100ms", "--", "sh", "-c", script)
			if r.end(13); !strings.Contains(r.stderr(), "fence lost") {
				t.Errorf("it said %s", r.stderr())
			}
		})
	}
}

// copyFromAhead puts an object at s3://demo/out/k whose number the scope has not reached.
func copyFromAhead(t *testing.T, env []string) {
	t.Helper()
	said := strings.Fields(s3fenceSays(t, env, "run", "-q", "--", "sh", "-c", "echo $S3FENCE_TOKEN $S3FENCE_LOCAL"))
	tok, err := engine.ParseToken(said[0])
	if err != nil {
		t.Fatal(err)
	}
	l, err := localstack.Open(said[1], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	r := engine.Record{Issuer: tok.Issuer(), Scope: tok.Scope(), Number: 99, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
	req := engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}}}
	if _, err := front.Unseal(l.Store("demo")).Put(t.Context(), "out/k", req); err != nil {
		t.Fatal(err)
	}
}

// overdueWhenReady lets --max-runtime stop a job that has printed "ready" n times. No test can hold
// that clock, so the limit doubles until the job gets that far. Each run must exit with 124.
func overdueWhenReady(t *testing.T, env []string, n int, args ...string) {
	t.Helper()
	for limit := time.Second; ; limit *= 2 {
		r := begin(t, nil, env, append([]string{"run", "--max-runtime", limit.String()}, args...)...)
		if strings.Count(r.end(124), "ready") == n || t.Failed() {
			return
		}
	}
}

// After --max-runtime the run still owns its scope, so the job can save its state and unlock.
func TestOverdueJobSaves(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := exclusiveEnv(t)
	overdueWhenReady(t, env, 1, "--guard-s3", "--grace", "5m", "--", "sh", "-c",
		`trap '$JOB put s3://demo/out/state saved; exit' TERM; echo ready; while :; do sleep 0.05; done`)
	if got := s3fenceSays(t, env, "cat", "s3://demo/out/state"); got != "saved" {
		t.Errorf("the state is %q", got)
	}
}

// A run does not warn if its writes were guarded, or if it was told to start no gateway.
func TestRunDoesNotWarnOfGuardedWrites(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := exclusiveEnv(t)
	for _, tt := range []struct{ flag, script string }{
		{"--guard-s3=false", "true"},
		{"--guard-s3=false", "s3fence run -- $JOB put s3://demo/out/k x"},
		{"--guard-s3", "echo x | s3fence put - s3://demo/out/k"},
		{"--guard-s3", "echo x | s3fence run -- s3fence put - s3://demo/out/k"},
		{"--guard-s3", "s3fence run -- $JOB put s3://demo/out/k x"},
	} {
		r := begin(t, nil, env, "run", tt.flag, "--", "sh", "-c", tt.script)
		r.end(0)
		if said := r.stderr(); strings.Contains(said, "warning") {
			t.Errorf("%s %s: it said %q", tt.flag, tt.script, said)
		}
	}
}

// localCertificate returns the files of a certificate for 127.0.0.1, and of its key.
func localCertificate(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := folderOf(t, map[string][]byte{
		"cert": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		"key":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}),
	})
	return filepath.Join(dir, "cert"), filepath.Join(dir, "key")
}

// A program that stores its endpoint finds it there on the second night, with TLS. A run waits
// for the port while another process has it.
func TestRunListens(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := exclusiveEnv(t)
	cert, key := localCertificate(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, night := range []string{"monday", "tuesday"} {
		r := begin(t, nil, env, "run", "--guard-s3", "--listen", taken.Addr().String(), "--only-s3", "--tls-cert", cert, "--tls-key", key, "--grace", "5m", "--",
			"sh", "-ec", `echo at $S3FENCE_ENDPOINT; AWS_CA_BUNDLE=$0 $JOB put s3://demo/out/k $1`, cert, night)
		if night == "monday" {
			serverstest.Until(t, "it waits for the port", func() bool { return strings.Contains(r.stderr(), "is in use") })
			taken.Close()
		}
		if got := r.line("at"); got != "https://"+taken.Addr().String() {
			t.Errorf("the endpoint is %s", got)
		}
		r.end(0)
		if got := s3fenceSays(t, env, "cat", "s3://demo/out/k"); got != night {
			t.Errorf("the object has %q", got)
		}
	}
	for flag, says := range map[string]string{
		"--listen=0.0.0.0:9443": "not a loopback address", "--listen=9443": "HOST:PORT", "--listen=unix:s": "HOST:PORT", "--tls-cert=" + cert: "together",
	} {
		r := begin(t, nil, env, "run", "--guard-s3", flag, "--", "true")
		if r.end(2); !strings.Contains(r.stderr(), says) {
			t.Errorf("%s: %s", flag, r.stderr())
		}
	}
	if said := s3fenceSays(t, env, "run", "-q", "--json", "--", "true"); !strings.Contains(said, `"token":3,`) {
		t.Errorf("a wrong flag has used up a number: %s", said)
	}
}

// A fenced-out run or serve gives way at once, although its job is busy and ignores TERM.
func TestBusyOwnerGivesWay(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := exclusiveEnv(t)
	takeOver := func() {
		s3fenceSays(t, env, "run", "--take-over", "--timeout", "1m", "--guard-s3", "--", "sh", "-c", "$JOB put s3://demo/out/k newer")
	}
	const busy = `trap '' TERM; $JOB put s3://demo/out/k older; echo ready; while $JOB put s3://demo/out/k older; do :; done; echo refused; read end`
	r := begin(t, nil, env, "run", "--guard-s3", "--grace", "1h", "--", "sh", "-c", busy)
	r.line("ready")
	takeOver()
	r.line("refused")
	r.in.Close()
	if code, _ := r.endsWith(); code != 10 {
		t.Errorf("exit code %d: %s", code, r.stderr())
	}

	credentials := filepath.Join(t.TempDir(), "credentials")
	_, url := serving(t, env, "--credentials-file", credentials) // without a lease it goes on
	if out, err := throughServe(t, url, credentials, "put", "s3://demo/out/k", "older"); err != nil {
		t.Fatal(out)
	}
	takeOver()
	if got := s3fenceSays(t, env, "cat", "s3://demo/out/k"); got != "newer" {
		t.Errorf("the object has %q", got)
	}
}

// A run that is stopped waits for the answer to a write that is on its way, even after its endpoint
// has closed. The next owner then need not wait.
func TestStoppedRunAwaitsItsWrite(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-awaits")
	held := s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "out/k", Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
	r := s.run(`$JOB put $OUT/k slow`)
	reached(t, held)
	r.send(syscall.SIGTERM)
	serverstest.Until(t, "the endpoint has closed", func() bool { return strings.Contains(r.stderr(), "through the gateway") })
	r.send(syscall.SIGTERM)
	held.Release()
	r.end(143)
	s.run(`$JOB put $OUT/k newer`, "--no-wait").end(0)
	s.wantObjects("out/k:5")
}
