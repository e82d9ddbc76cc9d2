//go:build unix

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// pipelineRecipe returns the first code block under a heading of docs/pipelines.md.
func pipelineRecipe(t *testing.T, heading string) string {
	t.Helper()
	return submatch(t, "(?s)# "+heading+"\n.*?```\\w+\n(.*?)```", readDocs(t, "docs/pipelines.md"))
}

func unmarshalYAML(t *testing.T, text string, v any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), v); err != nil {
		t.Fatal(err)
	}
}

// A runner plays a CI platform's machine, on a bucket that has the scope of the page's first example.
type runner struct {
	t   *testing.T
	dir string
	env []string
}

func newRunner(t *testing.T) runner {
	t.Helper()
	r := runner{t: t, dir: t.TempDir()}
	r.env = append(embedded(t), "PATH="+r.dir+":"+filepath.Dir(exe())+":"+os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true")
	first, _, _ := strings.Cut(pipelineRecipe(t, "Pipelines"), "\n")
	r.shell(0, first)
	return r
}

// shell runs a script as the platforms do, and returns all that it prints.
func (r runner) shell(want int, script string, env ...string) string {
	r.t.Helper()
	cmd := exec.CommandContext(r.t.Context(), "bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = r.dir, environment(r.t, slices.Concat(r.env, env)...)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) || cmd.ProcessState.ExitCode() != want {
		r.t.Fatalf("%s\nwith %q: %v, want exit code %d\n%s", script, env, err, want, out)
	}
	return string(out)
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
	if got, want := r.shell(0, "s3fence cat s3://www/index.html; s3fence ls s3://www/ | grep -o '[0-9]*.js$'"), fmt.Sprintf("%04d\n%d.js\n", n, n); got != want {
		r.t.Fatalf("the site has %q, want %q", got, want)
	}
}

// action runs action.yml for a run of the page's workflow, with some inputs replaced. It returns
// the log and the output deployed.
func (r runner) action(want, run, attempt int, with map[string]string) (log, deployed string) {
	t := r.t
	t.Helper()
	type step struct {
		ID, Uses, Run, Shell string
		With, Env            map[string]string
	}
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	var action struct {
		Inputs  map[string]struct{ Default string }
		Outputs map[string]struct{ Value string }
		Runs    struct{ Steps []step }
	}
	unmarshalYAML(t, pipelineRecipe(t, "GitHub Actions"), &workflow)
	unmarshalYAML(t, readDocs(t, "action.yml"), &action)

	values := map[string]string{"github.run_number": fmt.Sprint(run), "github.run_attempt": fmt.Sprint(attempt)}
	expand := func(text string) string {
		return regexp.MustCompile(`\$\{\{.*?\}\}`).ReplaceAllStringFunc(text, func(expression string) string {
			v, ok := values[strings.Trim(expression, "${ }")]
			if !ok {
				t.Fatalf("%s has no value", expression)
			}
			return v
		})
	}
	for name, input := range action.Inputs {
		values["inputs."+name] = expand(input.Default)
	}
	steps := workflow.Jobs["deploy"].Steps
	given := steps[len(steps)-1].With
	maps.Copy(given, with)
	for name, v := range given {
		if _, ok := action.Inputs[name]; !ok {
			t.Fatalf("the action has no input %s", name)
		}
		values["inputs."+name] = v
	}

	checkout, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range action.Runs.Steps {
		output := filepath.Join(t.TempDir(), "output")
		env := []string{
			"GITHUB_OUTPUT=" + output, "GITHUB_ACTION_PATH=" + checkout, "RUNNER_TEMP=" + t.TempDir(),
			"GITHUB_SERVER_URL=https://github.example", "GITHUB_REPOSITORY=team/site", fmt.Sprint("GITHUB_RUN_ID=", 9000+run),
		}
		for name, v := range s.Env {
			env = append(env, name+"="+expand(v))
		}
		log += r.shell(want, expand(s.Run), env...)
		written, _ := os.ReadFile(output) // a failed step writes none
		values["steps."+s.ID+".outputs.deployed"] = strings.TrimPrefix(strings.TrimSpace(string(written)), "deployed=")
	}
	return log, expand(action.Outputs["deployed"].Value)
}

func TestGitHubRecipe(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	deploy := func(build, run, attempt int, with map[string]string, want bool) string {
		t.Helper()
		r.build(build)
		log, deployed := r.action(0, run, attempt, with)
		if deployed != fmt.Sprint(want) || strings.Contains(log, "\n::notice ") == want {
			t.Fatalf("deployed is %q, want %v, or else a notice:\n%s", deployed, want, log)
		}
		return log
	}
	bare := r // the first runner has no s3fence, so the action builds it
	bare.env = append(slices.Clone(r.env), "PATH="+filepath.Dir(needProgram(t, "go"))+":/usr/bin:/bin")
	r.build(41)
	bare.action(0, 41, 1, nil)
	r.serves(41)
	deploy(100, 100, 1, nil, true)
	r.serves(100)
	if log := deploy(41, 41, 2, nil, false); !strings.Contains(log, "https://github.example/team/site/actions/runs/9100") {
		t.Errorf("the log does not name the newer run:\n%s", log)
	}
	r.serves(100)
	r.action(11, 100, 1, nil)

	r.build(41)
	r.shell(0, "mv dist old-dist\n"+pipelineRecipe(t, "Rolling back on purpose"))
	r.serves(41)

	deploy(101, 1, 1, nil, false) // the numbering has restarted
	deploy(101, 1, 2, map[string]string{"offset": "01000", "args": " --delete\r\n\n--exclude=*.map\n"}, true)
	r.serves(101)
	r.shell(0, "s3fence claim --show --scope site s3://www | grep 'token 1001.2 '")
}

// Inputs may come from a branch's name or a form, and are only ever text.
func TestActionInputsStayText(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	r.build(1)
	const text = `a[$(touch ran)]"; touch ran; "`
	for _, c := range []struct {
		code int
		with map[string]string
	}{
		{1, map[string]string{"source": text}},
		{1, map[string]string{"source": "--help"}},
		{2, map[string]string{"destination": text}},
		{2, map[string]string{"scope": text}},
		{2, map[string]string{"args": text}},
		{2, map[string]string{"offset": text}},
		{2, map[string]string{"offset": "1", "number": text}},
		{12, map[string]string{"number": text}},
		{12, map[string]string{"number": ""}},
	} {
		r.action(c.code, 1, 1, c.with)
	}
	r.shell(0, "[ ! -e ran ]")
}

func TestGitLabRecipe(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	var jobs map[string]struct {
		Script  []string
		Allowed struct {
			Code int `yaml:"exit_codes"`
		} `yaml:"allow_failure"`
	}
	unmarshalYAML(t, pipelineRecipe(t, "GitLab"), &jobs)
	job, id := jobs["deploy"], int64(12_345_678_900)
	script := strings.Join(job.Script, "\n")
	deploy := func(want, pipeline int) {
		t.Helper()
		id++
		r.build(pipeline)
		r.shell(want, script, fmt.Sprint("CI_PIPELINE_IID=", pipeline), fmt.Sprint("CI_JOB_ID=", id), fmt.Sprint("CI_JOB_URL=https://gitlab.example/jobs/", id))
	}
	deploy(0, 41)
	deploy(0, 100)
	deploy(0, 100) // a retry
	deploy(job.Allowed.Code, 41)
	r.serves(100)

	offset := submatch(t, "`(--number \"\\$\\(\\(CI_.*?)`", readDocs(t, "docs/pipelines.md"))
	script = regexp.MustCompile(`--number \S+`).ReplaceAllLiteralString(script, offset)
	deploy(0, 1)
	r.serves(1)
}

func TestKubernetesLeaseRecipe(t *testing.T) {
	t.Parallel()
	r := newRunner(t)
	r.shell(0, "s3fence "+strings.ReplaceAll(submatch(t, "(?s)After `(init .*?)`", readDocs(t, "docs/pipelines.md")), "\n", " "))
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
		r.shell(want, pipelineRecipe(t, "A Kubernetes Lease"), "IDENTITY="+pod, "HOLDER="+holder, "TRANSITIONS="+transitions, "CLIENT="+testClient(t))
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
