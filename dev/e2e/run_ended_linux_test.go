package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A daemon keeps the variables of a run that has ended. A run below it names those to unset, and then works.
func TestVariablesOfAnEndedRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-ended")
	withKeys := append(slices.Clone(s.env), "S3FENCE_SCOPE=", "HOME="+t.TempDir())

	// The job gets a role's credentials from its run.
	home := t.TempDir()
	if err := os.Mkdir(home+"/.aws", 0o700); err != nil {
		t.Fatal(err)
	}
	m := serverstest.SharedMinIO(t)
	files := &story{t: t}
	files.write(home+"/keys", fmt.Sprintf(`{"Version":1,"AccessKeyId":%q,"SecretAccessKey":%q}`, m.AccessKey, m.SecretKey))
	files.write(home+"/.aws/config", "[default]\ncredential_process = cat "+home+"/keys\n")
	withRole := append(slices.Clone(withKeys), "HOME="+home, "AWS_CONFIG_FILE=", "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=")

	for _, tt := range []struct {
		env    []string
		killed bool // the run has left its folder
	}{{withKeys, false}, {withKeys, true}, {withRole, false}} {
		env := tt.env
		kept := strings.Split(begin(t, nil, env, "run", "s3://run-ended/a/", "--", "env", "-0").end(0), "\x00")
		for i, kv := range kept { // its ports may be another test's by now
			if !strings.Contains(kv, s.proxy.URL()) && !strings.Contains(kv, m.URL) {
				kept[i] = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(kv, "127.0.0.1:1")
			}
		}
		if tt.killed {
			kept = append(kept, "S3FENCE_RUN="+t.TempDir())
		}
		begin(t, nil, env, "run", "s3://run-ended/a/", "--", "true").end(0)
		for _, url := range []string{"s3://run-ended/a/", "s3://run-ended/b/"} {
			below := machine{&story{t: t, env: kept}, t.TempDir()}
			run := fmt.Sprintf("s3fence run %s -- $JOB put %[1]sk rows", url)
			r := below.start("sh", "-c", "! "+run)
			r.end(0)
			unset := regexp.MustCompile(`unset( [A-Z0-9_]+)+`).FindString(r.stderr())
			if unset == "" {
				t.Fatalf("it names no variables:\n%s", r.stderr())
			}
			below.start("sh", "-c", unset+"; "+run).end(0)
		}
	}
}

// Without a successor, a run joins the one that has ended, and only its job's writes fail.
func TestVariablesOfTheLatestRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	kept := strings.Split(begin(t, nil, exclusiveEnv(t), "run", "--", "env", "-0").end(0), "\x00")
	r := begin(t, nil, kept, "run", "--", "sh", "-c", "echo rows | s3fence put - s3://demo/out/k")
	r.end(1)
	if !strings.Contains(r.stderr(), "unset S3FENCE_RUNS") {
		t.Errorf("it names no variables:\n%s", r.stderr())
	}
}
