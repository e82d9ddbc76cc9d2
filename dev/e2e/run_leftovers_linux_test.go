package e2e

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// leaving starts a run whose command starts leftover and ends. leftover reads the test's input, and
// writes a line to descriptor 4 when the command may end.
func leaving(t *testing.T, env []string, leftover string, flags ...string) *running {
	t.Helper()
	script := `exec 3<&0; mkfifo $TMPDIR/begun; ` + leftover + ` <&3 4>$TMPDIR/begun & read begun <$TMPDIR/begun`
	r := begin(t, nil, env, slices.Concat([]string{"run", "--guard-s3", "--check-bypass", "-v", "--ttl", "1h"}, flags, []string{"--", "sh", "-c", script})...)
	t.Cleanup(func() { sweep(r.Cmd) })
	r.says("the command has ended")
	return r
}

const (
	uploader = `sh -c 'exec $JOB upload s3://demo/out/k >&4'`
	// putter has begun when it has taken its sequence.
	putter = `sh -c 'was=$(cat $S3FENCE_SEQUENCE); s3fence put -q - s3://demo/out/k <&3 &
		while [ "$(cat $S3FENCE_SEQUENCE)" = "$was" ]; do sleep 0.05; done; echo >&4; wait'`
	idler = `sh -c 'echo pid $$; echo >&4; exec tail -f /dev/null >/dev/null'`
)

// inBlock returns a command that runs script against a serve of its own, as a Python block does.
func inBlock(script string) string {
	return `sh -c 'mkfifo $TMPDIR/block
		s3fence serve --attached --json --listen 127.0.0.1:0 <$TMPDIR/block | {
			exec 5>$TMPDIR/block; read -r ready
			field() { echo "$ready" | sed "s/.*\"$1\":\"\([^\"]*\).*/\1/"; }
			export AWS_ENDPOINT_URL_S3=$(field endpoint) AWS_ACCESS_KEY_ID=$(field access_key_id) AWS_SECRET_ACCESS_KEY=$(field secret_access_key)
			` + script + `
			exec cat 5>&- >/dev/null; }'`
}

var (
	blockUploader  = inBlock(`$JOB upload s3://demo/out/k <&3 >&4`)
	blockAbandoner = inBlock(`$JOB upload s3://demo/out/k <. 2>&1; echo >&4; sleep 600`) + " >/dev/null"
)

// endsAfterTheWrite waits for a run whose background process has finished its write. That process is then idle, and may
// need longer than a grace period of milliseconds to exit.
func (r *running) endsAfterTheWrite() {
	r.t.Helper()
	if code, _ := r.endsWith(); code != 0 && !strings.Contains(r.stderr(), "was stopped after it had written nothing") {
		r.t.Errorf("exit code %d: %s", code, r.stderr())
	}
}

func TestWritesExtendTheGrace(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, writer := range map[string]string{
		"upload":                 uploader,
		"detached upload":        "setsid " + uploader,
		"s3fence put":            putter,
		"upload in a nested run": "s3fence run --guard-s3 -- " + uploader,
		"upload in a block":      blockUploader,
		"detached block":         "setsid " + blockUploader,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := exclusiveEnv(t)
			r := leaving(t, env, writer, "--grace", "10ms")
			time.Sleep(time.Second) // the grace period passes
			if said := s3fenceSays(t, env, "lease", "show"); !strings.Contains(said, "is held by") {
				t.Errorf("the lease: %s", said)
			}
			fmt.Fprint(r.in, "rows")
			r.in.Close()
			r.endsAfterTheWrite()
			if got := s3fenceSays(t, env, "cat", "s3://demo/out/k"); got != "rows" {
				t.Errorf("the object is %q", got)
			}
		})
		t.Run(name+" is cut off", func(t *testing.T) {
			t.Parallel()
			r := leaving(t, exclusiveEnv(t), writer, "--grace", "10ms")
			r.send(syscall.SIGTERM)
			r.end(1)
			r.says("was cut off before it had finished writing")
		})
	}
	t.Run("up to max-runtime", func(t *testing.T) {
		t.Parallel()
		overdueWhenReady(t, exclusiveEnv(t), 1, "--guard-s3", "--grace", "10ms", "--", "sh", "-c",
			`(sleep 600 | $JOB upload s3://demo/out/k &) | read begun; echo ready`)
	})
	t.Run("not for the upload that a failed command has abandoned", func(t *testing.T) {
		t.Parallel()
		r := begin(t, nil, exclusiveEnv(t), "run", "--guard-s3", "--ttl", "1h", "--grace", "10ms", "--", "sh", "-c",
			`tail -f /dev/null >/dev/null & $JOB upload s3://demo/out/k <.; exit 3`)
		defer sweep(r.Cmd)
		r.end(3)
	})
	t.Run("for an upload that an attached process may yet complete", func(t *testing.T) {
		t.Parallel()
		abandons := func(then string) *running {
			r := begin(t, nil, exclusiveEnv(t), "run", "--guard-s3", "--ttl", "1h", "--grace", "10ms", "--", "sh", "-c",
				`tail -f /dev/null >/dev/null & $JOB upload s3://demo/out/k <.; `+then)
			t.Cleanup(func() { sweep(r.Cmd) })
			return r
		}
		r := abandons("true")
		r.says("waiting for a multipart upload")
		r.send(syscall.SIGTERM)
		r.end(1)
		r.says("a multipart upload was still open")
		abandons("kill $!; wait").end(0)
	})
	t.Run("for an upload that an attached block may yet complete", func(t *testing.T) {
		t.Parallel()
		r := leaving(t, exclusiveEnv(t), blockAbandoner, "--grace", "10ms")
		r.says("waiting for a multipart upload")
		r.send(syscall.SIGTERM)
		r.end(1)
		r.says("a multipart upload was still open")
	})
	t.Run("not for the upload that a daemon's block has abandoned", func(t *testing.T) {
		t.Parallel()
		leaving(t, exclusiveEnv(t), "setsid "+blockAbandoner+" 2>&1", "--grace", "10ms").end(0)
	})
	t.Run("not for an abandoned upload", func(t *testing.T) {
		t.Parallel()
		leaving(t, exclusiveEnv(t), `setsid sh -c '$JOB upload s3://demo/out/k <. 2>&1; echo >&4; exec sleep 600' >/dev/null`, "--grace", "10ms").end(0)
	})
}

func TestTakeOverFromLeftovers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		leftover, ttl string
		exit          int
		survivors     string
	}{
		"an idle daemon":        {"setsid " + idler, liveTTL, 0, "tail"},
		"an attached process":   {idler, liveTTL, 10, ""},
		"a daemon that uploads": {"setsid " + uploader, liveTTL, 10, ""},
		"a daemon's late write": {`setsid sh -c 'echo >&4; read go; $JOB put s3://demo/out/k late; exec sleep 600'`, "1h", 10, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := exclusiveEnv(t)
			r := leaving(t, env, tt.leftover, "--grace", "10m", "--ttl", tt.ttl)
			s3fenceSays(t, env, "run", "--take-over", "--guard-s3", "--", "sh", "-c", "$JOB put s3://demo/out/k new")
			fmt.Fprintln(r.in)
			r.end(tt.exit)
			wantSurvivors(t, r.Cmd, tt.survivors)
		})
	}
}

func TestLeftoversAreSuspended(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	s := newNightlyScope(t, "run-leftovers")
	r := leaving(t, s.env, `sh -c 'echo pid $$; exec $JOB upload $OUT/k >&4'`, "--grace", "10ms", "--ttl", briefTTL)
	end := s.outage()
	wantStopped(t, number(t, r.line("pid")))
	fmt.Fprint(r.in, "rows")
	r.in.Close()
	end()
	r.endsAfterTheWrite()
	s.wantObjects("out/k:4")
}

// Once a signal has ended the command, its worker gets one TERM, and KILL if it does not end.
func TestWorkersOfASignalledCommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const worker = `trap 'echo TERM; got=1' TERM; echo ready $PPID; until [ $got ]; do sleep 0.05; done; sleep 0.6; $JOB put s3://demo/out/k saved`
	for name, tt := range map[string]struct {
		flag   string
		signal syscall.Signal
		target string
	}{
		"TERM for a single child":         {"--single-child", syscall.SIGTERM, "run"},
		"TERM for a single child's group": {"--single-child", syscall.SIGTERM, "group"},
		"TERM for run":                    {"-q", syscall.SIGTERM, "run"},
		"TERM for the command":            {"-q", syscall.SIGTERM, "command"},
		"KILL for the command":            {"-q", syscall.SIGKILL, "command"},
		"INT, which the worker ignores":   {"-q", syscall.SIGINT, "run"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := exclusiveEnv(t)
			signalled := func(grace, worker string) string {
				r := begin(t, nil, env, "run", "--guard-s3", tt.flag, "--ttl", "1h", "--grace", grace, "--", "sh", "-c", `sh -c "$0" & wait`, worker)
				command := number(t, r.line("ready"))
				group := groupOf(t, command)
				awaitWitnesses(t, r.Process.Pid)
				kill(t, map[string]int{"run": r.Process.Pid, "command": command, "group": -group}[tt.target], tt.signal)
				return r.end(128 + int(tt.signal))
			}
			if said := signalled("10m", worker); said != "TERM\n" {
				t.Errorf("the worker said %q", said)
			}
			s3fenceSays(t, env, "stat", "s3://demo/out/k")
			signalled("10ms", `trap '' TERM; echo ready $PPID; exec sleep 600`)
		})
	}
}

// A command that answers TERM with exit code 0 does not hide that we have ended its writer.
func TestWriterOfASignalledCommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for deaf, grace := range map[string]string{"": "10m", "deaf": "10ms"} {
		r := begin(t, nil, exclusiveEnv(t), "run", "--guard-s3", "--single-child", "--ttl", "1h", "--grace", grace, "--", "sh", "-c",
			`trap 'exit 0' TERM; exec 3<&0; $JOB `+deaf+` upload s3://demo/out/k <&3 & wait`)
		r.line("begun")
		r.send(syscall.SIGTERM)
		r.end(1)
	}
}

// A step is killed for its memory, and its script exits with 137. The log that shows it is still uploaded.
func TestLogOfAKilledStep(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	env := exclusiveEnv(t)
	r := begin(t, nil, env, "run", "--guard-s3", "-v", "--ttl", "1h", "--grace", "10m", "--", "bash", "-ec", `
		exec 3<&0 > >(log=$(cat); read go <&3; $JOB put s3://demo/out/log "$log")
		sh -c 'echo out of memory; kill -KILL $$'
		echo not reached`)
	r.says("the command has ended")
	fmt.Fprintln(r.in)
	r.end(137)
	if got := s3fenceSays(t, env, "cat", "s3://demo/out/log"); got != "out of memory" {
		t.Errorf("the log is %q", got)
	}
}

// A background process that never stops writing is named: once during the wait, and at the limit. The
// script does not get the blame, and ending the process is the cure.
func TestForgottenWriter(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	// The command ends when the writer's put is in progress, which then waits for its input.
	const forgets = `exec 3<&0; mkfifo $TMPDIR/begun; ` + putter + ` 4>$TMPDIR/begun & read begun <$TMPDIR/begun; echo writer $!`
	const waiting = "waiting for a background process that is still writing"
	t.Run("a signal sets the limit", func(t *testing.T) {
		t.Parallel()
		r := begin(t, nil, exclusiveEnv(t), "run", "--guard-s3", "--ttl", "1h", "--grace", "10ms", "--", "sh", "-c", forgets)
		writer := fmt.Sprintf("sh (pid %s)", r.line("writer"))
		r.says(waiting)
		saysAll(t, r.stderr(), writer)
		r.send(syscall.SIGTERM)
		r.end(1)
		saysAll(t, r.stderr(), "was cut off", "let the command end it", "the command has left "+writer)
	})
	t.Run("max-runtime", func(t *testing.T) {
		t.Parallel()
		env := exclusiveEnv(t)
		for limit := time.Second; !t.Failed(); limit *= 2 { // until the command ends in time
			r := begin(t, nil, env, "run", "--guard-s3", "-v", "--ttl", "1h", "--grace", "10ms", "--max-runtime", limit.String(), "--", "sh", "-c", forgets)
			writer := strings.TrimPrefix(strings.TrimSpace(r.end(124)), "writer ")
			said := r.stderr()
			if !strings.Contains(said, "the command has ended") {
				continue
			}
			saysAll(t, said, "terminating the command's background processes", "was still writing after --max-runtime",
				"let the command end it", "the command has left sh (pid "+writer+")")
			if strings.Count(said, waiting) > 1 || strings.Contains(said, "ran for longer") {
				t.Errorf("it said:\n%s", said)
			}
			return
		}
	})
	t.Run("the cure", func(t *testing.T) {
		t.Parallel()
		begin(t, nil, exclusiveEnv(t), "run", "--guard-s3", "--ttl", "1h", "--grace", "10m", "--", "sh", "-c", `mkfifo $TMPDIR/begun
			while :; do $JOB put s3://demo/out/log rows; echo >$TMPDIR/begun; done & read begun <$TMPDIR/begun; kill $!`).end(0)
	})
}

// A process that is idle for the grace period would lose its later writes. Only a daemon is meant to go on.
func TestIdleLeftovers(t *testing.T) {
	t.Parallel()
	const (
		begun   = `mkfifo $TMPDIR/begun; `
		awaits  = ` >/dev/null & read begun <$TMPDIR/begun`
		leaves  = `sh -c "echo >$TMPDIR/begun; exec tail -f /dev/null"` + awaits
		stopped = "was stopped after it had written nothing for --grace 10ms"
	)
	for name, tt := range map[string]struct {
		command   []string
		exit      int
		survivors string
	}{
		"a background process":      {[]string{"sh", "-c", begun + leaves}, 1, ""},
		"after a write":             {[]string{"sh", "-c", `$JOB put s3://demo/out/k rows; ` + begun + leaves}, 1, ""},
		"of a failed command":       {[]string{"sh", "-c", begun + leaves + "; exit 3"}, 3, ""},
		"in a session, as by su":    {[]string{"sh", "-c", begun + `setsid --fork --wait sh -c '` + leaves + `'`}, 1, ""},
		"the job under setsid":      {[]string{"setsid", "tail", "-f", "/dev/null"}, 1, ""},
		"setsid waits":              {[]string{"setsid", "--wait", "true"}, 0, ""},
		"the command ends it":       {[]string{"sh", "-c", begun + leaves + "; kill $!; wait"}, 0, ""},
		"a daemon":                  {[]string{"sh", "-c", begun + "setsid " + leaves}, 0, "tail"},
		"a daemon that forks twice": {[]string{"sh", "-c", begun + `setsid --fork --wait sh -c '` + leaves + `' 2>/dev/null`}, 0, "tail"},

		"a sleep whose shell lives": {[]string{"sh", "-c", begun + `(echo >$TMPDIR/begun; sleep 600 && $JOB put s3://demo/out/k rows)` + awaits}, 1, ""},
		"a script named sleep":      {[]string{"sh", "-c", begun + `cd $TMPDIR; mkfifo never; printf '#!/bin/sh\necho >begun; read x <never' >sleep; chmod +x sleep; ./sleep` + awaits}, 1, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := begin(t, nil, exclusiveEnv(t), append([]string{"run", "-q", "--guard-s3", "--ttl", "1h", "--grace", "10ms", "--"}, tt.command...)...)
			defer sweep(r.Cmd)
			wantEnded(t, r.Process.Pid)
			if _ = r.Wait(); r.ProcessState.ExitCode() != tt.exit || strings.Contains(r.stderr(), stopped) != (tt.exit == 1) {
				t.Fatalf("%v, and it said:\n%s", r.ProcessState, r.stderr())
			}
			wantSurvivors(t, r.Cmd, tt.survivors)
		})
	}
}

// A sleep that has outlived its shell can't write. The run stops it without waiting for the grace period.
func TestOrphanedSleep(t *testing.T) {
	t.Parallel()
	const heartbeat = `mkfifo $TMPDIR/begun; (while :; do sh -c 'echo >$TMPDIR/begun; exec sleep 600'; done) & read begun <$TMPDIR/begun; kill $!`
	for name, script := range map[string]string{
		"of a heartbeat loop": heartbeat,
		"that ignores TERM":   `trap '' TERM; sleep 600 & sleep 600 &`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := begin(t, nil, exclusiveEnv(t), "run", "-q", "--guard-s3", "--ttl", "1h", "--grace", "1h", "--", "sh", "-c", script)
			defer sweep(r.Cmd)
			wantEnded(t, r.Process.Pid)
			if err := r.Wait(); err != nil || r.stderr() != "" {
				t.Fatalf("%v, and it said:\n%s", err, r.stderr())
			}
			wantSurvivors(t, r.Cmd, "")
		})
	}
}

// A process that sets its title loses the job's variables, as one does that clears them. With a terminal, it also
// shares its group with processes that are not the job's.
func TestLeftoverWithoutVariables(t *testing.T) {
	t.Parallel()
	const orphan = `(env -i sh -c "echo >ready; exec tail -f /dev/null" &)`
	stopped := outcome{exit: 1, said: "stopped"}
	for name, tt := range map[string]struct {
		shape
		want outcome
	}{
		"with a terminal":       {shape{terminal: true, script: `$RUN sh -c '` + orphan + `; read x <ready'; exit`}, stopped},
		"in a group of its own": {shape{script: `$RUN bash -c 'set -m; ` + orphan + `; read x <ready'; exit`}, stopped},
		"of the calling script": {
			shape{terminal: true, script: `mkfifo begun; (read <begun; ` + orphan + `) & $RUN sh -c 'echo >begun; read x <ready'; exit`}, outcome{},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tt.check(t, exe(), tt.want)
		})
	}
}
