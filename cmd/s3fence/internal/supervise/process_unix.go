//go:build unix

package supervise

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// forwarded returns the signals that we pass on to the command. One that is ignored, as HUP is
// under nohup, stays so for the command too.
func forwarded() []os.Signal {
	return unlessIgnored(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGCONT)
}

// A process is a command and the processes that it started.
//
// Without a terminal they are a process group of their own. A terminal serves one group at a
// time, so with one they stay in ours, beside the calling script and the rest of the pipeline.
// Those that leave the group, as under timeout or setsid, are strays.
type process struct {
	family
	command *os.Process
	ended   <-chan int // its exit code, once
	single  bool       // signals are for the command alone

	// inside is in the command's group. outside is in a group of its own, so it sees only the signals
	// that are sent to every process, as by systemd.
	inside, outside *witness

	suspension    *suspension
	termed, asked bool // TERM was sent; INT, HUP or QUIT was
}

// start starts the command, whose environment has o.Mark.
func start(cmd *exec.Cmd, o Options) (*process, error) {
	p := &process{family: family{mark: o.Mark}, single: o.SingleChild}
	if tty, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil {
		_ = tty.Close()
		p.shared = true
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !p.shared}
	viaShell(cmd)
	// The command may stop our group at once, by reading the terminal. A thread of ours that is starting
	// a process can't stop, so the shell would not see the job as stopped.
	p.outside = newWitness(syscall.SysProcAttr{Setpgid: true}, p.mark)
	if p.shared {
		p.inside = newWitness(syscall.SysProcAttr{}, p.mark)
	}
	if err := cmd.Start(); err != nil {
		p.close()
		if _, serr := os.Stat(cmd.Path); serr == nil && errors.Is(err, syscall.ENOENT) {
			err = fmt.Errorf("%w: the file exists, so its first line names an interpreter that does not exist; if it is a script from Windows, save it with Unix line ends", err)
		}
		return nil, err
	}
	p.command = cmd.Process
	p.pid = cmd.Process.Pid
	if !p.shared {
		p.inside = newWitness(syscall.SysProcAttr{Setpgid: true, Pgid: p.pid}, p.mark)
	}
	ended := make(chan int, 1)
	p.ended = ended
	go func() {
		_ = cmd.Wait()
		if cmd.ProcessState == nil {
			ended <- 1
			return
		}
		ended <- exitStatus(cmd.ProcessState.Sys().(syscall.WaitStatus))
	}()
	return p, nil
}

// viaShell lets sh run a text file without #!, as execvp does.
func viaShell(cmd *exec.Cmd) {
	if fi, err := os.Stat(cmd.Path); err != nil || !fi.Mode().IsRegular() || fi.Mode()&0o111 == 0 {
		return
	}
	f, err := os.Open(cmd.Path)
	if err != nil {
		return
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 128)) // every binary format has a zero here
	if err == nil && !bytes.HasPrefix(head, []byte("#!")) && !bytes.Contains(head, []byte{0}) {
		cmd.Args = slices.Concat([]string{"sh", "--", cmd.Path}, cmd.Args[1:])
		cmd.Path = "/bin/sh"
	}
}

func exitStatus(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

// spread is how long a sender may take to get from us to the command's processes. A signal that is
// for us alone is passed on that much later.
const spread = 250 * time.Millisecond

// signal passes a signal on to the group, and TERM to the strays too. It leaves out those that have
// got the signal from its sender. settled is called when the sender has had its time.
func (p *process) signal(a arrival, settled func()) {
	sig := a.signal.(syscall.Signal)
	switch {
	case sig == syscall.SIGWINCH && p.shared: // from the terminal
	case sig == syscall.SIGCONT && p.suspension != nil:
	case (sig == syscall.SIGWINCH || sig == syscall.SIGCONT) && p.single:
		_ = p.command.Signal(sig) // it may have ended
	case sig == syscall.SIGWINCH || sig == syscall.SIGCONT: // no witness sees these
		send(p.members().group, sig)
	default:
		time.Sleep(spread)
		settled()
		p.signalOnce(sig, a.at)
	}
}

func (p *process) signalOnce(sig syscall.Signal, arrived time.Time) {
	defer p.inside.forget(sig)
	defer p.outside.forget(sig)
	groupGotIt := p.inside.saw(sig, arrived)
	allGotIt := func() bool { return groupGotIt && p.outside.saw(sig, arrived) }
	m := p.members() // before the signal makes orphans of them
	var told []int
	switch {
	case p.single:
		if !groupGotIt || (slices.Contains(m.strays, p.pid) && !allGotIt()) {
			_ = p.command.Signal(sig) // it may have ended
		}
		told = []int{p.pid}
	case sig == syscall.SIGTERM:
		p.signalGroup(m, sig, groupGotIt)
		if len(m.strays) > 0 && !allGotIt() {
			send(m.strays, sig)
		}
		told = slices.Concat(m.group, m.strays)
	default:
		p.signalGroup(m, sig, groupGotIt)
		told = m.group
		if slices.Contains(m.strays, p.pid) && inOurSession(p.pid) && !allGotIt() { // the command has made a group of its own, as timeout does
			send([]int{-p.pid}, sig)
			told = append(told, -p.pid)
		}
	}
	p.termed = p.termed || sig == syscall.SIGTERM
	if asksToEnd(sig) || sig == syscall.SIGHUP {
		p.asked = true
		if p.suspension == nil {
			send(told, syscall.SIGCONT) // a stopped process must get it too
		}
	}
}

// inOurSession reports whether a process has not called setsid. One that has wants none of the
// terminal's signals.
func inOurSession(pid int) bool {
	ours, _ := unix.Getsid(0) // we exist
	its, err := unix.Getsid(pid)
	return err == nil && its == ours
}

func (p *process) signalGroup(m members, sig syscall.Signal, gotIt bool) {
	if gotIt {
		return
	}
	send(m.group, sig)
	if !p.shared {
		p.inside.renew() // ours has reached the witness, and is forgotten with the rest
	}
}

// cutShort reports whether a command that ended with code was told to end. The processes below
// it are then ending too. A program may take INT or HUP for something else, and succeed later.
func (p *process) cutShort(code int) bool {
	return p.termed || (p.asked && code != 0) || code == 128+int(syscall.SIGTERM) || code == 128+int(syscall.SIGINT)
}

func (p *process) terminateAll() {
	m := p.members()
	p.termed = true
	send(slices.Concat(m.group, m.strays), syscall.SIGTERM, syscall.SIGCONT)
}

func (p *process) terminateCommand() {
	p.termed = true
	_ = p.command.Signal(syscall.SIGTERM) // it may have ended
	_ = p.command.Signal(syscall.SIGCONT)
}

// terminateStrays gives TERM to those that no signal has reached.
func (p *process) terminateStrays() {
	if p.termed || p.single {
		return
	}
	p.termed = true
	strays := p.members().strays
	if len(strays) > 0 && !p.outside.saw(syscall.SIGTERM, time.Now()) {
		send(strays, syscall.SIGTERM, syscall.SIGCONT)
	}
}

// maxRounds limits how often a signal is repeated for new processes. One that is not signalled with
// its group can start another one meanwhile.
const maxRounds = 10

func (p *process) kill() {
	for range maxRounds {
		m := p.members()
		send(m.all(), syscall.SIGKILL)
		if !m.alive {
			return
		}
	}
}

func send(targets []int, signals ...syscall.Signal) {
	for _, s := range signals {
		for _, pid := range targets {
			_ = syscall.Kill(pid, s)
		}
	}
}

// alive reports whether any of the processes is left.
func (p *process) alive() bool {
	m := p.members()
	if m.unlisted {
		p.inside.close() // it would pass for one of them
	}
	// One list misses a process whose parent starts it and ends while the list is made.
	return (m.alive && !m.unlisted) || p.members().alive
}

func (p *process) close() {
	p.inside.close()
	p.outside.close()
}
