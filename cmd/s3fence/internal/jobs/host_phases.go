package jobs

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
)

// phases sets how long run and serve wait out an outage in each of their phases. Other commands don't wait.
type phases struct {
	retryBudget *site.RetryBudget
	starting    atomic.Bool
	timeout     *time.Timer // of --timeout, or nil
	cutOff      *time.Timer // interrupts the start of an attached serve at its cut-off
	overdueAt   time.Time   // when --max-runtime expires, or zero
	// detached is closed when the program of an attached serve has closed its standard input.
	detached chan struct{}
	// signalled is set if a signal came before that.
	signalled atomic.Bool
	// reported is the last result that the program has written to that input, or nil.
	reported atomic.Pointer[engine.RunResult]
}

// hostFlags are the flags of run and serve that limit their phases.
type hostFlags struct {
	wait, timeout  time.Duration
	maxRuntime     time.Duration
	attached, file bool
	deadline       deadlineFlag
}

// Begin implements [cli.Host]. It begins the first phase. The endpoint may be mistyped, so an outage
// is waited for only as long as --wait says.
func (h *Host) Begin() {
	p := &h.phases
	p.retryBudget = h.stores.RetryBudget
	p.starting.Store(true)
	h.limits().defaultWait(h.proc.Cmd.Flags().Changed("wait"))
	p.retryBudget.Until(time.Now().Add(h.limits().wait))
	p.timeout = h.proc.InterruptAfter(h.limits().timeout)
	if h.limits().attached {
		p.cutOff = time.AfterFunc(h.limits().deadline.remaining(), h.proc.Interrupt)
		p.detached = make(chan struct{})
		go p.awaitProgram(h.out.Stdin)
	}
}

// awaitProgram waits for the end of an attached serve's input. A program that closed the input before
// its work began is waiting for serve to end.
func (p *phases) awaitProgram(input io.Reader) {
	for lines := bufio.NewScanner(input); lines.Scan(); {
		p.noteResult(lines.Bytes())
	}
	_, _ = io.Copy(io.Discard, input) // what follows an overlong line; an error ends the input too
	if p.starting.Load() {
		p.retryBudget.Hurry()
	}
	close(p.detached)
}

// noteResult keeps the result in a line of an attached serve's input, and ignores any other line.
func (p *phases) noteResult(line []byte) {
	var j struct {
		Result engine.RunOutcome `json:"result"`
		Exit   int               `json:"exit"`
	}
	if json.Unmarshal(line, &j) != nil {
		return
	}
	switch j.Result {
	case engine.RunFailed:
		p.reported.Store(&engine.RunResult{Outcome: j.Result, Exit: j.Exit})
	case engine.RunSucceeded, engine.RunUnknown:
		p.reported.Store(&engine.RunResult{Outcome: j.Result})
	default:
	}
}

// programsResult returns the result that the program of an attached serve has reported.
func (p *phases) programsResult() engine.RunResult {
	return *cmp.Or(p.reported.Load(), &engine.RunResult{Outcome: engine.RunUnknown})
}

// FenceRead implements [cli.Host].
func (h *Host) FenceRead() { h.phases.fenceRead() }

// fenceRead notes that the store has returned the scope's fence. The command now waits out an outage for as
// long as a lease may lapse.
func (p *phases) fenceRead() {
	if p.starting.Load() {
		p.retryBudget.PerOutage(issuer.MaxLeaseLapse)
	}
}

// startWork notes that the job begins, unless --timeout has expired. The requests are now the job's, which
// decides for itself how long to retry them. After maxRuntime, unless that is zero, outages are no longer
// waited out.
func (p *phases) startWork(maxRuntime time.Duration) error {
	p.starting.Store(false)
	p.retryBudget.PerOutage(0)
	if p.timeout != nil && !p.timeout.Stop() {
		return context.Canceled
	}
	if maxRuntime > 0 {
		p.overdueAt = time.Now().Add(maxRuntime)
		time.AfterFunc(maxRuntime, p.retryBudget.Hurry)
	}
	return nil
}

// end notes that the job is over. An outage must not turn a success into a failure, nor delay the
// report of a failure.
func (p *phases) end(succeeded bool) {
	if succeeded {
		p.retryBudget.PerOutage(issuer.MaxLeaseLapse)
	} else {
		p.retryBudget.Hurry()
	}
}
