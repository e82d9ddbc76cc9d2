//go:build unix

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// forwarded are the signals that we pass on to the command.
var forwarded = []os.Signal{
	syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGCONT,
}

// A process is a command that leads a process group of its own.
type process struct {
	pid      int
	ended    <-chan int  // its exit code, once
	terminal atomic.Bool // the group is in the foreground of our terminal
}

// start starts the command. If standard input is our terminal, the command's group
// becomes its foreground group, so that Ctrl-C reaches the command directly and only
// once.
func start(cmd *exec.Cmd) (*process, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	ours := hasTerminal(syscall.Getpgrp())
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{pid: cmd.Process.Pid}
	if ours {
		p.giveTerminal() // if the command has already stopped on a read, wait resumes it
	}
	ended := make(chan int, 1)
	p.ended = ended
	go func() { ended <- p.wait() }()
	return p, nil
}

// wait returns the command's exit code.
func (p *process) wait() int {
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(p.pid, &status, syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return 1
		case !status.Stopped():
			return exitStatus(status)
		default:
			p.stopped(status.StopSignal())
		}
	}
}

// stopped stops our group too when the command's group stopped because of the terminal:
// by Ctrl-Z, or in the background, where it can't use the terminal. Then the shell
// notices. Without a shell that could continue us, the system does not stop us.
func (p *process) stopped(by syscall.Signal) {
	switch {
	case by == syscall.SIGTSTP && p.terminal.Load():
		p.takeTerminal()
	case by != syscall.SIGTTIN && by != syscall.SIGTTOU:
		return
	case hasTerminal(p.pid), hasTerminal(syscall.Getpgrp()):
		p.resume() // it came to the foreground meanwhile
		return
	}
	_ = syscall.Kill(0, syscall.SIGTSTP) // returns after SIGCONT
}

func exitStatus(s syscall.WaitStatus) int {
	if s.Signaled() {
		return 128 + int(s.Signal())
	}
	return s.ExitStatus()
}

// signal passes a signal on to the group.
func (p *process) signal(s os.Signal) {
	switch s {
	case syscall.SIGCONT:
		if hasTerminal(syscall.Getpgrp()) {
			p.resume() // the shell put us into the foreground
			return
		}
		p.terminal.Store(hasTerminal(p.pid))
	case syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT:
		p.end(s.(syscall.Signal))
		return
	}
	_ = syscall.Kill(-p.pid, s.(syscall.Signal))
}

func (p *process) terminate() { p.end(syscall.SIGTERM) }

// end signals all processes of the group, including stopped ones.
func (p *process) end(s syscall.Signal) {
	_ = syscall.Kill(-p.pid, s)
	_ = syscall.Kill(-p.pid, syscall.SIGCONT)
}

func (p *process) kill() { _ = syscall.Kill(-p.pid, syscall.SIGKILL) }

// alive reports whether the group has any process left.
func (p *process) alive() bool { return !errors.Is(syscall.Kill(-p.pid, 0), syscall.ESRCH) }

func (p *process) close() {
	if p.terminal.Load() {
		p.takeTerminal()
	}
	signal.Reset(syscall.SIGTTOU)
}

// hasTerminal reports whether standard input is a terminal with this foreground
// group.
func hasTerminal(group int) bool {
	g, err := unix.IoctlGetInt(unix.Stdin, unix.TIOCGPGRP)
	return err == nil && g == group
}

func (p *process) giveTerminal() {
	signal.Ignore(syscall.SIGTTOU) // otherwise taking the terminal back would stop us
	p.terminal.Store(true)
	_ = unix.IoctlSetPointerInt(unix.Stdin, unix.TIOCSPGRP, p.pid)
}

// resume gives the terminal to the stopped group and continues it.
func (p *process) resume() {
	p.giveTerminal()
	_ = syscall.Kill(-p.pid, syscall.SIGCONT)
}

func (p *process) takeTerminal() {
	p.terminal.Store(false)
	_ = unix.IoctlSetPointerInt(unix.Stdin, unix.TIOCSPGRP, syscall.Getpgrp())
}

// reap is what run does as a container's first process: it starts itself again with the
// same arguments, forwards signals, and reaps orphaned processes. This takes a second
// process, since waiting for any child would also reap children that the AWS SDK waits
// for, such as a credential_process.
func reap(args []string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, append(forwarded, syscall.SIGCHLD)...)
	defer signal.Stop(signals)
	cmd := exec.Command(exe, args...)
	cmd.Args[0] = os.Args[0]
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	for s := range signals {
		if s != syscall.SIGCHLD {
			_ = cmd.Process.Signal(s)
			continue
		}
		for {
			var status syscall.WaitStatus
			pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
			if errors.Is(err, syscall.EINTR) {
				continue
			}
			if err != nil || pid <= 0 {
				break
			}
			if pid == cmd.Process.Pid {
				code := exitStatus(status)
				if code == 0 {
					return nil
				}
				return reportedError{&exitError{fmt.Errorf("exit code %d", code), code}}
			}
		}
	}
	return nil
}
