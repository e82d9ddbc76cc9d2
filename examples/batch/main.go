// Batch is a nightly job that must not run twice at once, and writes many objects. Here
// it runs on the embedded store and issuer, with no AWS account and no server:
//
//	go run ./examples/batch
//
// It runs on two nights. On the second night, the machine that builds the report is cut
// off from the issuer halfway, and another takes over. The first machine's context is
// canceled, and any write that it still attempts is refused. The story goes to standard
// output and the log to standard error. With -dir the store is kept, and the next run
// reuses it.
//
// The example shows the parts: a lease, a token and a session. Most jobs need only
// s3fence.Own, with their prefix's URL as the scope.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

const (
	scope   = "nightly/report"
	status  = "status.json"
	results = "results/"
	// ttl is short to keep the example quick. The default suits a job that runs for hours.
	ttl = 3 * time.Second
)

func main() {
	dir := flag.String("dir", "", "keep store and issuer in `DIR` (default: a temporary directory)")
	flag.Parse()
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *dir, log)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, dir string, log *slog.Logger) (err error) {
	if dir == "" {
		if dir, err = os.MkdirTemp("", "s3fence-batch-*"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	local, err := localstack.Open(dir, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, local.Close()) }()
	// On AWS these are s3store.New and issuer.OpenDynamoDB, and the store's method Guard takes
	// the place of guard.New: only the embedded store needs no store test.
	store := local.Store("reports")
	// This is s3fence init --exclusive, and changes nothing if the scope exists.
	if _, err := issuer.InitExclusive(ctx, guard.New(store, nil), local, scope, issuer.ExclusiveOptions{Owns: []string{"s3://reports/"}}); err != nil {
		return err
	}
	on := func(machine string, leases issuer.LeaseStore) job {
		return job{machine: machine, store: store, leases: leases, log: log.With("machine", machine), pause: func() {}}
	}

	fmt.Println("Monday: web1 builds the report.")
	if err := on("web1", local).run(ctx, "monday"); err != nil {
		return err
	}

	fmt.Println("\nTuesday: web1 is cut off from the issuer halfway, and web2 takes over.")
	connection := &line{LeaseStore: local}
	cut := make(chan struct{})
	restored := make(chan struct{})
	ended := make(chan error, 1)
	web1 := on("web1", connection)
	web1.pause = func() {
		connection.cut.Store(true)
		close(cut)
		<-restored
	}
	go func() { ended <- web1.run(ctx, "tuesday") }()
	select {
	case <-cut:
	case err := <-ended:
		return err
	}
	fmt.Println("  (web1 is cut off; web2 waits until its lease has not been renewed for its TTL)")
	if err := on("web2", local).run(ctx, "tuesday"); err != nil {
		return err
	}
	fmt.Println("  (web1 resumes)")
	connection.cut.Store(false)
	close(restored)
	if err := <-ended; !errors.Is(err, issuer.ErrLeaseLost) || !errors.Is(err, guard.ErrStale) {
		return fmt.Errorf("web1 was not stopped: %w", err)
	}
	return show(ctx, guard.New(store, nil))
}

// A job builds one night's report on one machine.
type job struct {
	machine string
	store   guard.Store
	leases  issuer.LeaseStore
	log     *slog.Logger
	pause   func() // after the first part
}

// run is what cron starts on every machine: the one that gets the lease works,
// the others wait.
func (j job) run(ctx context.Context, night string) (err error) {
	g := guard.New(j.store, &guard.Options{Logger: j.log})
	lease, err := issuer.Acquire(ctx, j.leases, scope, issuer.LeaseOptions{
		Owner: j.machine, TTL: ttl, Wait: time.Minute, Claimed: g.Claimed, Logger: j.log,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Release(ctx), lease.Release(context.WithoutCancel(ctx))) }()
	j.say("holds the lease, with token %d", lease.Token().Number())

	// The lease chooses an owner. The token, which every write of the session carries,
	// stops a former owner.
	session, err := g.ResumeSession(lease.Context(), lease.Token(), nil)
	if err != nil {
		return err
	}
	end := "done"
	if err = j.work(lease.Context(), g, session, night); err != nil {
		j.say("stops: %v", err)
		end = "stopped"
	}
	// Always write the final status, with a context that outlives the lease. If another
	// owner has taken over, this write is refused and does no harm.
	return errors.Join(err, j.report(ctx, session, night+", "+end))
}

// work writes the parts of the report and deletes those from other nights. It stops when
// ctx ends, which happens when the lease is lost.
func (j job) work(ctx context.Context, g *guard.Guard, s *guard.Session, night string) error {
	parts := []string{"north", "south"}
	for i, part := range parts {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := j.report(ctx, s, fmt.Sprintf("%s, %d of %d parts", night, i, len(parts))); err != nil {
			return err
		}
		if err := j.put(ctx, s, results+night+"-"+part+".csv", []byte("the totals of the "+part+"\n"), "text/csv", ""); err != nil {
			return err
		}
		if i == 0 {
			j.pause()
		}
	}
	for info, err := range g.Walk(ctx, results, nil) {
		if err != nil {
			return err
		}
		if strings.HasPrefix(info.Key, results+night+"-") {
			continue
		}
		res, err := s.Delete(ctx, info.Key, nil)
		if err != nil {
			return err
		}
		j.say("%s %s, token %s", info.Key, res.Outcome, res.Record.Fence())
	}
	return nil
}

// report writes the job's progress.
func (j job) report(ctx context.Context, s *guard.Session, says string) error {
	b, err := json.Marshal(map[string]string{"by": j.machine, "says": says})
	if err != nil {
		return err
	}
	return j.put(ctx, s, status, b, "application/json", ": "+says)
}

// put writes one object and reports the result.
func (j job) put(ctx context.Context, s *guard.Session, key string, b []byte, contentType, says string) error {
	res, err := s.Put(ctx, key, guard.Bytes(b), &guard.PutOptions{Headers: guard.Headers{ContentType: contentType}})
	if err != nil {
		if errors.Is(err, guard.ErrStale) {
			j.say("refused: %v", err)
		}
		return err
	}
	j.say("%s %s, token %s%s", key, res.Outcome, res.Record.Fence(), says)
	return nil
}

func (j job) say(format string, args ...any) {
	fmt.Printf("  %s: %s\n", j.machine, fmt.Sprintf(format, args...))
}

// A line is a connection to the issuer that can be cut.
type line struct {
	issuer.LeaseStore
	cut atomic.Bool
}

// SwapLease implements [issuer.LeaseStore].
func (l *line) SwapLease(ctx context.Context, scope string, over guard.WriteID, next issuer.LeaseRecord, claim guard.Record) (issuer.LeaseRecord, error) {
	if l.cut.Load() {
		return issuer.LeaseRecord{}, fmt.Errorf("%w: the connection is down", guard.ErrNotSent)
	}
	return l.LeaseStore.SwapLease(ctx, scope, over, next, claim)
}

// show prints what a reader sees.
func show(ctx context.Context, g *guard.Guard) error {
	_, r, err := g.Get(ctx, status, nil)
	if err != nil {
		return err
	}
	defer r.Close()
	holds, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	fmt.Printf("\n%s holds %s\n", status, holds)
	for info, err := range g.Walk(ctx, results, nil) {
		if err != nil {
			return err
		}
		fmt.Printf("%s has token %s\n", info.Key, info.Record.Fence())
	}
	return nil
}
