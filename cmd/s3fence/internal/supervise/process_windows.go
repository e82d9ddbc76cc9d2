package supervise

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"

	"github.com/s3fence/s3fence/internal/store/s3text"
)

// forwarded returns the signals that must not end us. The command is in our console and
// gets Ctrl-C directly.
func forwarded() []os.Signal { return []os.Signal{os.Interrupt} }

// A process is a command, and the job object that has the processes that it starts.
type process struct {
	cmd   *exec.Cmd
	job   windows.Handle // zero if the system gave none
	ended <-chan int     // its exit code, once
}

// newJob returns a job object with the process in it, or zero.
func newJob(pid int) windows.Handle {
	process, err := windows.OpenProcess(windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, false, uint32(pid))
	if err != nil {
		return 0
	}
	defer func() { _ = windows.CloseHandle(process) }()
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0
	}
	_ = windows.AssignProcessToJobObject(job, process) // if not, only the command is killed
	return job
}

func start(cmd *exec.Cmd, _ Options) (*process, error) {
	viaShell(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	job := newJob(cmd.Process.Pid)
	ended := make(chan int, 1)
	go func() {
		err := cmd.Wait()
		var exit *exec.ExitError
		switch {
		case errors.As(err, &exit):
			ended <- exit.ExitCode()
		case err != nil:
			ended <- 1
		default:
			ended <- 0
		}
	}()
	return &process{cmd, job, ended}, nil
}

func (p *process) signal(arrival, func()) {}

// terminateAll kills: Windows has no gentler way to end a program without a window.
func (p *process) terminateAll() { p.kill() }

func (p *process) terminateCommand() { p.kill() }

// CanSuspend reports whether this system can suspend a command.
const CanSuspend = false

func (p *process) suspend() {}

func (p *process) resume() {}

func (p *process) lostOutput() error { return nil }

func (p *process) wakeParents() {}

func (p *process) terminateRest() bool { return false }

func (p *process) kill() {
	_ = p.cmd.Process.Kill()
	if p.job != 0 {
		_ = windows.TerminateJobObject(p.job, 1)
	}
}

func (p *process) left() remains { return remains{} }

func (p *process) names() string { return "" }

func (p *process) denied() bool { return false }

// terminateTree fails, because Windows has no TERM.
func terminateTree(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

func (p *process) cutShort(int) bool { return false }

func (p *process) close() {
	if p.job != 0 {
		_ = windows.CloseHandle(p.job)
	}
}

// viaShell quotes the operators in a batch file's arguments, since Windows passes its command line to cmd.exe.
func viaShell(cmd *exec.Cmd) {
	if ext := strings.ToLower(filepath.Ext(cmd.Path)); ext != ".bat" && ext != ".cmd" {
		return
	}
	var words []string
	for _, arg := range append([]string{filepath.FromSlash(cmd.Path)}, cmd.Args[1:]...) {
		if strings.ContainsAny(arg, "&|<>^") {
			words = append(words, s3text.CmdWord(arg))
		} else {
			words = append(words, syscall.EscapeArg(arg))
		}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: strings.Join(words, " ")}
}

// DieInterrupted does nothing: no shell on Windows needs it.
func DieInterrupted() {}

// Reap is never needed on Windows.
func Reap([]string) (int, error) {
	return 0, errors.New("run: Windows containers have no first process")
}
