//go:build unix

package supervise

import (
	"io"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// A witness tells whether a signal that we got was sent to others too, as Ctrl-C is, or the TERM of
// systemd. A Go program can't see who sent a signal or to whom. So the witness keeps an idle process
// among the others, which such a signal ends, and replaces it whenever that happens.
//
// If no process can be started, it sees nothing, and every signal is passed on.
type witness struct {
	attr syscall.SysProcAttr // chooses the group
	mark string

	mu     sync.Mutex
	idler  *idler
	closed bool
	got    map[syscall.Signal]time.Time
}

// newWitness returns a witness whose processes have the mark. A surrounding run then treats them as
// part of our command, and signals both or neither.
func newWitness(attr syscall.SysProcAttr, mark string) *witness {
	w := &witness{attr: attr, mark: mark, got: make(map[syscall.Signal]time.Time)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replace()
	return w
}

// saw reports whether the witness has got sig shortly before the given time, or since. It waits until
// [spread] after that time, because a sender that signals one process after the other may begin with us.
func (w *witness) saw(sig syscall.Signal, at time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at.Sub(w.got[sig]) < echo {
		return true
	}
	if w.idler != nil {
		select {
		case <-w.idler.ended:
		case <-time.After(time.Until(at.Add(spread))):
		}
	}
	return w.replace() == sig
}

// renew records a signal that was just sent to the witness.
func (w *witness) renew() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replace()
}

// forget makes the witness forget a signal that is accounted for.
func (w *witness) forget(sig syscall.Signal) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.got, sig)
}

// replace starts another idle process, ends the previous one, and returns the signal that it had got,
// or -1. The caller holds mu.
func (w *witness) replace() syscall.Signal {
	former := w.idler
	w.idler = nil
	if !w.closed {
		w.idler = startIdler(w.attr, w.mark, w.signalled)
	}
	sig := former.end()
	w.got[sig] = time.Now()
	return sig
}

func (w *witness) signalled(i *idler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.idler == i {
		w.replace()
	}
}

func (w *witness) close() {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.replace()
}

// An idler is a process that ends with its input, and so with us.
type idler struct {
	cmd    *exec.Cmd
	input  io.Closer
	ended  chan struct{}
	signal syscall.Signal // that has ended it, or -1
}

// startIdler returns nil if it fails. signalled is called if a signal ends the process.
func startIdler(attr syscall.SysProcAttr, mark string, signalled func(*idler)) *idler {
	cmd := exec.Command("/bin/sh", "-c", "ulimit -c 0; exec cat")
	cmd.Env = append(cmd.Environ(), mark)
	cmd.SysProcAttr = &attr
	input, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}
	i := &idler{cmd: cmd, input: input, ended: make(chan struct{}), signal: -1}
	go func() {
		_ = cmd.Wait()
		if cmd.ProcessState != nil {
			i.signal = cmd.ProcessState.Sys().(syscall.WaitStatus).Signal()
		}
		close(i.ended)
		if i.signal > 0 {
			signalled(i)
		}
	}()
	return i
}

// end ends the process, and returns the signal that it got, or -1.
func (i *idler) end() syscall.Signal {
	if i == nil {
		return -1
	}
	_ = i.input.Close()
	for {
		_ = i.cmd.Process.Signal(syscall.SIGCONT) // it may be stopped with its group, at any time
		select {
		case <-i.ended:
			return i.signal
		case <-time.After(pollInterval):
		}
	}
}
