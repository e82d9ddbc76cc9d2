//go:build unix

package e2e

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

type actionStep struct {
	ID, If, Uses, Run string
	With, Env         map[string]string
}

// A workflowRun is one run of a workflow of docs/pipelines.md, whose last step is the action.
type workflowRun struct {
	recipe                string // its heading, by default that of the first workflow
	run, attempt, trigger int
	id, triggerID         int               // by default, these increase with run and trigger
	event                 string            // by default workflow_run with a trigger, and else push
	with                  map[string]string // replaces inputs
	cache                 string            // the folder that stands in for GitHub's cache
	// deploy, if set, runs the last step.
	deploy func(*exec.Cmd)
}

// action runs action.yml. It returns the log and the output deployed.
func (r runner) action(want int, w workflowRun) (log, deployed string) {
	t := r.t
	t.Helper()
	var workflow struct {
		Jobs map[string]struct{ Steps []actionStep }
	}
	var action struct {
		Inputs  map[string]struct{ Default string }
		Outputs map[string]struct{ Value string }
		Runs    struct{ Steps []actionStep }
	}
	unmarshalYAML(t, pipelineRecipe(t, cmp.Or(w.recipe, "GitHub Actions")), &workflow)
	unmarshalYAML(t, readDocs(t, "action.yml"), &action)
	readDocs(t, ".github/action/find.sh") // so that a cached result depends on them
	readDocs(t, ".github/action/deploy.sh")

	values := map[string]string{"github.event.workflow_run.run_number": "", "github.event.workflow_run.id": ""}
	event := "push"
	if w.trigger != 0 {
		event = "workflow_run"
		values["github.event.workflow_run.run_number"] = fmt.Sprint(w.trigger)
		values["github.event.workflow_run.id"] = fmt.Sprint(cmp.Or(w.triggerID, 8000+w.trigger))
	}
	value := func(name string) string {
		v, ok := values[name]
		if !ok && !strings.HasPrefix(name, "steps.") { // an output that was not set is empty
			t.Fatalf("%s has no value", name)
		}
		return v
	}
	expand := func(text string) string {
		return regexp.MustCompile(`\$\{\{.*?\}\}`).ReplaceAllStringFunc(text, func(e string) string { return value(strings.Trim(e, "${ }")) })
	}
	for name, input := range action.Inputs {
		values["inputs."+name] = input.Default
	}
	steps := workflow.Jobs["deploy"].Steps
	given := steps[len(steps)-1].With
	maps.Copy(given, w.with)
	for name, v := range given {
		value("inputs." + name)
		values["inputs."+name] = v
	}

	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	job := []string{
		"GITHUB_ACTION_PATH=" + checkout, "RUNNER_TEMP=" + t.TempDir(), "RUNNER_OS=Linux", "RUNNER_ARCH=X64",
		"GITHUB_SERVER_URL=https://github.example", "GITHUB_REPOSITORY=team/site", fmt.Sprint("GITHUB_RUN_ID=", cmp.Or(w.id, 9000+w.run)),
		fmt.Sprint("GITHUB_RUN_NUMBER=", w.run), fmt.Sprint("GITHUB_RUN_ATTEMPT=", max(w.attempt, 1)), "GITHUB_EVENT_NAME=" + cmp.Or(w.event, event),
	}
	for _, s := range action.Runs.Steps {
		if s.If != "" && slices.ContainsFunc(strings.Split(s.If, " && "), func(condition string) bool {
			name, not, _ := strings.Cut(condition, " != ")
			return "'"+value(name)+"'" == not
		}) {
			continue
		}
		output := filepath.Join(t.TempDir(), "output")
		env := append(slices.Clone(job), "GITHUB_OUTPUT="+output)
		for name, v := range s.Env {
			env = append(env, name+"="+expand(v))
		}
		cached, path := filepath.Join(w.cache, expand(s.With["key"])), expand(s.With["path"])
		switch uses, _, _ := strings.Cut(s.Uses, "@"); {
		case uses == "actions/cache/restore":
			r.shell(0, fmt.Sprintf(`[ ! -d %q ] || { cp -R %[1]q %q; echo cache-hit=true >"$GITHUB_OUTPUT"; }`, cached, path), env...)
		case uses == "actions/cache/save":
			r.shell(0, fmt.Sprintf("cp -R %q %q", path, cached))
		case uses == "actions/setup-go":
			log += "installed Go " + expand(s.With["go-version"]) + "\n"
			job = append(job, "PATH="+filepath.Dir(installed.OnPath(t, "go"))+":/usr/bin:/bin")
		case uses != "":
			t.Fatalf("%s has no stand-in", uses)
		case s.ID != "sync":
			log += r.shell(0, expand(s.Run), env...)
		case w.deploy != nil:
			w.deploy(r.command(expand(s.Run), env...))
		default:
			log += r.shell(want, expand(s.Run), env...)
		}
		written, _ := os.ReadFile(output) // a step need not write any
		for line := range strings.Lines(string(written)) {
			name, v, _ := strings.Cut(strings.TrimSpace(line), "=")
			values["steps."+s.ID+".outputs."+name] = v
		}
	}
	return log, expand(action.Outputs["deployed"].Value)
}

// deploys makes a build, and checks that a run deploys it or else is superseded.
func (r runner) deploys(want bool, build int, w workflowRun) (log string) {
	r.t.Helper()
	r.build(build)
	log, deployed := r.action(0, w)
	if deployed != fmt.Sprint(want) || strings.Contains(log, "\n::notice ") == want {
		r.t.Fatalf("deployed is %q, want %v, or else a notice:\n%s", deployed, want, log)
	}
	if want {
		r.serves(build)
	}
	return log
}

// isBlocked checks that a run fails, and names the number of the destination's owner.
func (r runner) isBlocked(number string, w workflowRun) {
	r.t.Helper()
	r.build(w.run)
	if log, deployed := r.action(10, w); deployed != "false" || !regexp.MustCompile(`(?m)^::error .*has number `+number+`,.* offset `).MatchString(log) {
		r.t.Errorf("deployed is %q:\n%s", deployed, log)
	}
}

func TestGitHubRecipe(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, submatch(t, "(?m)^ *(s3fence policy .*)", readDocs(t, "docs/pipelines.md"))+" | grep 'arn:aws:s3:::www/'")
	r.deploys(true, 100, workflowRun{run: 100})
	if log := r.deploys(false, 41, workflowRun{run: 41, attempt: 2}); !strings.Contains(log, "https://github.example/team/site/actions/runs/9100") {
		t.Errorf("the log does not name the newer run:\n%s", log)
	}
	r.serves(100)
	r.action(11, workflowRun{run: 100})

	r.build(41)
	r.shell(0, "mv dist old-dist\n"+earlierRecipe(t, "roll_back.sh"))
	r.serves(41)

	r.isBlocked("100.2", workflowRun{run: 1, id: 9101}) // the numbering has restarted
	r.deploys(true, 101, workflowRun{run: 1, id: 9101, attempt: 2, with: map[string]string{"offset": "01000"}})
	r.shell(0, "s3fence claim --show --scope s3://www/ | grep 'token 1001.2 '")
}

// A runner with neither s3fence nor Go builds it once. The next takes it from the cache.
func TestActionInstalls(t *testing.T) {
	tier.Second(t)
	if testing.Short() {
		t.Skip("left out: it builds the command anew; run ./test all")
	}
	t.Parallel()
	r := newRunner(t)
	r.shell(0, "s3fence init --scope site --numbered --exclusive s3://www/; printf '#!/bin/sh\\nexit 1' >go; chmod +x go")
	slim := r
	slim.env = append(slices.Clone(r.env), "PATH="+r.dir+":/usr/bin:/bin")
	w := workflowRun{cache: t.TempDir(), with: map[string]string{"scope": "site"}}
	for w.run = 1; w.run <= 2; w.run++ {
		r.build(w.run)
		if log, _ := slim.action(0, w); strings.Contains(log, "installed Go 1.") != (w.run == 1) {
			t.Errorf("run %d:\n%s", w.run, log)
		}
		r.serves(w.run)
	}
}

// A Go that can build the command fetches no other, and an older one fetches the newest patch.
func TestActionChoosesItsGo(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, `touch .dockerignore action.yml; echo go 1.26.0 >go.mod
		mkdir bin; printf '#!/bin/sh\neval "$GO"' >bin/go; chmod +x bin/go`)
	const lists = `case $* in *go@1.26) echo go1.26.12; exit; esac; `
	for name, c := range map[string]struct{ script, want string }{
		"new enough":                 {lists + "true", "toolchain=local"},
		"older":                      {lists + `[ "$GOTOOLCHAIN" != local ]`, "toolchain=go1.26.12"},
		"older, and can't download":  {lists + "false", "toolchain=local\ngo=1.26"},
		"too old to know toolchains": {"false", "toolchain=local\ngo=1.26"},
	} {
		got := r.shell(0, readDocs(t, ".github/action/find.sh")+`sed -En '/^(toolchain|go)=/p' "$GITHUB_OUTPUT"`,
			"GO="+c.script, "PATH="+r.dir+"/bin:/usr/bin:/bin", "GITHUB_ACTION_PATH="+r.dir,
			"GITHUB_OUTPUT="+filepath.Join(t.TempDir(), "output"), "RUNNER_TEMP="+t.TempDir())
		if strings.TrimSpace(got) != c.want {
			t.Errorf("a Go that is %s: the outputs are %q, want %q", name, got, c.want)
		}
	}
}

// The key of the cache changes with what the build reads, and with nothing that a workflow leaves
// in the action's folder.
func TestActionCacheKey(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, `printf %s "$LIST" >.dockerignore; touch action.yml go.mod go.sum
		for name in $(sed -n 's/^!//p' .dockerignore); do [ -e "$name" ] || mkdir "$name"; done
		mkdir bin; ln -s "$(type -P true)" bin/go`, "LIST="+readDocs(t, ".dockerignore"))
	key := func() string {
		output := filepath.Join(t.TempDir(), "output")
		return r.shell(0, readDocs(t, ".github/action/find.sh")+`grep ^key= "$GITHUB_OUTPUT"`,
			"PATH="+r.dir+"/bin:/usr/bin:/bin", "GITHUB_ACTION_PATH="+r.dir, "GITHUB_OUTPUT="+output, "RUNNER_TEMP="+t.TempDir())
	}
	before := key()
	for name, counts := range map[string]bool{
		"action.yml": true, "go.mod": true, "go.sum": true, "cmd/s3fence/main.go": true, "internal/audit/page.css": true,
		"s3fence": false, "dist/index.html": false, "tools/main.go": false, "python/__pycache__/a.pyc": false,
		"guard/put_test.go": false, "guard/testdata/fuzz/a": false, "guard/.DS_Store": false,
	} {
		r.shell(0, `mkdir -p "$(dirname "$NAME")"; echo x >"$NAME"`, "NAME="+name)
		after := key()
		if changed := after != before; changed != counts {
			t.Errorf("%s has changed the key: %v", name, changed)
		}
		before = after
	}
}

// Build 41 finishes after build 42, so its deploy has the higher run number.
func TestActionAfterAnotherWorkflow(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.deploys(true, 42, workflowRun{trigger: 42, run: 7})
	r.deploys(false, 41, workflowRun{trigger: 41, run: 8})
	r.deploys(true, 42, workflowRun{trigger: 42, run: 7, attempt: 2}) // the deploy is repeated
	r.deploys(true, 42, workflowRun{trigger: 42, run: 9})             // the build is
	r.deploys(false, 42, workflowRun{trigger: 42, run: 7, attempt: 3})

	r.isBlocked("42.9001", workflowRun{trigger: 1, triggerID: 8100, run: 10}) // the build was renamed
	r.deploys(true, 43, workflowRun{trigger: 1, triggerID: 8100, run: 10, attempt: 2, with: map[string]string{"offset": "100"}})
}

// The payload of deployment_status has the run that created the deployment, which may be of any workflow.
func TestActionIgnoresTheWorkflowRunOfAnotherEvent(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.deploys(true, 1, workflowRun{event: "deployment_status", trigger: 500, run: 7})
	r.deploys(true, 2, workflowRun{event: "deployment_status", trigger: 3, run: 9})
	r.deploys(false, 3, workflowRun{event: "deployment_status", trigger: 501, run: 8})
}

func TestActionRunsTwoPasses(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	aws := installed.Client(t, "aws")
	r := newRunner(t)
	r.shell(0, fmt.Sprintf("ln -s %q aws", aws))
	for _, step := range []struct {
		run      int
		deployed string
	}{{41, "true"}, {43, "true"}, {42, "false"}} {
		r.build(step.run)
		r.shell(0, "mkdir dist/assets; mv dist/*.js dist/assets")
		if log, deployed := r.action(0, workflowRun{recipe: "Your own deploy script", run: step.run}); deployed != step.deployed {
			t.Fatalf("run %d: deployed=%s\n%s", step.run, deployed, log)
		}
	}
	r.serves(43)
	r.shell(0, "s3fence stat s3://www/index.html | grep 'cache-control *no-cache'; s3fence stat s3://www/assets/43.js | grep immutable")
}

// A script's failure is never taken for a newer run, whatever its exit code.
func TestActionRunsAScript(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	script := func(text string) map[string]string { return map[string]string{"args": "", "run": text} }
	r.deploys(true, 1, workflowRun{run: 1, with: script("true\r\ns3fence sync --delete \"$SOURCE\" \"$DESTINATION\"\r\n")})
	r.action(10, workflowRun{run: 2, with: script("exit 10")})
	r.action(1, workflowRun{run: 3, with: script("false | cat\ntrue")})
	r.deploys(false, 4, workflowRun{run: 4, with: script(`env -i PATH="$PATH" S3FENCE_LOCAL="$S3FENCE_LOCAL" s3fence claim --scope s3://www/ --number 5 --owner "${S3FENCE_OWNER%4}5"; s3fence sync dist s3://www/`)})
	r.serves(1)

	r.shell(0, "s3fence init --scope docs --numbered --exclusive s3://docs/")
	named := map[string]string{"args": "", "scope": "docs", "destination": "s3://docs/", "run": "s3fence sync dist s3://docs/"}
	r.action(0, workflowRun{run: 1, with: named})
	r.shell(0, "s3fence stat s3://docs/index.html | grep 'scope *docs'")
}

func TestActionReadsInputsAsTyped(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, `printf '#!/bin/sh\nprintf "<%%s>" "$@"' >s3fence; chmod +x s3fence`) // shows its arguments
	for args, want := range map[string]string{
		" --delete\r\n\n--exclude=*.map\n":                    "<--delete><--exclude=*.map>",
		"--exclude='uploads/*'":                               "<--exclude=uploads/*>",
		`--exclude=uploads/"*"`:                               "<--exclude=uploads/*>",
		"--exclude\n'my uploads/*'\n--exclude\nmy logs":       "<--exclude><my uploads/*><--exclude><my logs>",
		"--cache-control=no-cache --delete":                   "<--cache-control=no-cache><--delete>",
		"--cache-control=no-cache -q":                         "<--cache-control=no-cache><-q>",
		`--delete --cache-control "public, max-age=60" \`:     "<--delete><--cache-control><public, max-age=60>",
		"# why\n--exclude=a/* # users' files\n--exclude a\\*": `<--exclude=a/*><--exclude><a*>`,
		`--exclude my\ files/\* --exclude 'a\*'`:              `<--exclude><my files/*><--exclude><a\*>`,
		`--exclude=a\*`:                                       `<--exclude=a\*>`,
		`--exclude=\[id\]/\*`:                                 `<--exclude=\[id\]/*>`,
		"--exclude\nuploads/\\*\n--include=a/\\*/b/\\*":       `<--exclude><uploads/*><--include=a/\*/b/*>`,
		`--exclude='a/\*'`:                                    `<--exclude=a/\*>`,
		"--exclude\na\n--metadata=b=c/\\*":                    `<--exclude><a><--metadata=b=c/\*>`,
		"--exclude=Ann's files/*":                             "<--exclude=Ann's files/*>",
		"--metadata=title=Merge #12":                          "<--metadata=title=Merge #12>",
		"--dryrun --dry-run=false":                            "<--dryrun><--dry-run=false>",
		"--cache-control=public, max-age=60":                  "<--cache-control=public, max-age=60>",
		`--content-disposition=attachment; filename="a b"`:    `<--content-disposition=attachment; filename="a b">`,
		`--metadata={"a": "b"}`:                               `<--metadata={"a": "b"}>`,
		`--exclude "$HOME" --exclude ''`:                      "<--exclude><$HOME><--exclude><>",
	} {
		with := map[string]string{"args": args, "source": " dist\n", "destination": "\ufeffs3://www/\u00a0\u200b\r\n", "number": "7.1\n", "offset": "1 "}
		want = "<sync>" + want + "<--scope=s3://www/><--number=8.1><--><dist><s3://www/>"
		if log, deployed := r.action(0, workflowRun{with: with}); log != want || deployed != "true" {
			t.Errorf("%q: %s, deployed=%s\nwant %s", args, log, deployed, want)
		}
	}
	for _, args := range []string{"--dryrun", "--delete --dry-run", "--dryrun=true", "--help", "--help=true", "-qh", "-h --dryrun=0"} {
		if _, deployed := r.action(0, workflowRun{with: map[string]string{"args": args}}); deployed != "false" {
			t.Errorf("%s: deployed=%s", args, deployed)
		}
	}
	for name, value := range map[string]string{"args": "--exclude='a", "destination": "s3://www/\nb", "source": "\n"} {
		r.action(2, workflowRun{with: map[string]string{name: value}})
	}
}

// Inputs may come from a branch's name or a form, and are only ever text.
func TestActionInputsStayText(t *testing.T) {
	tier.Second(t)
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
		{2, map[string]string{"args": "--delete --cache-control "}}, // its variable was empty
		{2, map[string]string{"args": "--delete " + text}},
		{2, map[string]string{"offset": text}},
		{2, map[string]string{"offset": "1", "number": text}},
		{12, map[string]string{"number": text}},
		{12, map[string]string{"number": ""}},
	} {
		r.action(c.code, workflowRun{run: 1, with: c.with})
	}
	r.shell(0, "[ ! -e ran ]")
}

// The runner cancels a job with a signal to the step's shell alone.
func TestActionIsCancelled(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, with := range map[string]map[string]string{
		"sync": nil,
		"run":  {"args": "", "run": `s3fence sync "$SOURCE" "$DESTINATION"`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRunner(t)
			// Their lines fill a pipe several times, so the deploy can't end before it is read.
			const files = 1000
			r.shell(0, fmt.Sprintf("mkdir dist; cd dist; touch %s{1..%d}", strings.Repeat("x", 200), files))
			_, deployed := r.action(0, workflowRun{run: 1, with: with, deploy: func(step *exec.Cmd) {
				step.Stderr = t.Output()
				pipe, err := step.StdoutPipe()
				if err == nil {
					err = step.Start()
				}
				if err != nil {
					t.Fatal(err)
				}
				out := bufio.NewReader(pipe)
				if _, err := out.ReadString('\n'); err != nil || step.Process.Signal(syscall.SIGINT) != nil {
					t.Fatal("the deploy has not begun: ", err)
				}
				rest, _ := io.ReadAll(out)
				if n := strings.Count(string(rest), "created s3:"); step.Wait() == nil || n == files-1 {
					t.Errorf("it went on for %d files, and ended with %v", n, step.ProcessState)
				}
			}})
			if deployed != "" {
				t.Errorf("deployed=%s", deployed)
			}
			r.shell(0, "mkdir next; touch next/a; s3fence sync --no-wait --number 2 next s3://www/")
		})
	}
}
