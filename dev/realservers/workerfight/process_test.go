//go:build unix

package workerfight

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"github.com/s3fence/s3fence/worker"
)

// A process is a running worker, with any children that it has.
type process struct {
	cmd    *exec.Cmd
	events io.Writer
	// ends has the last report of each event. It is closed when the process has exited.
	ends   chan report
	stderr bytes.Buffer
}

// start starts a worker, and records its writes.
func (f *fight) start(name string, of program, env []string) (*process, error) {
	p := &process{cmd: exec.Command(of.argv[0], of.argv[1:]...), ends: make(chan report, 1)}
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AWS_") })
	p.cmd.Env = slices.Concat(inherited, env, of.env, []string{"AWS_ACCESS_KEY_ID=" + name})
	p.cmd.Stderr = &p.stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var err error
	if p.events, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(p.ends)
		for reports := json.NewDecoder(out); ; {
			var r report
			if reports.Decode(&r) != nil {
				return
			}
			switch r.What {
			case ended:
				p.ends <- r
			case written:
				f.tally.add("write " + r.Outcome)
				if r.Way != "" && r.Outcome != string(worker.Superseded) {
					f.tally.add("written " + r.Way)
				}
				f.journal.add(name, r)
			default:
				f.journal.add(name, r)
			}
		}
	}()
	return p, nil
}

// signal ignores a process that has exited, since its reports show that.
func (p *process) signal(s syscall.Signal) { _ = syscall.Kill(-p.cmd.Process.Pid, s) }

// kill returns when all reports are recorded.
func (p *process) kill() {
	p.signal(syscall.SIGKILL)
	for range p.ends {
	}
	_ = p.cmd.Wait() // it reports the kill
}
