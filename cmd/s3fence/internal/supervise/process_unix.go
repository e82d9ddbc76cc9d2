//go:build unix

package supervise

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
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
// Without a terminal they are a process group of their own, so that a CONT for our group, as from timeout,
// does not end a suspension. A terminal serves one group at a time, so with one they stay in ours, beside
// the calling script and the rest of the pipeline. Steps that leave the group, as under timeout or setsid,
// are strays.
//
// The command leads a group of its own if we lead ours, as it would in our place. Only a leader can signal
// its group as -$$, and only a process that is not a leader can call setsid without forking.
type process struct {
	family
	command *os.Process
	ended   <-chan int // its exit code, once
	single  bool       // signals are for the command alone
	// forksAway is set if the command is a setsid that leaves the whole job in a new session, and does not wait for it.
	forksAway bool

	// inside is in the command's group. outside is in a group of its own, so it sees only the signals
	// that are sent to every process, as by systemd.
	inside, outside *witness

	groupWatchdog groupWatchdog
	suspension    *suspension

	termed, asked bool // the command has had TERM; it has had INT, HUP, QUIT or TERM
	signalled     bool // a signal has ended it; this is set before ended gets its code
	// These say which signals the other processes have received, from us or from the signal's sender.
	groupTermed, straysTermed, groupInterrupted bool
}

// start starts the command, whose environment has o.Mark.
func start(cmd *exec.Cmd, o Options) (*process, error) {
	p := &process{family: family{mark: o.Mark}, single: o.SingleChild}
	p.shared = hasTerminal()
	if !p.shared {
		p.groupWatchdog = newGroupWatchdog(p.mark)
	}
	if !leadsGroup() {
		p.leader = p.groupWatchdog.group()
	}
	commandLeads := !p.shared && p.leader == 0
	p.forksAway = commandLeads && filepath.Base(cmd.Path) == "setsid" && !slices.Contains(cmd.Args, "--wait") && !slices.Contains(cmd.Args, "-w")
	group := syscall.SysProcAttr{Setpgid: !p.shared, Pgid: p.leader}
	cmd.SysProcAttr = &group
	viaShell(cmd)
	// The command may stop our group immediately, by reading the terminal. A thread of ours that is
	// starting a process can't stop, so the shell would not see the job as stopped.
	p.outside = newWitness(syscall.SysProcAttr{Setpgid: true}, p.mark)
	if !commandLeads {
		p.inside = newWitness(group, p.mark)
	}
	undo := markChildren(p.mark)
	err := cmd.Start()
	undo()
	if err != nil {
		p.close()
		if _, serr := os.Stat(cmd.Path); serr == nil && errors.Is(err, syscall.ENOENT) {
			err = fmt.Errorf("%w: the file exists, so its first line names an interpreter that does not exist; "+
				"if it is a script from Windows, save it with Unix line ends", err)
		}
		return nil, err
	}
	p.command = cmd.Process
	p.pid = cmd.Process.Pid
	p.leader = cmp.Or(p.leader, p.pid)
	p.groupWatchdog.commandStarted(p.pid)
	if commandLeads { // its group exists only now, so the witness misses a signal sent right after the start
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
		status := cmd.ProcessState.Sys().(syscall.WaitStatus)
		p.signalled = status.Signaled()
		ended <- exitStatus(status)
	}()
	return p, nil
}

func hasTerminal() bool {
	tty, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	_ = tty.Close()
	return true
}

// leadsGroup reports whether we lead our process group, as the leader of a session does too.
func leadsGroup() bool { return syscall.Getpgrp() == os.Getpid() }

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

// signal passes a signal on to the group, and TERM to the strays too. It leaves out those that have
// got the signal from its sender. settled is called once the sender has had time to signal the others.
func (p *process) signal(a arrival, settled func()) {
	sig := a.signal.(syscall.Signal)
	switch {
	case sig == syscall.SIGWINCH && p.shared: // from the terminal
	case sig == syscall.SIGCONT && p.suspension != nil:
	case (sig == syscall.SIGWINCH || sig == syscall.SIGCONT) && p.single:
		_ = p.command.Signal(sig) // it may have ended
	case sig == syscall.SIGCONT: // no witness sees CONT or WINCH
		m := p.members()
		m.wake(m.group)
	case sig == syscall.SIGWINCH:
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
		if slices.Contains(m.strays, p.pid) && inOurSession(p.pid) && !allGotIt() { // the command has created a group of its own, as timeout does
			send([]int{-p.pid}, sig)
			told = append(told, -p.pid)
		}
	}
	switch sig {
	case syscall.SIGTERM:
		p.termed = true
		p.groupTermed = p.groupTermed || !p.single || groupGotIt
		p.straysTermed = p.straysTermed || !p.single || allGotIt()
	case syscall.SIGINT:
		p.groupInterrupted = !p.single || groupGotIt
	}
	if asksToEnd(sig) || sig == syscall.SIGHUP {
		p.asked = true
		if p.suspension == nil {
			m.wake(told)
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

// cutShort reports whether a signal has ended the command, or has told it to end. A program may take INT
// or HUP for something else, and succeed later. A script reports the signal that has ended its last step.
// If that is KILL, as for a lack of memory, nobody has asked the rest of the job to end.
func (p *process) cutShort(code int) bool {
	reported := syscall.Signal(code - 128)
	return p.signalled || p.termed || (p.asked && code != 0) || reported == syscall.SIGTERM || reported == syscall.SIGINT
}

func (p *process) terminateAll() {
	m := p.members()
	p.termed = true
	p.groupTermed = true
	p.straysTermed = true
	m.terminate(slices.Concat(m.group, m.strays))
}

func (p *process) terminateCommand() {
	p.termed = true
	_ = p.command.Signal(syscall.SIGTERM) // it may have ended
	_ = p.command.Signal(syscall.SIGCONT)
}

// terminateRest gives TERM to the processes that have not had it, and reports whether there were any. It
// spares those that are acting on a Ctrl-C, since many programs abort at a second signal.
func (p *process) terminateRest() bool {
	m := p.members()
	if !m.alive {
		return false
	}
	now := time.Now() // our own copy of the signal may be yet to come
	var rest []int
	switch {
	case p.groupTermed || p.inside.saw(syscall.SIGTERM, now):
	case p.groupInterrupted || p.inside.saw(syscall.SIGINT, now):
		rest = m.ignoringInterrupt
	default:
		rest = m.group
	}
	if len(m.strays) > 0 && !p.straysTermed && !p.outside.saw(syscall.SIGTERM, now) {
		rest = append(rest, m.strays...)
	}
	m.terminate(rest)
	return len(rest) > 0
}

// maxRounds limits how often a signal is repeated for new processes. One that is not signalled with
// its group can start another one meanwhile.
const maxRounds = 10

func (p *process) kill() {
	for range maxRounds {
		m := p.members()
		if p.suspension != nil {
			send(m.childrenFirst(), syscall.SIGKILL)
		} else {
			send(m.all(), syscall.SIGKILL)
		}
		if !m.alive {
			return
		}
	}
}

func send(targets []int, sig syscall.Signal) {
	for _, pid := range targets {
		_ = syscall.Kill(pid, sig)
	}
}

// left checks the processes that the command has left.
func (p *process) left() remains {
	p.groupWatchdog.forgetEmptyGroup()
	m := p.members()
	if m.unlisted { // our helpers would count as processes of the job
		p.inside.close()
		p.groupWatchdog.close()
		alive := p.members().alive
		return remains{alive: alive, attached: alive}
	}
	if r := p.remainsOf(m); r.attached {
		return r
	}
	return p.remainsOf(p.members()) // one list misses a process whose parent starts it and ends while the list is made
}

func (p *process) remainsOf(m members) remains {
	r := remains{alive: m.alive}
	for _, pid := range m.each {
		switch {
		case !p.isAttached(pid, m):
		case isSleep(pid):
			r.sleeps = append(r.sleeps, pid)
		default:
			return remains{alive: true, attached: true}
		}
	}
	return r
}

// sleepPrograms implement sleep. The empty name is that of a program which we may not see.
var sleepPrograms = []string{"sleep", "gnusleep", "coreutils", "busybox", "toybox", ""}

// isSleep reports whether a process is sleep(1). A script or a title can have that name too.
func isSleep(pid int) bool {
	_, program := filepath.Split(programOf(pid))
	return nameOf(pid) == "sleep" && slices.Contains(sleepPrograms, program)
}

// isAttached reports whether a member is not a daemon, which detaches itself by leaving the command's session.
func (p *process) isAttached(pid int, m members) bool {
	session, err := unix.Getsid(pid)
	switch {
	case err != nil: // it has ended
		return false
	case session == p.pid || inOurSession(pid) || p.forksAway:
		return true
	}
	// su -c creates a session for a whole script, whose background processes outlive the session's leader. So does
	// a daemon that forks twice, but that closes the output that it has inherited.
	return !slices.Contains(m.each, session) && sharesOutput(pid)
}

// sharesOutput reports whether a process still has our standard output or error. Only Linux can tell.
func sharesOutput(pid int) bool {
	null, _ := os.Stat(os.DevNull) // nil is the same as no file
	for fd, file := range map[int]*os.File{1: os.Stdout, 2: os.Stderr} {
		ours, _ := file.Stat()
		its, _ := os.Stat(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
		if os.SameFile(ours, its) && !os.SameFile(ours, null) {
			return true
		}
	}
	return false
}

func (p *process) close() {
	if p.suspension != nil { // its processes have ended
		p.suspension.watchdog.dismiss()
	}
	p.inside.close()
	p.outside.close()
	p.groupWatchdog.close()
}
