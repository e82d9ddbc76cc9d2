package e2e

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A place says how a job's caller starts it.
type place struct {
	// launch is a script with %s for the job. A caller in the job's group survives a TERM for that group.
	launch string
	needs  string
	// leads reports whether the process that the caller starts leads its group.
	leads, terminal bool
}

const (
	asSessionLeader = `exec $RUN %s` // systemd, cron and ssh
	asGroupLeader   = `set -m; $RUN %s; exit`
	asStep          = `trap : TERM; $RUN %s; exit`
)

var places = map[string]place{
	"session leader":               {launch: asSessionLeader, leads: true},
	"group leader":                 {launch: asGroupLeader, leads: true},
	"step":                         {launch: asStep},
	"session leader on a terminal": {launch: asSessionLeader, leads: true, terminal: true},
	"group leader on a terminal":   {launch: asGroupLeader, leads: true, terminal: true},
	"step on a terminal":           {launch: asStep, terminal: true},
	"nested in a leader":           {launch: `exec $RUN $RUN %s`, leads: true},
	// The plain job gets an init, as with docker run --init. As the first process, its -$$ would mean every process.
	"container": {
		launch: `echo 'set -m; exec 2>/dev/null; "$@"; exit' >init; ` + firstProcess + `setsid ${RUN:-bash init} %s`,
		needs:  firstProcess + "true",
		leads:  true,
	},
}

// shape returns the shape of a bash script in this place. The script begins when run passes signals on,
// and $started is the process that the caller has started. What shells say of ended processes is dropped.
func (p place) shape(job string) shape {
	const prelude = `exec 2>/dev/null; started=$$; [ -z "$RUN" ] || started=$PPID
		trap 'supervised=1' CONT; kill -CONT $started; until [ $supervised ]; do sleep 0.05; done`
	script := fmt.Sprintf("cat >job <<'END'\n%s\n%s\nEND\nexec 2>/dev/null\n", prelude, job)
	script += fmt.Sprintf(p.launch, "bash job 2>&1")
	return shape{script: script, needs: p.needs, terminal: p.terminal, longGrace: true}
}

// listLeadership lists the differences of a job whose outcome depends on whether it leads its group.
func (p place) listLeadership(s *shape, leader, other outcome) {
	if !p.leads {
		s.plain = other
		return
	}
	s.plain = leader
	if p.terminal {
		s.guarded = &difference{other, "a terminal serves one group, which the command shares with run and with the rest of a pipeline"}
	}
}

// A script that is stopped passes TERM on to its group, and ends with it.
func TestScriptStopsItsGroup(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, p := range places {
		s := p.shape(`trap 'trap - TERM; stopped=1; kill -- -$$' TERM
			kill $started; until [ $stopped ]; do sleep 0.05; done; echo _SUCCESS`)
		p.listLeadership(&s, outcome{exit: 143}, outcome{said: "_SUCCESS"})
		t.Run(name, s.compare)
	}
}

// A script ends its helpers through its group, and waits for them.
func TestScriptEndsItsHelpers(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, p := range places {
		s := p.shape(`sh -c 'echo >ready; exec sleep 600' & read <ready
			trap '' TERM; kill -- -$$ || { echo no group; kill $!; }; wait $!; echo helper $?`)
		p.listLeadership(&s, outcome{said: "helper 143"}, outcome{said: "no group\nhelper 143"})
		t.Run(name, s.compare)
	}
}

// A helper that has had TERM from kill 0 gets no second one from run. Many programs would abort.
func TestKillZero(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, p := range places {
		if p.needs != "" {
			continue // a plain container ends with its command, and takes the helper along
		}
		s := p.shape(`sh -c 'trap "" HUP; trap "echo TERM; got=1" TERM; echo >ready
				until [ $got ]; do sleep 0.05; done; sleep 0.6; echo saved' &
			read <ready; kill 0`)
		s.plain = outcome{exit: 143, said: "TERM\nsaved"}
		t.Run(name, s.compare)
	}
}

// setsid forks if it leads a group, and then does not wait for its command.
func TestSetsidAsCommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, p := range places {
		s := shape{script: fmt.Sprintf(p.launch, `setsid sh -c 'exit 3'`), needs: p.needs, terminal: p.terminal, longGrace: true}
		p.listLeadership(&s, outcome{}, outcome{exit: 3})
		t.Run(name, s.compare)
	}
	t.Run("with --wait", shape{script: `exec $RUN setsid --wait sh -c 'exit 3'`, plain: outcome{exit: 3}}.compare)
}

// A KILL of run's whole group reaches what the command has left in its own. A plain job has no such
// moment, because its caller stops waiting when the command ends.
func TestGroupIsKilledAfterTheCommand(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	t.Run("run leads the group", func(t *testing.T) {
		t.Parallel()
		r := leaving(t, exclusiveEnv(t), idler, "--grace", "10m")
		kill(t, -r.Process.Pid, syscall.SIGKILL)
		r.end(-1)
		wantSurvivors(t, r.Cmd, "")
	})
	t.Run("timeout -k", func(t *testing.T) {
		t.Parallel()
		s := shape{longGrace: true, script: `TIMEOUT -k 0.1 600 $RUN sh -c 'trap "" TERM
			(while kill -0 $$ 2>/dev/null; do sleep 0.05; done; echo >ready; exec tail -f /dev/null) &' & expire`}
		s.check(t, exe(), outcome{exit: 137, said: "unlocked"})
	})
}
