//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// pipelineRecipe returns the first code block under a heading of the pages about deploys.
func pipelineRecipe(t *testing.T, heading string) string {
	t.Helper()
	return submatch(t, "(?s)# "+heading+"\n.*?```\\w+\n(.*?)```", readDocs(t, "docs/pipelines.md", "docs/reference/deploys.md"))
}

func unmarshalYAML(t *testing.T, text string, v any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), v); err != nil {
		t.Fatal(err)
	}
}

// A runner plays a CI platform's machine, on a bucket that s3fence has never seen.
type runner struct {
	t   *testing.T
	dir string
	env []string
}

func newRunner(t *testing.T) runner {
	t.Helper()
	r := runner{t: t, dir: t.TempDir()}
	r.env = append(embedded(t), "PATH="+r.dir+":"+filepath.Dir(exe())+":"+os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true")
	return r
}

// command is a script as the platforms run it.
func (r runner) command(script string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(r.t.Context(), "bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = r.dir, environment(r.t, slices.Concat(r.env, env)...)
	return cmd
}

// shell runs a script, and returns all that it prints.
func (r runner) shell(want int, script string, env ...string) string {
	r.t.Helper()
	cmd := r.command(script, env...)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) || cmd.ProcessState.ExitCode() != want {
		r.t.Fatalf("%s\nwith %q: %v, want exit code %d\n%s", script, env, err, want, out)
	}
	return withoutLocalNote(string(out))
}

// build makes dist. Its page has the same size in every build, and is older than any deploy, as
// it is when builds overlap.
func (r runner) build(n int) {
	r.t.Helper()
	r.shell(0, fmt.Sprintf("rm -rf dist; mkdir dist; echo %04d | tee dist/index.html >dist/%d.js", n, n))
	built := time.Now().Add(-time.Hour)
	if err := os.Chtimes(filepath.Join(r.dir, "dist/index.html"), built, built); err != nil {
		r.t.Fatal(err)
	}
}

// serves checks that the bucket has build n, and nothing else.
func (r runner) serves(n int) {
	r.t.Helper()
	if got, want := r.shell(0, "s3fence cat s3://www/index.html; s3fence ls -r s3://www/ | grep -o '[0-9]*.js$'"), fmt.Sprintf("%04d\n%d.js\n", n, n); got != want {
		r.t.Fatalf("the site has %q, want %q", got, want)
	}
}

// Copying the action over an older copy removes the files that no longer exist, which would break its build.
func TestCopyOfTheAction(t *testing.T) {
	t.Parallel()
	installed.OnPath(t, "git")
	newRunner(t).shell(0, `
		mkdir -p s3fence site
		cd s3fence; git init -q; touch kept.go; git add kept.go
		git -c user.name=test -c user.email=test@example.com commit -qm first
		cd ../site
		sh -c "$COPY"
		touch .github/s3fence/removed.go
		sh -c "$COPY"
		test "$(ls .github/s3fence)" = kept.go`,
		"GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_GLOBAL="+os.DevNull, "COPY="+submatch(t, "`([^`]*archive HEAD[^`]*)`", readDocs(t, "docs/pipelines.md")))
}

func TestGitLabRecipe(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	var jobs map[string]struct {
		Script  []string
		Allowed any `yaml:"allow_failure"`
	}
	unmarshalYAML(t, pipelineRecipe(t, "GitLab"), &jobs)
	job, id := jobs["deploy"], int64(1_012_345_678_900)
	script := strings.Join(job.Script, "\n")
	deploy := func(want, pipeline int) {
		t.Helper()
		id++
		r.build(pipeline)
		r.shell(want, script, fmt.Sprint("CI_PIPELINE_IID=", pipeline), fmt.Sprint("CI_JOB_ID=", id), fmt.Sprint("CI_JOB_URL=https://gitlab.example/jobs/", id))
	}
	r.shell(0, pipelineRecipe(t, "Prepare the bucket"))
	deploy(0, 41)
	deploy(0, 100)
	deploy(0, 100) // a retry
	deploy(10, 41)
	r.serves(100)

	// Downstream, build 99 may be the last to trigger a pipeline.
	var trigger map[string]struct{ Variables map[string]string }
	unmarshalYAML(t, earlierRecipe(t, "downstream.yml"), &trigger)
	passed := "CI_PIPELINE_IID=99; BUILD=" + trigger["trigger-deploy"].Variables["BUILD"] + "; CI_PIPELINE_IID=101\n"
	r.shell(10, passed+strings.Replace(script, "$CI_PIPELINE_IID", "$BUILD", 1), fmt.Sprint("CI_JOB_ID=", id+1), "CI_JOB_URL=https://gitlab.example")

	deploy(10, 1) // the numbering has restarted
	if job.Allowed != nil {
		t.Errorf("with allow_failure: %v, the newest pipeline passes although it has deployed nothing", job.Allowed)
	}
	offset := submatch(t, "`(\\$\\(\\(CI_PIPELINE_IID.*?)`", readDocs(t, "docs/pipelines.md"))
	script = strings.Replace(script, "$CI_PIPELINE_IID", offset, 1)
	deploy(0, 1)
	r.serves(1)
}

// kubernetesLease takes its number from a Kubernetes Lease.
const kubernetesLease = "dev/e2e/testdata/recipes/kubernetes_lease.sh"

func TestKubernetesLeaseRecipe(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, `cat >kubectl <<'END'
#!/bin/sh
echo "${5#jsonpath=}" | sed "s/{.spec.holderIdentity}/$HOLDER/; s/{.spec.leaseTransitions}/$TRANSITIONS/"
END
cat >python <<'END'
#!/bin/sh
`+clientVariable+`=1 exec "$CLIENT" put s3://bucket/reports/leader "$IDENTITY"
END
chmod +x kubectl python`)
	lead := func(want int, pod, holder, transitions, leader string) {
		t.Helper()
		r.shell(want, readDocs(t, kubernetesLease), "IDENTITY="+pod, "HOLDER="+holder, "TRANSITIONS="+transitions, "CLIENT="+testClient(t))
		if got := r.shell(0, "s3fence cat s3://bucket/reports/leader"); got != leader {
			t.Fatalf("%s wrote last, want %s", got, leader)
		}
	}
	lead(0, "a", "a", "0", "a")
	lead(0, "c", "c", "2", "c")
	lead(10, "b", "b", "1", "c") // it was paused after it read the Lease
	lead(1, "b", "d", "3", "c")  // or before
	lead(0, "d", "d", "3", "d")
}

// A serve that is restarted with its number continues. Its programs never get another one.
func TestServeWithNumber(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := append(embedded(t), "S3FENCE_SCOPE=site")
	s3fenceSays(t, env, "init", "--numbered", "--exclusive", "s3://www/")
	old := newSidecar(t, env, "--root", "s3://www", "--number", "41.2")
	old.does("", "put", "s3://www/index", "first")
	old.stop(syscall.SIGTERM, 0)
	old.restart()
	old.does("", "put", "s3://www/index", "second")
	old.stop(syscall.SIGTERM, 0)

	higher := begin(t, nil, env, "serve", "--listen", "127.0.0.1:0", "--credentials-file", old.credentials, "--number", "42", "s3://www")
	if higher.end(2); !strings.Contains(higher.logged(), "belongs to token 41.2 ") {
		t.Error(higher.logged())
	}
	s3fenceSays(t, env, "claim", "--number", "42", "s3://www")
	old.restart()
	old.refuses("PreconditionFailed", "put", "s3://www/index", "late")
	old.stop(syscall.SIGTERM, 10)
}
