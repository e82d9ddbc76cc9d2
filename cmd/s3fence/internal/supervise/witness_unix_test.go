//go:build unix

package supervise

import (
	"syscall"
	"testing"
	"time"
)

// current returns the idle process, which a signal may replace at any time.
func (w *witness) current() *idler {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.idler
}

func TestWitness(t *testing.T) {
	w := newWitness(syscall.SysProcAttr{Setpgid: true}, newMark())
	defer w.close()
	term := func(i *idler) {
		if err := i.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
	}
	if w.saw(syscall.SIGTERM, time.Now()) {
		t.Error("it saw a signal that nobody sent")
	}

	// systemd begins with us.
	first := w.current()
	go func() {
		for w.mu.TryLock() { // until saw is waiting
			w.mu.Unlock()
			time.Sleep(time.Millisecond)
		}
		term(first)
	}()
	if !w.saw(syscall.SIGTERM, time.Now().Add(time.Hour)) {
		t.Error("it did not wait for the signal")
	}
	w.forget(syscall.SIGTERM)
	if w.saw(syscall.SIGTERM, time.Now()) {
		t.Error("one signal counts twice")
	}

	// The command signalled its own group some time ago.
	second := w.current()
	sent := time.Now()
	term(second)
	for w.current() == second {
		time.Sleep(time.Millisecond)
	}
	noted := time.Now()
	if w.saw(syscall.SIGTERM, noted.Add(echo)) {
		t.Error("an old signal counts")
	}

	// Ours has waited for its turn, and so it is older than the echo too.
	if !w.saw(syscall.SIGTERM, sent) {
		t.Error("a signal that came with ours does not count")
	}
}
