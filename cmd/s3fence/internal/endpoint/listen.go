package endpoint

import (
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/trickle"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// An Address says where an endpoint listens.
type Address struct {
	// At is HOST:PORT, or unix:PATH.
	At                string
	CertFile, KeyFile string

	tls *tls.Config
}

// Load reads the certificate, if there is one. Without one it refuses a host other than loopback.
func (a *Address) Load() (err error) {
	host, port, err := net.SplitHostPort(a.At)
	_, badPort := net.LookupPort("tcp", port)
	switch unix := strings.HasPrefix(a.At, "unix:"); {
	case (a.CertFile == "") != (a.KeyFile == ""):
		return usage.Errorf("--tls-cert and --tls-key must be used together")
	case !unix && err != nil:
		return usage.Errorf("--listen %q is neither HOST:PORT nor unix:PATH", a.At)
	case !unix && badPort != nil:
		return fmt.Errorf("--listen %s: %w: give a port from 0 to 65535", a.At, badPort)
	case a.CertFile != "":
		a.tls, err = readTLS(a.CertFile, a.KeyFile)
		return err
	case !unix && host != "localhost" && !net.ParseIP(host).IsLoopback():
		return usage.Errorf("--listen %s is not a loopback address: other machines could read the traffic; "+
			"pass --tls-cert and --tls-key, or listen on 127.0.0.1", a.At)
	}
	return nil
}

// FixedPort reports whether the address has a port other than 0, for which the system chooses a free one.
func (a Address) FixedPort() bool {
	_, name, _ := net.SplitHostPort(a.At) // Load has checked it
	port, _ := net.LookupPort("tcp", name)
	return port != 0
}

// Hosts is gateway.Options.Hosts.
func (a Address) Hosts() []string {
	if host, _, _ := net.SplitHostPort(a.At); host != "" {
		return []string{host}
	}
	return nil
}

// listen returns a listener and its URL.
func listen(ctx context.Context, at string, withTLS bool) (net.Listener, string, error) {
	var lc net.ListenConfig
	if path, ok := strings.CutPrefix(at, "unix:"); ok {
		if fi, err := os.Lstat(path); err == nil && fi.Mode().Type() == fs.ModeSocket {
			if c, err := net.DialTimeout("unix", path, time.Second); err == nil {
				_ = c.Close()
				return nil, "", fmt.Errorf("listen on %s: another process is listening there", at)
			}
			_ = os.Remove(path) // left by a dead process
		}
		l, err := lc.Listen(ctx, "unix", path)
		if err != nil {
			return nil, "", err
		}
		return l, at, os.Chmod(path, 0o600)
	}
	l, err := lc.Listen(ctx, "tcp", at)
	if err != nil {
		return nil, "", err
	}
	scheme := "http://"
	if withTLS {
		scheme = "https://"
	}
	return l, scheme + l.Addr().String(), nil
}

// LocalURL returns the URL at which a program on this machine reaches a listener. It has an IP
// address, since the SDKs put the bucket before a host's name, unless the certificate is only for
// the host that was asked for, or for localhost.
func (a Address) LocalURL(listening string) string {
	scheme, address, _ := strings.Cut(listening, "://")
	ip, port, _ := net.SplitHostPort(address)
	if net.ParseIP(ip).IsUnspecified() {
		ip = "127.0.0.1"
	}
	hosts := append([]string{ip}, a.Hosts()...)
	if net.ParseIP(ip).IsLoopback() {
		hosts = append(hosts, "localhost")
	}
	i := slices.IndexFunc(hosts, func(host string) bool {
		return a.tls == nil || (a.tls.Certificates[0].Leaf != nil && a.tls.Certificates[0].Leaf.VerifyHostname(host) == nil)
	})
	return scheme + "://" + net.JoinHostPort(hosts[max(i, 0)], port)
}

// headerTimeout and idleTimeout bound how long a connection may stay silent.
const (
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	maxHeader     = 64 << 10
)

// newServer returns the server of an endpoint.
func newServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ConnContext: trickle.ConnContext,
	}
}

// memoryLimit is the garbage collector's limit unless the user sets GOMEMLIMIT. Bodies use
// 64 MiB of it, and the code needs about 22 MiB on top.
const memoryLimit = 112 << 20

func limitMemory() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetMemoryLimit(memoryLimit)
	// The limit bounds the heap, so a small one need not be collected every few requests.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
