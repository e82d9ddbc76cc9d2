package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// marked returns the names of the living processes that have the mark of cmd, by their ids.
func marked(cmd *exec.Cmd) map[int]string {
	mark := cmd.Env[slices.IndexFunc(cmd.Env, func(kv string) bool { return strings.HasPrefix(kv, markVariable+"=") })]
	names := make(map[int]string)
	folders, _ := filepath.Glob("/proc/[0-9]*")
	for _, folder := range folders {
		if env, _ := os.ReadFile(folder + "/environ"); strings.Contains(string(env), mark) {
			pid, _ := strconv.Atoi(filepath.Base(folder))
			name, _ := os.ReadFile(folder + "/comm")
			names[pid] = strings.TrimSpace(string(name))
		}
	}
	return names
}

// wantSurvivors waits until the processes of cmd are those with the given names, in alphabetical order.
func wantSurvivors(t *testing.T, cmd *exec.Cmd, want string) {
	t.Helper()
	serverstest.Until(t, fmt.Sprintf("the processes that are left are %q", want), func() bool {
		var names []string
		for _, name := range marked(cmd) {
			names = append(names, name)
		}
		slices.Sort(names)
		return strings.Join(names, " ") == want
	})
}

// checkInterrupted is all that a quiet run may add to the output, if it gets a signal.
var checkInterrupted = regexp.MustCompile(`s3fence: the check for writes that bypassed s3fence is incomplete: .*canceled\n`)

// leftBehind is the error for processes that the command has left. An outcome has "stopped" in its place.
var leftBehind = regexp.MustCompile(`s3fence: a background process of the command was stopped.*`)

// An outcome is what the caller of a job sees.
type outcome struct {
	exit      int
	said      string
	survivors string // as for wantSurvivors
}

// A difference is an outcome other than that of the plain job, and the reason why we accept it.
type difference struct {
	outcome
	reason string
}

// A shape is a bash script that starts a job with $RUN in front.
type shape struct {
	script   string
	needs    string // a command that fails on a machine that can't run the script
	terminal bool
	// longGrace gives the job's processes ten minutes to end, instead of a moment.
	longGrace bool

	plain outcome // with an empty $RUN
	// guarded is nil if the job has its plain outcome under run.
	guarded *difference
}

// In a shape's script, the job says when it is ready. An ALRM then makes timeout's time run out.
// That must wait until timeout sleeps: before it has noted its child, it exits and kills nobody.
const shapePrelude = `exec >said 2>&1; mkfifo -m 666 ready
	TIMEOUT() { flock -n lock sh -c 'echo $$ >timeout; exec timeout "$@"' sh "$@"; }
	asleep() { until [[ $(</proc/$1/stat) == *'(timeout) S '* ]]; do sleep 0.05; done; }
	expire() { read <ready; asleep $(cat timeout); kill -ALRM $(cat timeout); wait $!; code=$?; flock lock echo unlocked; exit $code; }
	`

// firstProcess starts a command as a container's first process.
const firstProcess = `unshare --map-root-user --pid --fork --mount-proc `

// compare runs the script plainly and guarded. It fails on a difference that
// the shape does not list, and on a listed one that is gone.
func (s shape) compare(t *testing.T) {
	t.Parallel()
	if exec.Command("sh", "-c", s.needs).Run() != nil {
		t.Skipf("left out: this machine can't run %q", s.needs)
	}
	t.Run("plain", func(t *testing.T) {
		t.Parallel()
		s.check(t, "", s.plain)
	})
	t.Run("guarded", func(t *testing.T) {
		t.Parallel()
		s.check(t, exe(), s.expected(t, s.guarded))
	})
}

func (s shape) expected(t *testing.T, d *difference) outcome {
	t.Helper()
	if d == nil {
		return s.plain
	}
	if d.reason == "" || d.outcome == s.plain {
		t.Fatalf("%+v has no reason, or is no difference", *d)
	}
	t.Log("it differs from the plain job:", d.reason)
	return d.outcome
}

// check runs the script in a session of its own. program is the s3fence that guards the job, or "".
func (s shape) check(t *testing.T, program string, want outcome) {
	t.Helper()
	var run string
	if program != "" {
		grace := "200ms"
		if s.longGrace {
			grace = "10m"
		}
		run = program + " run s3://demo/out/ --check-bypass -q --ttl 1h --grace " + grace + " --"
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", shapePrelude+s.script)
	cmd.Dir = t.TempDir()
	cmd.Env = environment(t, append(embedded(t), "RUN="+run, "AWS_EC2_METADATA_DISABLED=true")...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: s.terminal}
	if s.terminal {
		_, tty := openTerminal(t)
		defer tty.Close()
		cmd.Stdin = tty
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer sweep(cmd)
	wantEnded(t, cmd.Process.Pid)
	_ = cmd.Wait()
	exit := cmd.ProcessState.ExitCode()
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		exit = 128 + int(status.Signal())
	}
	if exit != want.exit {
		t.Errorf("exit code %d, want %d", exit, want.exit)
	} else {
		wantSurvivors(t, cmd, want.survivors)
	}
	said, _ := os.ReadFile(filepath.Join(cmd.Dir, "said"))
	said = checkInterrupted.ReplaceAll(said, nil)
	said = leftBehind.ReplaceAll(said, []byte("stopped"))
	if strings.TrimSpace(string(said)) != want.said {
		t.Errorf("it said %q, want %q", said, want.said)
	}
}

// A job has the same exit code and output with and without s3fence, and leaves the same processes.
func TestJobsOfAwkwardShapes(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const (
		deaf     = `sh -c 'trap "" TERM; sleep 600 & echo >ready; wait'`
		leftover = `sh -c "echo >ready; exec tail -f /dev/null" & read x <ready`
		daemon   = `setsid ` + leftover
		write    = `[ -z "$RUN" ] || echo rows | ${RUN%% *} put -q - s3://demo/out/k; `
		// su makes a session for any user but root. It needs root here, and keeps the environment with -m.
		su = `su -m -s /bin/sh nobody -c `

		isStopped = "the process would lose its writes with the gateway, so run stops it"
	)
	for name, s := range map[string]shape{
		"timeout":                   {script: `TIMEOUT 600 $RUN sh -c 'sleep 600 & echo >ready; wait' & expire`, plain: outcome{exit: 124, said: "unlocked"}},
		"timeout kills":             {script: `TIMEOUT -k 0.1 600 $RUN ` + deaf + ` & expire`, plain: outcome{exit: 137, said: "unlocked"}},
		"timeout kills nested runs": {script: `TIMEOUT -k 0.1 600 $RUN $RUN ` + deaf + ` & expire`, plain: outcome{exit: 137, said: "unlocked"}},
		"timeout kills under setsid": { // a run that passes a signal on knows its command
			script: `TIMEOUT -s KILL 600 $RUN setsid sh -c 'trap "echo >ready; exec sleep 600" WINCH
				if [ "$RUN" ]; then kill -WINCH $PPID; else kill -WINCH $$; fi; while :; do sleep 0.05; done' & expire`,
			plain: outcome{exit: 137, said: "unlocked"},
		},
		"timeout spares a daemon": {
			script: `TIMEOUT -s KILL 600 $RUN sh -c 'setsid sh -c "echo >ready; exec sleep 600" 3<&- & wait' & expire`,
			plain:  outcome{exit: 137, said: "unlocked", survivors: "sleep"},
		},
		"timeout inside": {script: `$RUN timeout 0.1 sleep 600`, plain: outcome{exit: 124}},
		"setsid gets HUP": {
			script: `$RUN setsid sh -c 'echo >ready; exec sleep 600' & read <ready; kill -HUP $!; wait $! 2>/dev/null`,
			plain:  outcome{exit: 129},
		},
		"pipeline":                   {script: `echo rows | $RUN sh -c 'tr a-z A-Z; exit 4' | cat; exit ${PIPESTATUS[1]}`, plain: outcome{exit: 4, said: "ROWS"}},
		"closed pipe":                {script: `$RUN yes | head -1; exit ${PIPESTATUS[0]}`, plain: outcome{exit: 141, said: "y"}},
		"daemon":                     {script: `$RUN sh -c '` + write + daemon + `'`, plain: outcome{survivors: "tail"}},
		"daemon of a job that fails": {script: `$RUN sh -c '` + write + daemon + `; exit 5'`, plain: outcome{exit: 5, survivors: "tail"}},
		"daemon with a worker": {
			script: `$RUN sh -c '` + write + `setsid sh -c "sleep 600 & echo >ready; exec sleep 600" & read x <ready'`,
			plain:  outcome{survivors: "sleep sleep"},
		},
		"daemon below su": {
			needs:  su + "true",
			script: `$RUN ` + su + `'` + daemon + `'`,
			plain:  outcome{survivors: "tail"},
		},
		"leftover": {
			script:  `$RUN sh -c '` + leftover + `'`,
			plain:   outcome{survivors: "tail"},
			guarded: &difference{outcome{exit: 1, said: "stopped"}, isStopped},
		},
		"leftover below su": {
			needs:   su + "true",
			script:  `$RUN ` + su + `'` + leftover + `'`,
			plain:   outcome{survivors: "tail"},
			guarded: &difference{outcome{exit: 1, said: "stopped"}, isStopped},
		},
		"leftover of a step with a session": {
			script:  `$RUN setsid --fork --wait sh -c '` + write + leftover + `'`,
			plain:   outcome{survivors: "tail"},
			guarded: &difference{outcome{exit: 1, said: "stopped"}, isStopped},
		},
		"leftover of a script whose step is killed": {
			script:  `$RUN sh -c '` + leftover + `; exec 2>/dev/null; sh -c "kill -KILL \$\$"; exit'`,
			plain:   outcome{exit: 137, survivors: "tail"},
			guarded: &difference{outcome{exit: 137}, isStopped},
		},
		"leftover of a script that exits with 143": {
			script:  `$RUN sh -c '` + leftover + `; exit 143'`,
			plain:   outcome{exit: 143, survivors: "tail"},
			guarded: &difference{outcome{exit: 143}, "a job that was told to end must not go on without its lease"},
		},
		"first process with a daemon": {
			needs:  firstProcess + "true",
			script: firstProcess + `$RUN sh -c '` + write + daemon + `; exit 6'`,
			plain:  outcome{exit: 6},
		},
		"first process with --json": {
			needs:  firstProcess + "true",
			script: firstProcess + `${RUN:+${RUN% --} --json --} sh -c 'exit 3' | tail -n +2; exit ${PIPESTATUS[0]}`,
			plain:  outcome{exit: 3},
		},
		"first process gets TERM": {
			needs:  firstProcess + "true",
			script: firstProcess + `$RUN sh -c 'trap "echo saved; exit 7" TERM; kill -TERM 1; while :; do sleep 0.05; done 2>/dev/null'`,
			plain:  outcome{exit: 7, said: "saved"},
		},
	} {
		t.Run(name, s.compare)
	}
}

// After a KILL of run alone, the job goes on. A later KILL of the group still reaches it, and either way
// nothing of run's outlives the job.
func TestJobOutlivesItsRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, groupToo := range []bool{false, true} {
		r := begin(t, nil, jobEnv(t), "run", "--guard-s3=false", "--scope", "s", "--ttl", "1h", "--", "sh", "-c", "trap 'echo supervised; go=1' WINCH; echo ready; until [ $go ]; do sleep 0.05; done; read go; sleep 1.5; echo alive; read go")
		r.line("ready")
		r.send(syscall.SIGWINCH)
		r.line("supervised")
		all := descendants(r.Process.Pid)
		r.send(syscall.SIGKILL)
		fmt.Fprintln(r.in)
		r.line("alive")
		if groupToo {
			kill(t, -r.Process.Pid, syscall.SIGKILL)
		} else {
			fmt.Fprintln(r.in)
		}
		r.end(-1)
		wantEnded(t, all...)
	}
}
