//go:build unix

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// recipe returns the first code block of a language under a heading of the recipes, or the example that replaces it.
func recipe(t *testing.T, heading, language string) string {
	t.Helper()
	if heading == "### A sidecar" {
		return readDocs(t, "examples/kubernetes/sidecar.yaml")
	}
	_, section, _ := strings.Cut("\n"+readDocs(t, "docs/recipes/README.md"), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return submatch(t, "(?s)```"+language+"\n(.*?)```", section)
}

// earlierRecipe returns a sample that an earlier manual printed. Programs that have copied it must keep working.
func earlierRecipe(t *testing.T, name string) string {
	t.Helper()
	return readDocs(t, "dev/e2e/testdata/recipes/"+name)
}

func submatch(t *testing.T, pattern, text string) string {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("no %s in %q", pattern, text)
	}
	return m[1]
}

// blockOf returns the first code block of a language in a section of a page.
func blockOf(t *testing.T, page, title, language string) string {
	t.Helper()
	_, section, _ := strings.Cut(readDocs(t, page), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	return submatch(t, "(?s)```"+language+"\n(.*?)```", section)
}

// A story is a bucket, and the machines that run a recipe on it.
type story struct {
	t     *testing.T
	env   []string
	input string // the file that the job reports on
}

// newStory begins with a store that s3fence has never seen.
func newStory(t *testing.T) *story {
	t.Helper()
	s := &story{t: t, input: filepath.Join(t.TempDir(), "input")}
	s.env = append(embedded(t), "INPUT="+s.input, "CLIENT="+testClient(t), "AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+os.DevNull)
	s.write(s.input, "monday")
	return s
}

func (s *story) write(name, text string) {
	s.t.Helper()
	// A child that another test forks meanwhile would keep a script open, and so not executable.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// storyJob stands in for python nightly.py. It outlives TERM, as a job in a long call does.
const storyJob = `#!/bin/sh
trap '' TERM
day=$(cat "$INPUT")
[ ! -p pause ] || { echo begun; read go <pause; }
out=s3://bucket/reports
while :; do
	` + clientVariable + `=1 "$CLIENT" rm $out/_SUCCESS put $out/part-$day $day put $out/result $day put $out/_SUCCESS ""
	code=$?
	[ $code -gt 128 ] || exit $code
done
`

// A machine has a folder, with s3fence and the job in it.
type machine struct {
	*story
	dir string
}

// machine returns a new machine. On one that will freeze, the job pauses before it writes,
// leases are short, and a job that is told to stop has time for its last write.
func (s *story) machine(freezes bool) machine {
	s.t.Helper()
	m := machine{s, s.t.TempDir()}
	flags := ""
	if freezes {
		flags = "--ttl " + liveTTL + " --grace 2m"
		if err := syscall.Mkfifo(filepath.Join(m.dir, "pause"), 0o600); err != nil {
			s.t.Fatal(err)
		}
	}
	s.write(filepath.Join(m.dir, "s3fence"), fmt.Sprintf("#!/bin/sh\necho $$ >pid\ncommand=$1\nshift\nexec '%s' $command %s \"$@\"\n", exe(), flags))
	s.write(filepath.Join(m.dir, "python"), storyJob)
	return m
}

func (m machine) start(args ...string) *running { return m.startWith(nil, args...) }

func (m machine) startWith(env []string, args ...string) *running {
	t := m.t
	t.Helper()
	r := &running{t: t, Cmd: exec.CommandContext(t.Context(), "env", args...), log: filepath.Join(t.TempDir(), "log")}
	r.Dir, r.Env = m.dir, environment(t, slices.Concat(m.env, env, []string{"PATH=" + m.dir + ":" + os.Getenv("PATH")})...)
	log, err := os.Create(r.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	r.Stderr, r.SysProcAttr = log, &syscall.SysProcAttr{Setpgid: true}
	r.Cancel = func() error { return syscall.Kill(-r.Process.Pid, syscall.SIGKILL) }
	out, err := r.StdoutPipe()
	if err == nil {
		err = r.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	r.out = bufio.NewReader(timeoutReader{out.(*os.File)})
	sweepOnFailure(t, r.Cmd)
	return r
}

// signal sends a signal to the machine's s3fence.
func (m machine) signal(signal syscall.Signal) {
	m.t.Helper()
	b, _ := os.ReadFile(filepath.Join(m.dir, "pid"))
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err == nil {
		err = syscall.Kill(pid, signal)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// resume lets the paused job write.
func (m machine) resume() {
	m.t.Helper()
	pause, err := os.OpenFile(filepath.Join(m.dir, "pause"), os.O_RDWR, 0) // the job may be gone
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { pause.Close() })
	if _, err := pause.WriteString("go\n"); err != nil {
		m.t.Fatal(err)
	}
}

// killedAsleep is what a run says if it had suspended its job before it found its lease lost. A run that
// was frozen may notice the lapse or the loss first.
const killedAsleep = "killing the suspended command"

// wakes lets a frozen run go on, and its job only when the run knows that its lease is lost. If the
// job's write told it first, it would exit with another code.
func (m machine) wakes(run *running) {
	m.t.Helper()
	m.signal(syscall.SIGCONT)
	serverstest.Until(m.t, "the run has lost its lease", func() bool { return strings.Contains(run.stderr(), "lease lost") })
	m.resume()
}

// wantHarmless checks that a replaced job was killed in its sleep, or had its write refused.
func (r *running) wantHarmless() {
	r.t.Helper()
	if said := r.stderr(); !strings.Contains(said, killedAsleep) && !strings.Contains(said, "PreconditionFailed") {
		r.t.Errorf("the replaced job was neither killed nor refused:\n%s", said)
	}
}

// wantTuesday checks that the bucket has the newer owner's report, and nothing else.
func (s *story) wantTuesday() {
	s.t.Helper()
	listing := s3fenceSays(s.t, s.env, "ls", "--all", "s3://bucket/reports/")
	names := strings.Join(regexp.MustCompile(`_SUCCESS|part-\w+|result`).FindAllString(listing, -1), " ")
	if result := s3fenceSays(s.t, s.env, "cat", "s3://bucket/reports/result"); result != "tuesday" || names != "_SUCCESS part-tuesday result" {
		s.t.Errorf("the result is %q, in\n%s", result, listing)
	}
}

// The recipes that start the job with run.
func TestRecipesWithRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		command   func(t *testing.T) []string
		fencedOut int // its exit code
	}{
		"cron": {func(t *testing.T) []string {
			entry := submatch(t, `(?m)^(?:\S+ +){5}(.*)`, recipe(t, "## cron", "cron"))
			return []string{"sh", "-c", strings.Replace(entry, " -q ", " ", 1)} // the story reads the warnings
		}, 10},
		"systemd": {func(t *testing.T) []string {
			return strings.Fields(submatch(t, `ExecStart=/usr/local/bin/(.*)`, recipe(t, "## systemd", "ini")))
		}, 10},
		"ecs": {func(t *testing.T) (args []string) {
			file := recipe(t, "## AWS Batch and ECS", "dockerfile")
			if err := json.Unmarshal([]byte(submatch(t, `ENTRYPOINT (.*)\]`, file)+","+submatch(t, `CMD \[(.*)`, file)), &args); err != nil {
				t.Fatal(err)
			}
			return args
		}, 10},
		"kubernetes": {func(t *testing.T) []string {
			job := cronJobPod(t, "## Kubernetes").Spec.Containers[0]
			return slices.Concat(job.Command, job.Args)
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := tt.command(t)
			s := newStory(t)
			zombie, other := s.machine(true), s.machine(false)
			first := zombie.start(command...)
			first.line("begun")
			zombie.signal(syscall.SIGSTOP)
			s.write(s.input, "tuesday")
			other.start(command...).end(0)
			zombie.wakes(first)
			first.end(tt.fencedOut)
			first.wantHarmless()
			s.wantTuesday()
			other.start(command...).end(0) // the platform retries what has failed
			s.wantTuesday()
		})
	}
}

// A recipe that waits for the lease outlasts a holder that has MinIO's full wait. Lambda has no time for that.
func TestRecipesWaitLongEnough(t *testing.T) {
	t.Parallel()
	for heading, language := range map[string]string{
		"## systemd": "ini", "## Kubernetes": "yaml", "### A sidecar": "yaml", "## Airflow": "python", "## AWS Batch and ECS": "dockerfile",
	} {
		text := submatch(t, `wait\W+(\w+)`, recipe(t, heading, language))
		if language == "python" {
			text += "s"
		}
		if wait, err := time.ParseDuration(text); err != nil || wait < 2*13*time.Minute {
			t.Errorf("%s waits %s: %v", heading, text, err)
		}
	}
}

// A podSpec is what the story needs of the recipe's pod.
type podSpec struct {
	RestartPolicy   string `yaml:"restartPolicy"`
	GracePeriod     int    `yaml:"terminationGracePeriodSeconds"`
	SecurityContext struct {
		RunAsUser string `yaml:"runAsUser"`
	} `yaml:"securityContext"`
	Sidecars []struct {
		RestartPolicy string `yaml:"restartPolicy"`
		Args          []string
	} `yaml:"initContainers"`
	Containers []struct {
		Name          string
		Command, Args []string
		Env           []struct{ Name, Value string }
	}
}

// A podTemplate is the pod of a CronJob, and the time limit of its Job.
type podTemplate struct {
	Metadata struct{ Annotations map[string]string }
	Spec     podSpec
	deadline int
}

// cronJobPod parses the manifest under a heading of the recipes.
func cronJobPod(t *testing.T, heading string) podTemplate {
	t.Helper()
	var cronJob struct {
		Spec struct {
			JobTemplate struct {
				Spec struct {
					Deadline int `yaml:"activeDeadlineSeconds"`
					Template podTemplate
				}
			} `yaml:"jobTemplate"`
		}
	}
	if err := yaml.Unmarshal([]byte(recipe(t, heading, "yaml")), &cronJob); err != nil {
		t.Fatal(err)
	}
	job := cronJob.Spec.JobTemplate.Spec
	job.Template.deadline = job.Deadline
	return job.Template
}

// Each recipe for a container ends a hung job, which would otherwise keep the lease.
func TestContainerRecipesLimitTheJob(t *testing.T) {
	t.Parallel()
	section := submatch(t, `(?s)\n## AWS Batch and ECS\n(.*?)\n## `, readDocs(t, "docs/recipes/README.md"))
	commands := regexp.MustCompile(`(?m)^ENTRYPOINT .*`).FindAllString(section, -1)
	commands = append(commands, strings.Join(cronJobPod(t, "## Kubernetes").Spec.Containers[0].Command, " "))
	if len(commands) < 2 {
		t.Errorf("found only %q", commands)
	}
	for _, command := range commands {
		if !strings.Contains(command, "--max-runtime") {
			t.Errorf("no time limit: %s", command)
		}
	}
	if cronJobPod(t, "### A sidecar").deadline == 0 {
		t.Error("the sidecar's Job has no deadline")
	}
}

// The Job's deadline ends its retries, but not a first attempt that has MinIO's request-expiry wait.
func TestCronJobDeadline(t *testing.T) {
	t.Parallel()
	pod := cronJobPod(t, "## Kubernetes")
	duration := func(flag string) time.Duration {
		d, err := time.ParseDuration(submatch(t, flag+` (\S+)`, strings.Join(pod.Spec.Containers[0].Command, " ")))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	limit := duration("--max-runtime")
	attempt := duration("--wait") + 13*time.Minute + limit + time.Duration(pod.Spec.GracePeriod)*time.Second
	if deadline := time.Duration(pod.deadline) * time.Second; deadline <= attempt || deadline >= 2*limit {
		t.Errorf("the deadline is %v, and one attempt takes up to %v", deadline, attempt)
	}
}

// A pod is a machine with a sidecar. Its volume is the machine's folder, and its address is a
// port of its own.
type pod struct {
	machine
	spec    podSpec
	address string
	sidecar *running
}

func (p *pod) local(texts ...string) (all []string) {
	for _, text := range texts {
		all = append(all, strings.NewReplacer("/shared", p.dir, "127.0.0.1:9443", p.address).Replace(text))
	}
	return all
}

func (p *pod) startSidecar() {
	p.t.Helper()
	p.sidecar = p.start(slices.Concat([]string{"s3fence"}, p.local(p.spec.Sidecars[0].Args...), []string{"--listen", p.address})...)
	p.address = submatch(p.t, `^http://(\S+)`, p.sidecar.line("serving"))
}

func (p *pod) startJob(injected []string) *running {
	p.t.Helper()
	job := p.spec.Containers[0]
	for _, v := range job.Env {
		injected = append(injected, p.local(v.Name+"="+v.Value)...)
	}
	return p.startWith(append(injected, "no_proxy=127.0.0.1"), p.local(job.Command...)...)
}

// A pod freezes, and the Job starts another one. The kubelet of the first restarts its sidecar.
func TestRecipeKubernetes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	installed.OnPath(t, "curl")
	template := cronJobPod(t, "### A sidecar")
	spec := template.Spec
	if user := submatch(t, `\nUSER (\d+)`, readDocs(t, "Dockerfile")); spec.SecurityContext.RunAsUser != user || spec.RestartPolicy != "Never" || spec.Sidecars[0].RestartPolicy != "Always" {
		t.Fatalf("the story assumes the image's user %s, and that only the sidecar is restarted: %+v", user, spec)
	}
	s := newStory(t)
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		t.Error("the job asked for keys that the sidecar doesn't know")
		w.WriteHeader(http.StatusForbidden)
	}))
	defer sts.Close()
	eks := []string{"AWS_ENDPOINT_URL_STS=" + sts.URL, "AWS_ENDPOINT_URL=" + sts.URL}
	if template.Metadata.Annotations["eks.amazonaws.com/skip-containers"] != spec.Containers[0].Name {
		eks = append(eks, "AWS_ROLE_ARN=arn:aws:iam::123456789012:role/nightly", "AWS_WEB_IDENTITY_TOKEN_FILE="+s.input)
	}
	newPod := func(freezes bool) *pod {
		p := &pod{machine: s.machine(freezes), spec: spec, address: "127.0.0.1:0"}
		p.startSidecar()
		return p
	}
	completes := func() {
		p := newPod(false)
		p.startJob(eks).end(0)
		p.signal(syscall.SIGTERM)
		p.sidecar.end(0)
	}

	frozen := newPod(true)
	job := frozen.startJob(eks)
	job.line("begun")
	frozen.signal(syscall.SIGSTOP)
	s.write(s.input, "tuesday")
	completes()
	frozen.signal(syscall.SIGCONT)
	frozen.sidecar.end(10)
	frozen.startSidecar()
	frozen.resume()
	if job.end(1); !strings.Contains(job.stderr(), "PreconditionFailed") {
		t.Errorf("the old job's write was not refused:\n%s", job.stderr())
	}
	frozen.signal(syscall.SIGTERM)
	frozen.sidecar.end(10)
	s.wantTuesday()
	completes() // the Job replaces the failed pod
	s.wantTuesday()
}

// systemd stops a job that needs its helper process to save a checkpoint.
func TestRecipeSystemdSavesACheckpoint(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newStory(t)
	m := s.machine(false)
	s.write(filepath.Join(m.dir, "python"), `#!/bin/sh
sleep 600 &
helper=$!
trap 'kill -USR1 $helper; wait $helper; signal=$(kill -l $?); `+clientVariable+`=1 "$CLIENT" put s3://bucket/reports/checkpoint $signal; exit' TERM
echo begun
while :; do sleep 0.05; done
`)
	run := m.start(strings.Fields(submatch(t, `ExecStart=/usr/local/bin/(.*)`, recipe(t, "## systemd", "ini")))...)
	run.line("begun")
	m.signal(syscall.SIGTERM) // KillMode=mixed
	run.end(0)
	if signal := s3fenceSays(t, s.env, "cat", "s3://bucket/reports/checkpoint"); signal != "USR1" {
		t.Errorf("the helper was ended by %s before the job could use it", signal)
	}
}
