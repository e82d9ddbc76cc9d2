package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"gopkg.in/ini.v1"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// serveJSON is what serve prints when it is ready, and when it ends.
type serveJSON struct {
	Op string `json:"op"` // serve
	failure
	Endpoint string       `json:"endpoint,omitempty"`
	Scope    string       `json:"scope,omitempty"`
	Token    int64        `json:"token,omitempty"`
	Guarded  *guardedJSON `json:"guarded,omitempty"`
}

type serveFlags struct {
	listen, cert, key      string
	credentials, sequences string
	lease                  bool
	ttl, wait, grace       time.Duration
	also                   []string
	gatewayFlags
}

func (a *app) serveCommand() *cobra.Command {
	var f serveFlags
	c := &cobra.Command{
		Use:   "serve --scope S s3://BUCKET[/PREFIX]...",
		Short: "Serve an S3 endpoint on this machine that guards what programs write",
		Long: `Serve is an S3 endpoint on this machine that guards every write to the URLs given.
Programs in any language write through it under a fencing token: serve takes a fresh one
of --scope and claims the scope, so that older owners are refused. Everything else in the
buckets is read-only.

Programs need the endpoint in AWS_ENDPOINT_URL_S3 or in a setting of their own. They sign
with the same credentials as serve, or with those in --credentials-file, which programs
find through AWS_SHARED_CREDENTIALS_FILE. Serve creates the file if it doesn't exist, and
only its owner can read it.

With --lease, serve takes the lease of the scope and renews it, as run does. If the lease
is lost, serve aborts writes in progress, refuses later ones and exits with 17. With
--token, --sequence-file keeps the sequence, so that a restarted serve continues it.

/-/healthy answers 200 while serve runs, and /-/ready while it accepts writes, which ends
when a newer owner claims the scope and serve notices it at a write. /-/metrics
has metrics for Prometheus. After TERM, requests in progress have --grace to finish.`,
		Example: `  # 1. a sidecar, for the programs of one pod
  s3fence serve --scope nightly/report --lease --credentials-file shared/credentials s3://bucket

  # 2. two scopes in one bucket
  s3fence serve --scope nightly/report --credentials-file shared/credentials --also nightly/totals=s3://bucket/totals/ s3://bucket/report/

  # 3. needs no server and no account
  s3fence serve --local ./demo --scope nightly --credentials-file ./demo-credentials s3://demo`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usagef("which bucket? s3fence serve --scope SCOPE s3://BUCKET/PREFIX")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error { return a.serve(c.Context(), args, f) },
	}
	fs := c.Flags()
	fs.StringVar(&f.listen, "listen", "127.0.0.1:9443", "`HOST:PORT` on loopback, or unix:PATH; other interfaces require TLS")
	fs.StringVar(&f.cert, "tls-cert", "", "certificate `FILE`, for TLS")
	fs.StringVar(&f.key, "tls-key", "", "key `FILE` of the certificate")
	fs.StringVar(&f.credentials, "credentials-file", "", "`FILE` with the credentials that programs sign with, in the format of ~/.aws/credentials; created if it does not exist")
	fs.StringVar(&f.sequences, "sequence-file", "", "`FILE` that keeps the sequence of --token")
	fs.BoolVar(&f.lease, "lease", false, "take the lease of --scope, and renew it")
	fs.DurationVar(&f.ttl, "ttl", issuer.DefaultLeaseTTL, "with --lease: how long the lease outlives its last heartbeat")
	fs.DurationVar(&f.wait, "wait", 0, "with --lease: how long to wait for a lease that another owner holds")
	fs.DurationVar(&f.grace, "grace", 30*time.Second, "time for requests in progress to finish after TERM")
	fs.StringArrayVar(&f.also, "also", nil, "`SCOPE=URL`: write keys under URL with a token of another scope; may be repeated")
	f.add(fs)
	return c
}

func (a *app) serve(ctx context.Context, urls []string, f serveFlags) (err error) {
	if (f.cert == "") != (f.key == "") {
		return usagef("--tls-cert and --tls-key must be used together")
	}
	e := &endpoint{}
	metrics := newMetrics()
	log := a.accessLog()
	ready := new(readiness)
	o := f.options(log, func(ev gateway.Event) {
		e.counts.observe(ev)
		metrics.observe(ev)
		if ev.Superseded && ready.superseded.CompareAndSwap(false, true) {
			a.log.Warn("a newer owner has claimed the scope, and every write is refused from now on; restart serve to take over again", "key", "s3://"+ev.Bucket+"/"+ev.Key)
		}
	})
	if host, _, err := net.SplitHostPort(f.listen); err == nil && host != "" {
		o.Hosts = []string{host}
	}
	var first *ownership
	var leases []*issuer.Lease
	defer func() {
		rctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		for _, l := range leases {
			if rerr := l.Release(rctx); rerr != nil {
				a.log.WarnContext(ctx, "the lease was not released; it will expire", "error", rerr)
			}
		}
	}()
	add := func(own *ownership, url string) error {
		bucket, prefix, err := parseURL(url)
		if err != nil {
			return err
		}
		b, ok := o.Buckets[bucket]
		if !ok {
			if b, err = a.gatewayBucket(ctx, bucket); err != nil {
				return err
			}
			o.Buckets[bucket] = b
		}
		if err := own.claim(ctx, b.Guard, bucket); err != nil {
			return err
		}
		s, err := b.Guard.ResumeSession(ctx, own.tok, &guard.SessionOptions{NoClaim: true, Next: own.next})
		if err != nil {
			return err
		}
		o.Scopes = append(o.Scopes, gateway.Scope{Bucket: bucket, Prefix: prefix, Session: s})
		return nil
	}
	if o.Keys, err = a.serveKeys(ctx, f); err != nil {
		return err
	}
	also, err := parseAlso(f.also)
	if err != nil {
		return err
	}
	for _, url := range urls {
		if _, _, err := parseURL(url); err != nil {
			return err
		}
	}
	var l net.Listener
	if !f.lease { // with --lease, listen only after acquiring the lease
		if l, e.url, err = f.open(ctx); err != nil {
			return err
		}
		defer l.Close()
	}
	// From here on, the previous owner is refused.
	if first, err = a.own(ctx, urls[0], f); err != nil {
		return err
	}
	if first.lease != nil {
		leases = append(leases, first.lease)
	}
	for _, url := range urls {
		if err := add(first, url); err != nil {
			return err
		}
	}
	for _, s := range also {
		own, err := a.ownScope(ctx, s.scope, s.url)
		if err == nil {
			err = add(own, s.url)
		}
		if err != nil {
			return err
		}
	}
	if e.gateway, err = gateway.New(o); err != nil {
		return usageError{err}
	}
	if l == nil {
		if l, e.url, err = f.open(ctx); err != nil {
			return err
		}
	}
	e.start(l, withAdmin(e.gateway, ready, metrics))
	j := serveJSON{Op: "serve", Endpoint: e.url, Scope: first.tok.Scope(), Token: first.tok.Number()}
	j.Outcome = "ready"
	if err := a.say(j, fmt.Sprintf("serving %s with token %d (scope %s)", e.url, j.Token, j.Scope)); err != nil {
		return errors.Join(err, e.close(ctx))
	}
	ready.set(true)
	err = a.serving(ctx, e, first, ready, f)
	j.Guarded = e.counts.json()
	j.failure = failure{Outcome: "done"}
	if err != nil {
		j.failure = newFailure(err)
	}
	return a.sayEnd(j, "served "+j.Guarded.String(), err)
}

// open listens, with TLS if there is a certificate.
func (f serveFlags) open(ctx context.Context) (net.Listener, string, error) {
	if f.cert == "" {
		return listen(ctx, f.listen, false)
	}
	pair, err := tls.LoadX509KeyPair(f.cert, f.key)
	if err != nil {
		return nil, "", fmt.Errorf("read --tls-cert: %w", err)
	}
	l, url, err := listen(ctx, f.listen, true)
	if err != nil {
		return nil, "", err
	}
	return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}), url, nil
}

// A scopeURL is one --also value.
type scopeURL struct{ scope, url string }

func parseAlso(texts []string) ([]scopeURL, error) {
	var all []scopeURL
	for _, text := range texts {
		scope, url, ok := strings.Cut(text, "=")
		if !ok {
			return nil, usagef("--also %q is not SCOPE=s3://BUCKET/PREFIX", text)
		}
		if _, _, err := parseURL(url); err != nil {
			return nil, fmt.Errorf("--also: %w", err)
		}
		if err := guard.CheckScope(scope); err != nil {
			return nil, fmt.Errorf("--also: %w", err)
		}
		all = append(all, scopeURL{scope, url})
	}
	return all, nil
}

// serving blocks until serve must stop, and then shuts it down.
func (a *app) serving(ctx context.Context, e *endpoint, own *ownership, ready *readiness, f serveFlags) (err error) {
	var lost <-chan struct{}
	if own.lease != nil {
		lost = own.lease.Context().Done()
	}
	select {
	case <-ctx.Done(): // TERM, INT: graceful shutdown
	case <-lost:
		err = context.Cause(own.lease.Context())
		sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
		defer cancel()
		ready.set(false)
		if serr := e.gateway.Stop(sctx, err); serr != nil {
			a.log.WarnContext(ctx, "writes in progress did not finish in time", "error", serr)
		}
		f.grace = min(f.grace, stopTimeout)
	case serr := <-e.served:
		e.served <- nil
		err = fmt.Errorf("serve: %w", serr)
	}
	ready.set(false)
	gctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), f.grace)
	defer cancel()
	if cerr := e.close(gctx); cerr != nil && err == nil && !errors.Is(cerr, context.DeadlineExceeded) {
		err = cerr
	}
	sctx, stop := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer stop()
	return errors.Join(err, e.gateway.Stop(sctx, errors.New("s3fence serve has ended")))
}

// serveKeys returns the keys that programs sign with.
func (a *app) serveKeys(ctx context.Context, f serveFlags) ([]gateway.Key, error) {
	keys, err := a.ownKeys(ctx)
	if err != nil && f.credentials == "" {
		return nil, err
	}
	if f.credentials != "" {
		k, err := credentialsFile(f.credentials)
		if err != nil {
			return nil, err
		}
		return append([]gateway.Key{k}, keys...), nil
	}
	if len(keys) == 0 {
		return nil, usagef("serve has no credentials that programs could sign with: give --credentials-file")
	}
	return keys, nil
}

// credentialsFile reads the programs' credentials, and generates them if the file does not
// exist.
func credentialsFile(name string) (gateway.Key, error) {
	const fail = "--credentials-file: %w"
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		k := gateway.NewKey()
		_, err = fmt.Fprintf(f, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", k.Access, k.Secret)
		if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
			return k, fmt.Errorf(fail, err)
		}
		return k, nil
	}
	if !errors.Is(err, fs.ErrExist) {
		return gateway.Key{}, fmt.Errorf(fail, err)
	}
	r, err := os.Open(name)
	if err != nil {
		return gateway.Key{}, fmt.Errorf(fail, err)
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, 64<<10))
	if err != nil {
		return gateway.Key{}, fmt.Errorf(fail, err)
	}
	file, err := ini.Load(b)
	if err != nil {
		return gateway.Key{}, fmt.Errorf("--credentials-file: %s is not in the format of ~/.aws/credentials", name)
	}
	s := file.Section("default")
	k := gateway.Key{
		Access: s.Key("aws_access_key_id").String(), Secret: s.Key("aws_secret_access_key").String(), Session: s.Key("aws_session_token").String(),
	}
	if k.Access == "" || k.Secret == "" {
		return k, fmt.Errorf("--credentials-file: %s has no aws_access_key_id or no aws_secret_access_key in its section [default]", name)
	}
	return k, nil
}

// accessLog logs each request as JSON or text, unless -q is given.
func (a *app) accessLog() *slog.Logger {
	if a.quiet {
		return slog.New(slog.DiscardHandler)
	}
	opts := &slog.HandlerOptions{Level: slog.LevelInfo}
	if a.logFmt == "json" {
		return slog.New(slog.NewJSONHandler(a.stderr, opts))
	}
	return slog.New(slog.NewTextHandler(a.stderr, opts))
}

// withAdmin adds the health, readiness and metrics routes. No bucket can have the name "-".
func withAdmin(s3 *gateway.Gateway, ready *readiness, m *metrics) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /-/healthy", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "healthy\n") })
	mux.HandleFunc("GET /-/ready", func(w http.ResponseWriter, _ *http.Request) {
		if !ready.get() {
			http.Error(w, "not ready: writes are refused", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ready\n")
	})
	mux.Handle("GET /-/metrics", m.handler())
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/-/") && s3.CheckOrigin(r) == nil {
			mux.ServeHTTP(w, r)
			return
		}
		s3.ServeHTTP(w, r)
	})
}
