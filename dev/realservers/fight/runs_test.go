//go:build unix

package fight

// This file has the fight of runs that own several URLs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
)

// outputs are the prefixes that a run may own.
var outputs = [][]string{{"sales/", "summary/"}, {"summary/", "sales/"}, {"sales/", "summary/"}, {"summary/", "sales/"}, {"sales/"}, {"summary/"}}

// ownsBoth marks the entry of a run with two scopes. Their tokens' numbers follow.
const ownsBoth = "owns sales/ with %d and summary/ with %d"

// Runs own two URLs in either order, or one of them, and take them over from each other while they are stopped and killed. No
// older write wins, and the runs that start with both scopes have the same order in each.
func TestLeaseFightOfRuns(t *testing.T) {
	tier.Second(t)
	a := fighterConfig{
		S3: serverstest.SharedMinIONoKMS(t), DynamoDB: serverstest.SharedDynalite(t),
		Bucket: serverstest.Name(t), Table: serverstest.Name(t), Runs: true, Begun: time.Now(),
	}
	makeBucket(t, &a)
	if _, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(a.DynamoDB), a.Table); err != nil {
		t.Fatal(err)
	}
	g, err := a.takeGroup(t.Context(), a.hurried(), outputs[0], owner.Hold{})
	if err = cmp.Or(err, g.Close(t.Context(), engine.RunResult{})); err != nil {
		t.Fatal(err)
	}

	seed := cmp.Or(*fightSeed, rand.Uint64())
	t.Logf("for %v, with -lease.seed %d", *fightFor, seed)
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	var all tally
	all.spared.Store(true)
	var rings sync.WaitGroup
	for i := range fighters / 2 {
		r := ring{t: t, config: a, dir: dir, number: i, rng: rand.New(rand.NewPCG(seed, uint64(i))), all: &all}
		rings.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				r.round(ctx)
			}
		})
	}
	for due := time.Now().Add(3 * time.Minute); !t.Failed() && time.Now().Before(due); time.Sleep(100 * time.Millisecond) {
		sofar := history{Processes: readLogs(t, dir, nil)}
		if len(sofar.startedWithBoth()) > 2 && tookOver(sofar.reports()) && all.spared.Swap(false) {
			due = time.Now().Add(*fightFor)
		}
	}
	cancel()
	rings.Wait()

	h := history{Processes: readLogs(t, dir, all.done)}
	reports := h.reports()
	made := slices.DeleteFunc(slices.Clone(reports), func(r report) bool { return r.Stale })
	started := h.startedWithBoth()
	t.Logf("%d runs started with both scopes; %d writes refused as stale; stopped %d times, killed %d times",
		len(started), len(reports)-len(made), all.count(stopped), all.count(killed))
	if len(started) < 3 || !slices.IsSortedFunc(started, func(a, b [2]int64) int { return cmp.Compare(a[1], b[1]) }) {
		t.Errorf("the runs had the numbers %v", started)
	}
	checkLast(t, a.store(), made)
}

// startedWithBoth returns the numbers of the runs that have started with both scopes, in the order of the first.
func (h history) startedWithBoth() (runs [][2]int64) {
	for _, p := range h.Processes {
		for _, e := range p.Events {
			var n [2]int64
			if _, err := fmt.Sscanf(e.Text, ownsBoth, &n[0], &n[1]); err == nil {
				runs = append(runs, n)
			}
		}
	}
	slices.SortFunc(runs, func(a, b [2]int64) int { return cmp.Compare(a[0], b[0]) })
	return runs
}

// An untested store needs no profile.
type untested struct{ engine.Store }

// Profile implements engine.Store.
func (untested) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource {
	return vouched.Profile
}

// takeGroup takes the leases of some prefixes, as run does. The group must be closed even after an error.
func (a *fighterConfig) takeGroup(ctx context.Context, store engine.Store, prefixes []string, hold owner.Hold) (*owner.Group, error) {
	at := site.New(site.Site{
		Bucket: func(context.Context, string) (site.Bucket, error) {
			return site.Bucket{Store: untested{store}, Endpoint: site.Local}, nil
		},
		Table:   func(ctx context.Context) (issuer.ExclusiveIssuer, error) { return a.table(ctx) },
		Chosen:  "dynamodb://" + a.Table,
		Options: engine.Options{NoWait: true, Logger: slog.New(slog.DiscardHandler)},
	})
	var queries []owner.Query
	for _, prefix := range prefixes {
		queries = append(queries, owner.Query{Name: store.URL(prefix), Writes: true})
	}
	scopes, _, err := owner.FindEach(ctx, at, queries)
	g := owner.NewGroup(scopes...)
	if err != nil {
		return g, err
	}
	return g, g.Take(ctx, owner.GroupOptions{
		Plan: func(ctx context.Context, s *owner.Scope) (owner.Options, error) { return s.Plan(ctx, hold) },
		Take: func(ctx context.Context, s *owner.Scope, g *engine.Guard, opts owner.Options) (*owner.Owner, error) {
			return s.Take(ctx, g, opts)
		},
	})
}

// runAgain is [fight] for a fighter whose owners are runs.
func (a *fighterConfig) runAgain(ctx context.Context, store engine.Store, rng *rand.Rand, log *diary) error {
	for {
		hold := owner.Hold{TTL: ttl, Wait: time.Hour, TakeOver: rng.IntN(3) == 0}
		if hold.TakeOver {
			time.Sleep(time.Duration(rng.Int64N(int64(4 * ttl))))
		}
		prefixes := outputs[rng.IntN(len(outputs))]
		g, err := a.takeGroup(ctx, store, prefixes, hold)
		if err == nil {
			err = runJob(ctx, g, prefixes, rng, log)
		}
		for _, err := range []error{err, g.Close(ctx, engine.RunResult{})} {
			lost := errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrLeaseLost) || errors.Is(err, engine.ErrLeaseHeld)
			if !lost && !errors.Is(err, engine.ErrOutcomeUnknown) && !a.survives(err) {
				return err
			}
		}
	}
}

// runJob claims the scopes, and writes to them for a while. It keeps writing after the loss of a lease.
func runJob(ctx context.Context, g *owner.Group, prefixes []string, rng *rand.Rand, log *diary) error {
	err := g.Claim(ctx, nil)
	for ; engine.ReasonOf(err) == engine.ErrLeaseHeld; err = g.Claim(ctx, nil) { // the guard's own wait has the normal pace
		time.Sleep(200 * time.Millisecond)
	}
	if err = cmp.Or(err, g.Confirmed()); err != nil {
		return err
	}
	if tokens := g.Tokens(); g.Several() {
		sales := slices.Index(prefixes, "sales/")
		if err := log.write(event{What: entered, Text: fmt.Sprintf(ownsBoth, tokens[sales].Number(), tokens[1-sales].Number())}); err != nil {
			return err
		}
	}
	for range 1 + rng.IntN(20) {
		i := rng.IntN(len(prefixes))
		res, err := g.Members[i].Session.Put(ctx, prefixes[i]+strconv.Itoa(rng.IntN(keys)), engine.Bytes([]byte(strconv.Itoa(rng.IntN(500)))), nil)
		if err != nil && !errors.Is(err, engine.ErrStale) {
			return err
		}
		if err := log.report(res, err); err != nil {
			return err
		}
	}
	return nil
}
