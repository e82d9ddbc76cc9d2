//go:build unix

package engines

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
)

var outageLasts = flag.Duration("harm.outage", 45*time.Second, "how long the outages and pauses of TestNoHarm last")

// restartTakes is how long the store is down for a restart.
const restartTakes = 14 * time.Second

// A hardship is what goes wrong in a night. Each of its functions may be nil.
type hardship struct {
	name string
	// throughout is called before the job starts, writing during one of its first writes, and
	// computing between its two halves.
	throughout, writing, computing func(*night)
	// starting is called before the job starts too, and what it returns right after.
	starting func(*night) func()
	// ending is called after the job's last write. It must cut the network, which lets the job end.
	ending func(*night)
	// unproven makes the night the store's first use.
	unproven bool
	// flags are those that the manual tells the user of such a job to give to run, beside the README's.
	flags string
	// worker gives the job a child process.
	worker bool
	// answered means that every write gets its answer, so the next owner must not have to wait.
	answered bool
}

var slowDown = faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusServiceUnavailable}

var hardships = []hardship{
	{name: "none", answered: true},
	{name: "throttling", throughout: randomly(15, slowDown), answered: true},
	{name: "resets", throughout: randomly(10, faultproxy.Fault{Kind: faultproxy.Reset})},
	{name: "lost-responses", throughout: randomly(10, faultproxy.Fault{Kind: faultproxy.DropAnswer})},
	// pyarrow fails by itself after either fault in the completion of an upload, so these spare that request.
	{name: "throttled-PUTs", throughout: inSomePUTs(slowDown), answered: true},
	{name: "lost-PUT-responses", throughout: inSomePUTs(faultproxy.Fault{Kind: faultproxy.DropAnswer})},
	{name: "outage-while-writing", writing: (*night).outage},
	{name: "outage-while-computing", computing: (*night).outage},
	{name: "restart-while-writing", writing: (*night).restart},
	{name: "restart-while-computing", computing: (*night).restart},
	{name: "pause-of-one", computing: (*night).pause, answered: true},
	{name: "TERM-to-all", computing: (*night).stopUnit, answered: true},
	{name: "TERM-to-one", computing: toOne(syscall.SIGTERM), flags: "--single-child", worker: true, answered: true},
	{name: "USR1-to-one", computing: toOne(syscall.SIGUSR1), flags: "--single-child", worker: true, answered: true},
}

// oneSlowDown is quick and draws nothing: the first PUT and the first DELETE of a key that the job
// writes again are throttled. The store is not proven, and any wait is a failure.
var oneSlowDown = hardship{name: "one-SlowDown", flags: "--no-proof --no-wait", answered: true, throughout: func(n *night) {
	for _, method := range []string{http.MethodPut, http.MethodDelete} {
		n.network.Add(faultproxy.Rule{Method: method, Key: output + "temporary", Fault: slowDown})
	}
}}

// randomly gives the fault to this many of a hundred requests, which the seed chooses.
func randomly(percent int, f faultproxy.Fault) func(*night) {
	return func(n *night) {
		faults, err := faultproxy.Random(n.seed, faultproxy.Weight{Weight: 100 - percent}, faultproxy.Weight{Weight: percent, Fault: f})
		n.check(err)
		n.network.Randomly(faults)
	}
}

// inSomePUTs gives the fault to three of the job's first PUTs, which the seed chooses.
func inSomePUTs(f faultproxy.Fault) func(*night) {
	return func(n *night) {
		for _, i := range rand.New(rand.NewPCG(n.seed, 0)).Perm(6)[:3] {
			n.network.Add(faultproxy.Rule{Method: http.MethodPut, Prefix: output, Nth: i + 1, Fault: f})
		}
	}
}

// holdAWrite holds the answer to one of the job's first writes, which the seed chooses.
func (n *night) holdAWrite() *faultproxy.Injection {
	nth := 1 + rand.New(rand.NewPCG(n.seed, 0)).IntN(4)
	return n.network.Hold(faultproxy.Rule{Method: http.MethodPut, Prefix: output, Nth: nth, Fault: faultproxy.Fault{Kind: faultproxy.HoldAnswer}})
}

// outage lets no request through, and answers none. At its end their connections are reset.
func (n *night) outage() {
	silence := n.network.Hold(faultproxy.Rule{Times: faultproxy.Forever})
	n.cut(n.network.Add(resetAll), silence)
}

func (n *night) restart() {
	n.check(n.store.Kill())
	time.Sleep(restartTakes) // the fault itself
	n.check(n.store.Restart(n.Context()))
}

// pause freezes the process that was started: the job, or run.
func (n *night) pause() {
	n.check(n.job.Process.Signal(syscall.SIGSTOP))
	time.Sleep(*outageLasts) // the fault itself
	n.check(n.job.Process.Signal(syscall.SIGCONT))
}

// toOne signals only the process that was started, as a container's runtime does.
func toOne(sig syscall.Signal) func(*night) {
	return func(n *night) {
		n.check(n.job.Process.Signal(sig))
		n.reaches("signalled")
	}
}

// stopUnit sends TERM to the process that was started and then to all its descendants, as systemd does.
func (n *night) stopUnit() {
	list, err := exec.Command("ps", "-A", "-o", "pid=", "-o", "ppid=").Output()
	n.check(err)
	children := make(map[int][]int)
	for line := range strings.Lines(string(list)) {
		var pid, parent int
		_, err := fmt.Sscan(line, &pid, &parent)
		n.check(err)
		children[parent] = append(children[parent], pid)
	}
	for left := []int{n.job.Process.Pid}; len(left) > 0; left = slices.Concat(left[1:], children[left[0]]) {
		_ = syscall.Kill(left[0], syscall.SIGTERM) // it may have ended
	}
	n.reaches("signalled")
}
