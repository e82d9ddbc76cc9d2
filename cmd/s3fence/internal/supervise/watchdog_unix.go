//go:build unix

package supervise

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// A helper is a shell script that acts when we have been killed, which it learns from the end of its
// input. A nil helper does nothing.
type helper struct {
	cmd   *exec.Cmd
	input *os.File
}

// startHelper returns when the script ignores the signals that a job may get. The script gets files
// from descriptor 3 on. The result is nil on a system without a shell.
func startHelper(script string, attr syscall.SysProcAttr, mark string, files ...*os.File) *helper {
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil
	}
	defer stdin.Close()
	cmd := exec.Command("/bin/sh", "-c", "trap '' INT TERM HUP QUIT USR1 USR2 ALRM PIPE; echo; "+script)
	cmd.Env = []string{mark, "PATH=/usr/bin:/bin:" + os.Getenv("PATH")}
	cmd.Stdin = stdin
	cmd.ExtraFiles = files
	cmd.SysProcAttr = &attr
	ready, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		input.Close()
		return nil
	}
	_, _ = ready.Read(make([]byte, 1)) // it fails if a signal came first
	return &helper{cmd, input}
}

// tell sends the script one line of targets for kill(2).
func (h *helper) tell(targets ...int) {
	if h == nil {
		return
	}
	var words []string
	for _, target := range targets {
		words = append(words, strconv.Itoa(target))
	}
	fmt.Fprintln(h.input, strings.Join(words, " "))
}

// dismiss ends the script before it can act. It may be called again.
func (h *helper) dismiss() {
	if h == nil {
		return
	}
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait()
	h.input.Close()
}

// watchdogScript kills the targets on the last line of its input.
const watchdogScript = `while read -r line; do targets=$line; done; kill -KILL $targets`

// canaryScript stays for as long as the command outlives us, and then gives the watchdog an empty line.
// It stays for a second in any case, because timeout kills us first and our group next.
const canaryScript = `read -r command; read -r end; while sleep 1 && kill -0 $command; do :; done; echo >&3`

// A groupWatchdog ties the job's process group to ours, so that a KILL of our whole group kills the job, as it
// would without us. A KILL of our process alone does not.
//
// The watchdog leads a group, which the job joins unless the command must be a leader. The canary is in our
// group, and keeps the watchdog's input open as we do.
type groupWatchdog struct {
	watchdog, canary *helper
	// commandGroup is the target for the group that the command leads or may create, or zero.
	commandGroup int
}

// ownGroup is the target that means the sender's own process group.
const ownGroup = 0

// newGroupWatchdog returns a groupWatchdog, which does nothing on a system without a shell.
func newGroupWatchdog(mark string) groupWatchdog {
	watchdog := startHelper(watchdogScript, syscall.SysProcAttr{Setpgid: true}, mark)
	if watchdog == nil {
		return groupWatchdog{}
	}
	canary := startHelper(canaryScript, syscall.SysProcAttr{}, mark, watchdog.input)
	if canary == nil {
		watchdog.dismiss()
		return groupWatchdog{}
	}
	watchdog.tell(ownGroup)
	return groupWatchdog{watchdog: watchdog, canary: canary}
}

// group returns the id of the watchdog's group, or zero if there is no watchdog.
func (w *groupWatchdog) group() int {
	if w.watchdog == nil {
		return 0
	}
	return w.watchdog.cmd.Process.Pid
}

// commandStarted adds the command's own group to the watchdog's targets.
func (w *groupWatchdog) commandStarted(pid int) {
	w.commandGroup = -pid
	w.watchdog.tell(w.commandGroup, ownGroup)
	w.canary.tell(pid)
}

// forgetEmptyGroup is for a command that has ended. Once its group is empty, another process may get the id.
func (w *groupWatchdog) forgetEmptyGroup() {
	if w.commandGroup != 0 && errors.Is(syscall.Kill(w.commandGroup, 0), syscall.ESRCH) {
		w.commandGroup = 0
		w.watchdog.tell(ownGroup)
	}
}

func (w *groupWatchdog) close() {
	w.watchdog.dismiss()
	w.canary.dismiss()
}
