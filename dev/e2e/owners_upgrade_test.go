//go:build unix

package e2e

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// A release without lists of owners printed the writer's policy, and still audits the bucket.
func TestOwnersBesideAnOlderRelease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	old := filepath.Join(installed.Release(t, "b701c06"), "s3fence")
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	makeBuckets(t, m, "older-owners")
	admin := []string{"S3FENCE_NO_PROFILE=1", "S3FENCE_ISSUER=s3://older-owners", "S3FENCE_SCOPE=job", "AWS_EC2_METADATA_DISABLED=true"}
	for k, v := range serverEnv(m, d) {
		admin = append(admin, k+"="+v)
	}
	says := func(program string, args ...string) []byte {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env, cmd.Stderr = environment(t, admin...), t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %v: %v: %s", program, args, err, out)
		}
		return out
	}
	const out = "s3://older-owners/out/"
	says(exe(), "init", "--exclusive", out)

	for printer, recorded := range map[string]bool{old: false, exe(): true} {
		var policy bytes.Buffer
		if err := json.Compact(&policy, says(printer, "policy", "-q", "--exclusive", out, "--role", "writer", "--for", "minio")); err != nil {
			t.Fatal(err)
		}
		v := session(t, m, policy.Bytes())
		writer := append(slices.Clone(admin), "AWS_ACCESS_KEY_ID="+v.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+v.SecretAccessKey, "AWS_SESSION_TOKEN="+v.SessionToken)
		job := begin(t, nil, writer, "run", "--owner", "tonight", "--", "sh", "-c", "echo x | s3fence put - "+out+"k")
		job.end(0)
		warned, named := strings.Contains(job.stderr(), "owner was not recorded"), strings.Contains(s3fenceSays(t, writer, "stat", out+"k"), "(tonight)")
		if warned == recorded || named != recorded {
			t.Errorf("under the policy of %s, the owner is named: %t; the run said %q", printer, named, job.stderr())
		}
	}
	if said := says(old, "audit", "s3://older-owners/.s3fence/"); !bytes.Contains(said, []byte("0 violations, 0 warnings")) {
		t.Errorf("the older audit: %s", said)
	}
}

// A job of a release that knows no lease break is displaced all the same.
func TestBreakTheLeaseOfAnOlderRelease(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	old := filepath.Join(installed.Release(t, "b701c06"), "s3fence")
	onEachIssuer(t, "older-holder", func(t *testing.T, env []string, bucket string) {
		s3fenceSays(t, env, "init", "--scope", "job", "--exclusive", bucket+"/out/")
		s3fenceSays(t, env, "run", "--scope", "job", "--", "true") // its lease has a root
		cmd := exec.CommandContext(t.Context(), old, "run", "--scope", "job", "--ttl", liveTTL, "--", "sh", "-c", "echo; exec sleep 1000")
		cmd.Env = environment(t, env...)
		started, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			_, err = started.Read(make([]byte, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		if said := s3fenceSays(t, env, "lease", "break", "--scope", "job", "--yes"); !strings.Contains(said, "claimed with token 3") {
			t.Error(said)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 17 {
			t.Errorf("the job ended with %v", err)
		}
	})
}
