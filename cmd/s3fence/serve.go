package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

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

A credentials file belongs to one token, which is kept in the folder FILE.tokens. A
restarted serve resumes that token. If a newer owner has claimed the scope since, it refuses
every write. To start anew, stop the programs and remove that folder.

With --lease, serve takes the lease of the scope and renews it, as run does. If the lease
is lost, serve aborts writes in progress, refuses later ones and exits with 17. With
--token, serve joins the owner of that token, as the gateways of a cluster do.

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
	fs.StringVar(&f.sequences, "sequence-file", "", "`FILE` that keeps the sequence of --token, so that it rises across restarts")
	fs.BoolVar(&f.lease, "lease", false, "take the lease of --scope, and renew it")
	fs.DurationVar(&f.ttl, "ttl", issuer.DefaultLeaseTTL, "with --lease: how long the lease outlives its last heartbeat")
	fs.DurationVar(&f.wait, "wait", 0, "with --lease: how long to wait for a lease that another owner holds")
	fs.DurationVar(&f.grace, "grace", 30*time.Second, "time for requests in progress to finish after TERM")
	fs.StringArrayVar(&f.also, "also", nil, "`SCOPE=URL`: write keys under URL with a token of another scope; may be repeated")
	f.add(fs)
	return c
}

func (a *app) serve(ctx context.Context, urls []string, f serveFlags) error {
	owns, err := a.ownerships(urls, f)
	if err != nil {
		return err
	}
	defer func() {
		for _, own := range owns {
			a.disown(ctx, own)
		}
	}()
	config, err := f.tlsConfig()
	if err != nil {
		return err
	}
	e, metrics, ready := &endpoint{}, newMetrics(), new(readiness)
	o := f.options(a.accessLog(), func(ev gateway.Event) {
		e.counts.observe(ev)
		metrics.observe(ev)
		if ev.Superseded && ready.superseded.CompareAndSwap(false, true) {
			a.log.Warn("a newer owner has claimed the scope, and every write is refused from now on: stop the programs that write here", "key", "s3://"+ev.Bucket+"/"+ev.Key)
		}
	})
	if host, _, err := net.SplitHostPort(f.listen); err == nil && host != "" {
		o.Hosts = []string{host}
	}
	if o.Keys, err = a.serveKeys(ctx, f); err != nil {
		return err
	}
	for _, own := range owns {
		for _, p := range own.places {
			if err := a.addBucket(ctx, &o, p.bucket); err != nil {
				return err
			}
		}
	}
	if err := a.openReads(ctx, f.gatewayFlags, &o); err != nil {
		return err
	}
	first := owns[0]
	var l net.Listener
	if !first.leased { // a standby may want the port of the owner that it waits for
		if l, e.url, err = f.open(ctx, config); err != nil {
			return err
		}
		defer l.Close()
	}
	if err := a.bind(ctx, owns, f.credentials, o.Keys[0]); err != nil {
		return err
	}
	var deposed error
	for _, own := range owns {
		if err := a.own(ctx, own, f, &o); err != nil {
			return err
		}
		deposed = cmp.Or(deposed, own.deposed)
	}
	if e.gateway, err = gateway.New(o); err != nil {
		return usageError{err}
	}
	j := serveJSON{Op: "serve", Scope: first.scope, Token: first.tok.Number(), failure: failure{Outcome: "ready"}}
	state := ""
	if deposed != nil {
		if err := e.gateway.Stop(ctx, deposed); err != nil {
			return err
		}
		a.report(deposed)
		deposed = reportedError{deposed}
		j.failure, state = newFailure(deposed), ", refusing every write"
	}
	if l == nil {
		if l, e.url, err = f.open(ctx, config); err != nil {
			return err
		}
	}
	ready.set(deposed == nil)
	e.start(l, withAdmin(e.gateway, ready, metrics))
	j.Endpoint = e.url
	if err := a.say(j, fmt.Sprintf("serving %s with token %d (scope %s)%s", e.url, j.Token, j.Scope, state)); err != nil {
		return errors.Join(err, e.close(ctx))
	}
	err = cmp.Or(a.serving(ctx, e, first, ready, f), deposed)
	j.Guarded = e.counts.json()
	j.failure = failure{Outcome: "done"}
	if err != nil {
		j.failure = newFailure(err)
	}
	return a.sayEnd(j, "served "+j.Guarded.String(), err)
}

// own takes the token of a scope, claims the scope in each of its buckets, and adds its places
// to the gateway's options. From here on, the previous owner is refused.
func (a *app) own(ctx context.Context, own *ownership, f serveFlags, o *gateway.Options) error {
	if err := a.take(ctx, own, o.Buckets[own.places[0].bucket].Guard, f); err != nil {
		return err
	}
	sessions := make(map[string]*guard.Session)
	for _, p := range own.places {
		if sessions[p.bucket] == nil {
			s, err := own.session(ctx, o.Buckets[p.bucket].Guard)
			if err != nil {
				return err
			}
			sessions[p.bucket] = s
		}
		o.Scopes = append(o.Scopes, gateway.Scope{Bucket: p.bucket, Prefix: p.prefix, Session: sessions[p.bucket]})
	}
	if own.binding == nil {
		return nil
	}
	return own.binding.write(own.tok)
}

// open listens, with TLS if config is not nil.
func (f serveFlags) open(ctx context.Context, config *tls.Config) (net.Listener, string, error) {
	l, url, err := listen(ctx, f.listen, config != nil)
	if err == nil && config != nil {
		l = tls.NewListener(l, config)
	}
	return l, url, err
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
		if ctx.Err() != nil { // the lease's context ends with ours; its heartbeats go on
			break
		}
		if err = context.Cause(own.lease.Context()); own.binding != nil {
			err = own.binding.startAnew(err)
		}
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
