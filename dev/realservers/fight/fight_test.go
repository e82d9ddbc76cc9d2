//go:build unix

// Package fight has processes fight over one lease. Each may be stopped for longer than its
// lease lasts, or killed, at any moment. It needs MinIO and dynalite.
package fight

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var (
	fightFor  = flag.Duration("lease.fight", 5*time.Second, "how long each half of TestLeaseFight lets processes fight")
	fightPage = flag.String("lease.html", "", "the file for a page with the time line of every process")
	fightSeed = flag.Uint64("lease.seed", 0, "what TestLeaseFight chooses by whom it stops and kills, and when (default: a random one)")
)

func TestMain(m *testing.M) {
	if text := os.Getenv(configVariable); text != "" {
		if err := fight(text); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(serverstest.Main(m))
}

const (
	fighters = 8
	keys     = 3
	scope    = "fight"
	ttl      = issuer.MinLeaseTTL
	// configVariable makes the test binary a fighter.
	configVariable = "S3FENCE_TEST_ARENA"
)

// Eight processes fight over one lease, and write the same few keys while they hold it, or
// believe that they do. They are stopped for longer than the lease lasts, even in the middle of
// a write, then resumed and killed. Nothing that an owner sends is applied after a newer one has stopped waiting, and
// every write that was reported as applied exists. With versions, a third of the writes are deletes, whose conditions
// MinIO would ignore.
func TestLeaseFight(t *testing.T) {
	tier.Second(t)
	m, d := serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t)
	var fights []history
	for _, name := range []string{"versioned", "default"} {
		t.Run(name, func(t *testing.T) {
			a := fighterConfig{S3: m, DynamoDB: d, Bucket: serverstest.Name(t), Table: serverstest.Name(t), Versioned: name == "versioned"}
			if !a.Versioned {
				a.Prefix = "fight/" // as in an account
			}
			makeBucket(t, &a)
			fights = append(fights, leaseFight(t, &a, *fightFor, nil))
			if t.Failed() {
				t.Logf("the servers printed:\n%s\n%s", m.Output(), d.Output())
			}
		})
	}
	draw(t, fights)
}

// proxy starts a fault proxy in front of a server.
func proxy(t *testing.T, s *servers.Server) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

// The same on an account's own bucket and table; see ./test aws.
func TestLeaseFightAccount(t *testing.T) {
	g := serverstest.Account(t)
	a := fighterConfig{S3: g.S3, DynamoDB: g.DynamoDB, Bucket: g.Bucket, Prefix: g.Prefix + "fight/", Table: g.Table}
	draw(t, []history{leaseFight(t, &a, *fightFor, nil)})
}

// leaseFight runs a fight for at least d, in a storm unless that is nil, and checks what it left.
func leaseFight(t *testing.T, a *fighterConfig, d time.Duration, s *storm) history {
	seed := *fightSeed
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("for %v, with -lease.seed %d", d, seed)
	a.Begun = time.Now()
	makeScope(t, a)
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	h := history{Name: t.Name(), Seed: seed}
	var all tally
	all.spared.Store(true)
	var wg sync.WaitGroup
	end := func() {
		cancel()
		wg.Wait()
	}
	defer end()
	inside := *a
	if s != nil {
		inside = s.over(inside)
		wg.Go(func() { s.rage(ctx, t, seed, d, &all.spared) })
	}
	for i := range fighters {
		r := ring{t: t, config: inside, dir: dir, number: i, rng: rand.New(rand.NewPCG(seed, uint64(i))), all: &all}
		wg.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				r.round(ctx)
			}
		})
	}
	// On a busy machine, the first owner may still hold the lease after d.
	for due := time.Now().Add(d); !t.Failed() && time.Now().Before(due.Add(3*time.Minute)); time.Sleep(100 * time.Millisecond) {
		if time.Now().Before(due) && !all.spared.Load() {
			continue
		}
		sofar := history{Processes: readLogs(t, dir, nil)}
		shown := tookOver(sofar.reports())
		if rest := d * 4 / 5; sofar.handOvers() > 0 && shown && all.spared.Swap(false) && time.Until(due) < rest {
			due = time.Now().Add(rest)
		}
		if time.Now().After(due) && shown && !all.spared.Load() {
			break
		}
	}
	end()
	h.Processes = readLogs(t, dir, all.done)
	reports := h.reports()
	made := slices.DeleteFunc(slices.Clone(reports), func(r report) bool { return r.Stale })
	t.Logf("%d writes made and %d refused as stale, by %d processes; stopped %d times, killed %d times",
		len(made), len(reports)-len(made), all.count(begun), all.count(stopped), all.count(killed))
	checkAudit(t, a)
	if a.Versioned {
		checkVersions(t, a, h, made)
	} else {
		checkLast(t, a.store(), made)
	}
	return h
}

// tookOver reports whether more than one owner has written.
func tookOver(reports []report) bool {
	owners := map[int64]bool{}
	for _, r := range reports {
		if !r.Stale {
			owners[r.Number] = true
		}
	}
	return len(owners) > 1
}

// makeBucket creates the bucket.
func makeBucket(t *testing.T, a *fighterConfig) {
	t.Helper()
	c := serverstest.S3Client(a.S3)
	if _, err := c.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &a.Bucket}); err != nil {
		t.Fatal(err)
	}
	if a.Versioned {
		serverstest.KeepVersions(t, a.S3, a.Bucket)
	}
}

// makeScope creates the exclusive scope, and the table if it is absent.
func makeScope(t *testing.T, a *fighterConfig) {
	t.Helper()
	iss, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(a.DynamoDB), a.Table)
	if err != nil {
		t.Fatal(err)
	}
	g := a.guard(a.hurried())
	if _, err := issuer.InitExclusive(t.Context(), g, iss, scope, issuer.ExclusiveOptions{Owns: []string{g.Home()}}); err != nil {
		t.Fatal(err)
	}
}

// A tally records what was done to each fighter, by name.
type tally struct {
	mu   sync.Mutex
	done map[string][]event
	// spared: nobody is killed yet. A kill can cost the rest of a short fight,
	// so they begin after the first hand-over, once a second owner has written.
	spared atomic.Bool
}

func (a *tally) add(name, what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done == nil {
		a.done = make(map[string][]event)
	}
	a.done[name] = append(a.done[name], event{What: what, At: time.Now()})
}

func (a *tally) count(what string) (n int) {
	for _, events := range a.done {
		for _, e := range events {
			if e.What == what {
				n++
			}
		}
	}
	return n
}

// A ring is one fighter's slot. A new fighter replaces a killed one.
type ring struct {
	t      *testing.T
	config fighterConfig
	dir    string
	number int
	rng    *rand.Rand
	all    *tally
	rounds int
}

// round starts a fighter, stops it now and then, and kills it.
func (r *ring) round(ctx context.Context) {
	t := r.t
	a := r.config
	a.Name = fmt.Sprintf("fighter-%d-%d", r.number, r.rounds)
	a.Log, a.Seed = filepath.Join(r.dir, a.Name), r.rng.Uint64()
	r.rounds++
	text, err := json.Marshal(a)
	if err != nil {
		t.Error(err)
		return
	}
	exe, err := os.Executable()
	if err != nil {
		t.Error(err)
		return
	}
	cmd := exec.Command(exe)
	cmd.Env = append(os.Environ(), configVariable+"="+string(text))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Error(err)
		return
	}
	if err := cmd.Start(); err != nil {
		t.Error(err)
		return
	}
	r.all.add(a.Name, begun)
	says := make(chan string, 1) // closed when it has ended
	go func() {
		defer close(says)
		for s := bufio.NewScanner(out); s.Scan(); {
			says <- s.Text()
		}
	}()
	r.watch(ctx, a.Name, cmd.Process, says)
	_ = cmd.Process.Kill() // or it has already exited, as its status shows
	for range says {
	}
	err = cmd.Wait()
	if s, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || s.Signal() != syscall.SIGKILL {
		t.Errorf("%s ended by itself: %v\n%s", a.Name, err, &stderr)
	}
}

// watch stops the process now and then, sometimes for longer than its lease lasts, until it
// exits or is due to be killed.
func (r *ring) watch(ctx context.Context, name string, p *os.Process, says <-chan string) {
	for {
		stumbled := false
		select {
		case <-ctx.Done():
			return
		case _, ok := <-says:
			if !ok {
				return
			}
			stumbled = true
		case <-time.After(time.Duration(r.rng.Int64N(int64(3 * ttl)))):
			if r.rng.IntN(8) == 0 && !r.all.spared.Load() {
				r.all.add(name, killed)
				return
			}
			if p.Signal(syscall.SIGSTOP) != nil {
				return
			}
		}
		r.all.add(name, stopped)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(r.rng.Int64N(int64(5 * ttl / 2)))):
		}
		if r.rng.IntN(4) == 0 && !r.all.spared.Load() {
			r.all.add(name, killed)
			return
		}
		r.all.add(name, woken)
		if p.Signal(syscall.SIGCONT) != nil {
			return
		}
		for stumbled { // it may not have stopped yet when it was woken up
			select {
			case s, ok := <-says:
				if !ok {
					return
				}
				stumbled = s != awake
			case <-time.After(50 * time.Millisecond):
				if p.Signal(syscall.SIGCONT) != nil {
					return
				}
			}
		}
	}
}
