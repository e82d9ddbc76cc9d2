// Prometheus shows the metrics of s3fence as Prometheus scrapes them. It runs on the
// embedded store and issuer, with no AWS account and no server:
//
//	go run -C examples/prometheus . -once
//
// A job takes the lease of its scope and writes an object. A second job takes over, and the first job's
// stale write is refused. Without -once the metrics are served until Ctrl-C, at the printed address;
// -listen 127.0.0.1:9464 sets the address.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	exporter "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/sdk/metric"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/otels3fence"
)

func main() {
	listen := flag.String("listen", "127.0.0.1:0", "where to serve /metrics")
	once := flag.Bool("once", false, "print the metrics and exit")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout, *listen, *once)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, listen string, once bool) (err error) {
	registry := prometheus.NewRegistry()
	reader, err := exporter.New(exporter.WithRegisterer(registry), exporter.WithoutScopeInfo())
	if err != nil {
		return err
	}
	meters := metric.NewMeterProvider(metric.WithReader(reader))
	defer func() { err = errors.Join(err, meters.Shutdown(context.WithoutCancel(ctx))) }()
	observer, err := otels3fence.New(&otels3fence.Options{MeterProvider: meters, ScopeInMetrics: true})
	if err != nil {
		return err
	}
	if err := work(ctx, out, observer); err != nil {
		return err
	}
	metrics := promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
	if once {
		answer := httptest.NewRecorder()
		metrics.ServeHTTP(answer, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
		_, err := io.Copy(out, answer.Body)
		return err
	}
	return serve(ctx, out, listen, metrics)
}

// work runs two jobs in one scope. The first writes again after the second has taken over.
func work(ctx context.Context, out io.Writer, observer guard.Observer) (err error) {
	dir, err := os.MkdirTemp("", "s3fence-prometheus-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	local, err := localstack.Open(dir, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, local.Close()) }()

	// Use the same observer for the Guard and for leases.
	g := guard.New(local.Store("reports"), &guard.Options{Observer: observer})
	const scope, key = "nightly/report", "today.csv"
	if _, err := issuer.InitExclusive(ctx, guard.New(local.Store("reports"), nil), local, scope, issuer.ExclusiveOptions{Owns: []string{"s3://reports/"}}); err != nil {
		return err
	}
	job := func(owner string) (*guard.Session, error) {
		lease, err := issuer.Acquire(ctx, local, scope, issuer.LeaseOptions{Owner: owner, Observer: observer})
		if err != nil {
			return nil, err
		}
		s, err := g.ResumeSession(lease.Context(), lease.Token(), nil)
		if err == nil {
			_, err = s.Put(lease.Context(), key, guard.Bytes([]byte("by the "+owner+" job\n")), nil)
		}
		return s, errors.Join(err, g.Release(ctx), lease.Release(ctx))
	}
	first, err := job("first")
	if err != nil {
		return err
	}
	if _, err := job("second"); err != nil {
		return err
	}
	if _, err = first.Put(ctx, key, guard.Bytes([]byte("late\n")), nil); !errors.Is(err, guard.ErrStale) {
		return fmt.Errorf("the stale write was not refused: %w", err)
	}
	_, err = fmt.Fprintf(out, "# %v\n", err)
	return err
}

func serve(ctx context.Context, out io.Writer, listen string, metrics http.Handler) error {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", listen)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	stop := context.AfterFunc(ctx, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = server.Shutdown(ctx)
	})
	defer stop()
	if _, err := fmt.Fprintf(out, "http://%s/metrics\n", l.Addr()); err != nil {
		return err
	}
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
