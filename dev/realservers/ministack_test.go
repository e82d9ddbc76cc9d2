package realservers

import (
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/corrupt"
	"github.com/s3fence/s3fence/internal/testhelp/daemon"
	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// startMiniStack starts MiniStack with these further variables, until the test ends.
func startMiniStack(t *testing.T, env ...string) *servers.Server {
	t.Helper()
	serverstest.Require(t, "ministack")
	var found strings.Builder
	if err := servers.Install(t.Context(), &found, "ministack"); err != nil {
		t.Fatal(err)
	}
	python := regexp.MustCompile(`ministack: (.*)\n$`).FindStringSubmatch(found.String())[1]
	port, err := daemon.FreePort(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(port.Release)
	cmd := exec.Command(python, "-m", "ministack")
	cmd.Dir = t.TempDir()
	cmd.Env = []string{
		"HOME=" + cmd.Dir, "TMPDIR=" + cmd.Dir, "LOG_LEVEL=ERROR", "AWS_EC2_METADATA_DISABLED=true", fmt.Sprint("GATEWAY_PORT=", port.Number),
		"BIND_HOST=127.0.0.1", "SERVICES=s3,dynamodb", "IOT_MTLS_ENABLED=0", "DOCKER_HOST=unix:///nonexistent",
	}
	cmd.Env = append(cmd.Env, env...)
	process, err := daemon.Start(cmd, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	s := &servers.Server{URL: "http://" + port.Address(), AccessKey: "test", SecretKey: "test", Region: "us-east-1"}
	serverstest.Until(t, "MiniStack responds", func() bool {
		if !process.Alive() {
			t.Fatal("MiniStack has ended")
		}
		_, err := serverstest.DynamoDBClient(s).ListTables(t.Context(), nil)
		return err == nil
	})
	return s
}

func TestMiniStackIssuer(t *testing.T) {
	s := startMiniStack(t)
	for name, suite := range map[string]func(*testing.T, issuersuite.Harness){
		"counters": issuersuite.Run, "leases": issuersuite.RunLeases, "exclusive": issuersuite.RunExclusive, "events": issuersuite.RunEvents,
	} {
		t.Run(name, func(t *testing.T) {
			h := harness(t, s)
			h.Callers = 16
			h.Each = 10
			suite(t, h)
		})
	}
}

func TestMiniStackSignatures(t *testing.T) {
	s := startMiniStack(t, "AUTH=true") // by default, it checks no signatures
	bucket := uniqueBucket(t, s)
	corrupt.Run(t, s, bucket, corrupt.Hash) // MiniStack itself causes the fallback

	mistyped := serverstest.At(s, s.URL)
	mistyped.SecretKey = "mistyped"
	for sdk, open := range sdks {
		put := func(s *servers.Server, lasts time.Duration) error {
			limit := engine.Limit{From: time.Now().Add(-time.Minute).Truncate(time.Second), For: lasts}
			_, err := open(t, s, bucket).Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(limit)})
			return err
		}
		if err := put(s, time.Second); !errors.Is(err, engine.ErrExpired) {
			t.Errorf("%s, expired: %v", sdk, err)
		}
		if err := put(mistyped, time.Hour); !errors.Is(err, engine.ErrDenied) || !strings.Contains(err.Error(), "the secret key") {
			t.Errorf("%s, with a wrong secret: %v", sdk, err)
		}
	}
}
