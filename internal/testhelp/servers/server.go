package servers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
)

const (
	// startTimeout bounds a start when the context doesn't. A loaded machine
	// under the race detector needs far more than the usual second.
	startTimeout = 3 * time.Minute
	stopGrace    = 10 * time.Second
	pollEvery    = 20 * time.Millisecond
)

// A Server is a server process on 127.0.0.1 and what a client needs to use it. The fields never
// change, not even on [Server.Restart]. Its methods may be called from several goroutines.
type Server struct {
	URL                  string // http://127.0.0.1:PORT, or https
	AccessKey, SecretKey string
	Region               string
	// SessionToken is for temporary keys, which none of the servers here has.
	SessionToken string
	Roots        string // the certificate file for verifying https

	spec spec
	// probe is the client for readiness checks.
	probe  *http.Client
	scheme string
	dir    string // data lives below it
	temp   bool   // Stop removes dir
	ports  []daemon.Port
	out    *ring

	mu      sync.Mutex
	child   *daemon.Process // nil when it never started
	inUse   *flock.Flock    // held while the child lives
	stopped bool
}

// A spec says how one kind of server runs.
type spec struct {
	name  string
	ports int
	// slower is added to startTimeout.
	slower time.Duration
	// command returns the process to start. Its Env is added to the filtered environment.
	command func(s *Server) *exec.Cmd
	// ready returns nil once the process that s started responds, and an error until then.
	ready func(ctx context.Context, s *Server) error
}

// errPort means that a start failed because something else has the port.
var errPort = errors.New("port in use")

// newServer creates the data directory, or a temporary one if dir is "".
func newServer(sp spec, dir string) (*Server, error) {
	s := &Server{spec: sp, probe: probe, scheme: "http", dir: dir, out: &ring{}}
	var err error
	if dir == "" {
		s.temp = true
		s.dir, err = os.MkdirTemp("", "s3fence-"+sp.name+"-")
	} else if s.dir, err = filepath.Abs(dir); err == nil {
		err = os.MkdirAll(s.dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("servers: %s: %w", sp.name, err)
	}
	return s, nil
}

// start picks ports and starts the server for the first time. On failure it leaves nothing
// behind.
func (s *Server) start(ctx context.Context) (*Server, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout+s.spec.slower)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	for range 5 {
		if err = s.pickPorts(ctx); err != nil {
			break
		}
		s.URL = s.scheme + "://" + s.ports[0].Address()
		if err = s.launch(ctx); err == nil {
			return s, nil
		}
		s.releasePorts()
		if !errors.Is(err, errPort) {
			break
		}
	}
	_ = s.removeTemp()
	return nil, fmt.Errorf("servers: %s: %w", s.spec.name, err)
}

func (s *Server) pickPorts(ctx context.Context) error {
	for range s.spec.ports {
		p, err := daemon.FreePort(ctx)
		if err != nil {
			s.releasePorts()
			return err
		}
		s.ports = append(s.ports, p)
	}
	return nil
}

func (s *Server) releasePorts() {
	for _, p := range s.ports {
		p.Release()
	}
	s.ports = nil
}

// launch starts the process and waits until it is ready. When it fails, the
// process is gone. s.mu is held.
func (s *Server) launch(ctx context.Context) (err error) {
	// Not every server locks its own directory, and two MinIOs would corrupt a shared one.
	s.inUse = flock.New(filepath.Join(s.dir, ".lock"))
	if locked, err := s.inUse.TryLock(); err != nil {
		return err
	} else if !locked {
		return fmt.Errorf("another process serves %s", s.dir)
	}
	defer func() {
		if err != nil {
			s.inUse.Unlock()
		}
	}()
	s.out = &ring{secrets: s.out.secrets}
	cmd := s.spec.command(s)
	cmd.Dir = s.dir
	cmd.Env = append(environment(), cmd.Env...)
	c, err := daemon.Start(cmd, s.out)
	if err != nil {
		return err
	}
	s.child = c

	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		probe, cancel := context.WithTimeout(ctx, 5*time.Second)
		notReady := s.spec.ready(probe, s)
		cancel()
		if notReady == nil && c.Alive() {
			return nil
		}
		select {
		case <-c.Gone():
			return s.failed(fmt.Errorf("exited immediately (%v)", cmd.ProcessState))
		case <-ctx.Done():
			c.Kill()
			return s.failed(fmt.Errorf("not ready: %w (last: %w)", ctx.Err(), notReady))
		case <-tick.C:
		}
	}
}

// failed adds the server's output to err.
func (s *Server) failed(err error) error {
	out := strings.TrimSpace(s.out.String())
	if low := strings.ToLower(out); strings.Contains(low, "in use") || strings.Contains(low, "eaddrinuse") {
		err = fmt.Errorf("%w: %w", errPort, err)
	}
	if out == "" {
		return fmt.Errorf("%w; it printed nothing", err)
	}
	return fmt.Errorf("%w; it printed:\n%s", err, out)
}

// Stop asks the server to exit, kills it if it hasn't after ten seconds, and returns when the process
// is gone. It removes the data if no directory was given for it. Stopping a stopped server does
// nothing.
func (s *Server) Stop() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil
	}
	s.stopped = true
	s.child.Stop(stopGrace)
	s.inUse.Unlock()
	s.releasePorts()
	if err := s.removeTemp(); err != nil {
		return fmt.Errorf("servers: %s: %w", s.spec.name, err)
	}
	return nil
}

// removeTemp removes the data unless the caller named its directory.
func (s *Server) removeTemp() error {
	if !s.temp {
		return nil
	}
	return os.RemoveAll(s.dir)
}

// Kill kills the server without warning (SIGKILL), which looks like a crash to its clients, and
// returns when the process is gone. Its data and its port are kept for [Server.Restart]. The
// machine itself doesn't crash, so data that the server wrote and never synced is still there.
func (s *Server) Kill() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return nil
	}
	s.child.Kill()
	return s.inUse.Unlock()
}

// Restart starts the server again on the same data and port, with the same credentials. If the server
// is still running, Restart first shuts it down as Stop does. It returns when the server responds.
// Restart after Stop is an error. A failed Restart can be retried. ctx bounds the start only.
func (s *Server) Restart(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout+s.spec.slower)
	defer cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return fmt.Errorf("servers: %s: restart after Stop", s.spec.name)
	}
	s.child.Stop(stopGrace)
	s.inUse.Unlock()
	tick := time.NewTicker(10 * pollEvery)
	defer tick.Stop()
	for {
		err := s.launch(ctx)
		if err == nil {
			return nil
		}
		// A test's connection may happen to hold the port for a moment.
		if !errors.Is(err, errPort) || ctx.Err() != nil {
			return fmt.Errorf("servers: %s: %w", s.spec.name, err)
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// Output returns the end of what the server has printed since its last start,
// with its secrets blanked.
func (s *Server) Output() string {
	s.mu.Lock()
	out := s.out
	s.mu.Unlock()
	return out.String()
}

// Name is minio, dynalite, moto or localstack.
func (s *Server) Name() string { return s.spec.name }

// String names the server, without its secrets, however it is printed.
func (s *Server) String() string { return s.spec.name + " at " + s.URL }

// GoString is String.
func (s *Server) GoString() string { return s.String() }

// environment returns the caller's environment without variables that would change a server's
// behaviour or hand it credentials that aren't its own.
func environment() []string {
	var env []string
	for _, kv := range os.Environ() {
		if !hasAnyPrefix(kv, "AWS_", "MINIO_", "_MINIO_", "MOTO_", "NODE_OPTIONS=") {
			env = append(env, kv)
		}
	}
	return env
}

func hasAnyPrefix(s string, prefixes ...string) bool {
	for _, p := range prefixes {
		if strings.HasPrefix(s, p) {
			return true
		}
	}
	return false
}
