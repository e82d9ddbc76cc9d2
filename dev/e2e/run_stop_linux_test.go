package e2e

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The strays leave the command's group in every way: with a group or a session of their own, as
// orphans, without their environment, and deaf to TERM. end waits for all of them.
const (
	willingStrays = `
	timeout 600 sh -c 'trap "echo saved; exit" TERM; echo ready; while :; do sleep 0.05; done' &
	(setsid sh -c 'echo ready; exec sleep 600' &)
	wait`
	deafStrays = `
	setsid env -i sh -c 'trap "" TERM; echo ready; exec sleep 600' &
	timeout 600 sh -c 'trap "" TERM; echo ready; exec sleep 600' &
	wait`
)

// Whatever stops a command also stops the steps that it runs under timeout or setsid.
func TestRunStopsStrays(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("max-runtime", func(t *testing.T) {
		t.Parallel()
		overdueWhenReady(t, append(jobEnv(t), "S3FENCE_SCOPE=s"), 2, "--guard-s3=false", "--grace", "100ms", "--", "sh", "-c", deafStrays)
	})
	for name, exit := range map[string]int{"lease": 10, "TERM": 143, "INT": 130} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env, flag := append(jobEnv(t), "S3FENCE_SCOPE=s"), "--ttl=1h"
			if name == "lease" {
				flag = "--ttl=" + liveTTL
			}
			stop := func(grace, strays string) string {
				r := begin(t, nil, env, "run", "--guard-s3=false", flag, "--grace", grace, "--", "sh", "-c", strays)
				for range 2 {
					r.line("ready")
				}
				switch name {
				case "lease":
					s3fenceSays(t, env, "lease", "break", "--yes", "--root", "s3://demo")
				case "TERM":
					r.send(syscall.SIGTERM)
				case "INT":
					r.send(syscall.SIGINT)
				}
				return r.end(exit)
			}
			stop("100ms", deafStrays)
			if said := stop("10m", willingStrays); !strings.HasPrefix(said, "saved\n") {
				t.Errorf("the step said %q", said)
			}
		})
	}
}

// The command of an inner run gets TERM once, from that run. Some programs abort at the second.
func TestNestedRunGetsTermOnce(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := begin(t, nil, jobEnv(t, "outer", "inner"), "run", "--guard-s3=false", "--scope", "outer", "--", "s3fence", "run", "--guard-s3=false", "--scope", "inner", "--", "sh", "-c",
		`trap 'echo TERM' TERM; trap 'exit 7' USR1; echo ready $PPID; while :; do sleep 0.05; done`)
	inner := number(t, r.line("ready"))
	kill(t, inner, syscall.SIGSTOP) // so that two signals can't merge
	r.send(syscall.SIGTERM)         // which is followed by CONT
	r.line("TERM")
	r.send(syscall.SIGUSR1)
	if said := r.end(7); said != "" {
		t.Errorf("it also said %q", said)
	}
}

// An INT that is ignored, as in a script's background job, stays so for the commands that we start.
func TestIgnoredInterrupt(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const job = "kill -INT $PPID $$; sleep 0.2; echo survived"
	for _, args := range [][]string{{"run", "--guard-s3=false", "--"}, {"put", "--from-command", "s3://outer/k", "--"}} {
		r := begin(t, nil, append(jobEnv(t, "outer"), "S3FENCE_SCOPE=s"), slices.Concat(
			[]string{"run", "--guard-s3=false", "--scope", "outer", "--", "sh", "-c", `trap '' INT; exec s3fence "$@"`, "sh"}, args, []string{"sh", "-c", job + " >&2; echo data"})...)
		if r.end(0); !strings.Contains(r.stderr(), "survived") {
			t.Errorf("%v: %s", args, r.stderr())
		}
	}
}
