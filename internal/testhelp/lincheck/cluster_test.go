package lincheck_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A scopeSubject is a store that may break an assumption of exclusive scopes. The zero value breaks none.
type scopeSubject struct {
	// locks: downloads keep writes waiting, as on MinIO. That breaks an assumption only with
	// hidesLocks, where the store's profile says that they don't.
	locks, hidesLocks bool
	// ignoresExpiry names the requests that the store accepts at any time.
	ignoresExpiry string
	// life and skew replace the protocol's B and S.
	life, skew time.Duration
	// repeats is the weight of answered requests that arrive again.
	repeats int
	// lateSlowDowns is the weight of requests that land after the store has answered SlowDown.
	lateSlowDowns int
	// unheld: the writes are a gateway's, which don't wait for their owner's lost requests.
	unheld bool
}

// A cluster is a store that is as bad as the protocol allows: its clocks differ by up to S, it
// commits up to B after it has accepted a request, and it ignores the condition of a delete.
type cluster struct {
	mem   *mems3.Store
	seed  uint64
	is    scopeSubject
	start time.Time

	mu sync.Mutex
	// owner is the highest number whose claim has returned. late lists what lower ones did then.
	owner     int64
	late, log []string
	// shared: the fence has had a shared permit.
	shared bool
	// downloading are the keys that a reader has locked. queued: a write has waited for longer than B.
	downloading map[string]bool
	queued      bool
}

func newCluster(seed uint64, sub scopeSubject) *cluster {
	c := &cluster{mem: mems3.New(), seed: seed, is: sub, start: time.Now(), downloading: map[string]bool{}}
	if seed%2 == 0 {
		c.mem.Bucket.Versioning = engine.VersioningOn
	}
	c.mem.Bucket.CompletesAfterChange = seed%3 == 0
	c.mem.ConflictsAfterChange = !c.mem.Bucket.CompletesAfterChange
	c.mem.IdempotentUploads = c.mem.ConflictsAfterChange
	c.mem.IgnoresLimits = true // they are checked on arrival
	c.mem.Now = func() time.Time { return time.Now().Add(c.upTo(cmp.Or(sub.skew, 14*time.Second), 2)) }
	return c
}

// upTo returns a time of up to most in one case of n, and otherwise none. The seed and the moment
// determine it.
func (c *cluster) upTo(most time.Duration, n int) time.Duration {
	r := lincheck.Rand(c.seed, int(time.Since(c.start)), n)
	if r.IntN(n) > 0 {
		return 0
	}
	return time.Duration(r.Int64N(int64(most)))
}

func (c *cluster) trace(format string, args ...any) {
	if *seedFlag == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.log = append(c.log, fmt.Sprintf("%16v  ", time.Since(c.start))+fmt.Sprintf(format, args...))
}

func (c *cluster) entered(number int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner = max(c.owner, number)
}

// profile implements [engine.ProfileSource].
func (c *cluster) profile(context.Context) (engine.Profile, error) {
	p := engine.Profile{Pass: true, LimitedWrites: true}
	p.WritesPassReaders = !c.is.locks || c.is.hidesLocks
	return p, nil
}

// download locks key for d, as a slow reader of any of its versions does.
func (c *cluster) download(key string, d time.Duration) {
	set := func(locked bool) {
		c.trace("download of %s: %t", key, locked)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.downloading[key] = locked
	}
	set(true)
	time.Sleep(d)
	set(false)
}

// awaitReaders reports whether the download of key, if any, has ended within MinIO's ten minutes.
func (c *cluster) awaitReaders(key string) bool {
	const pollInterval = 5 * time.Second
	for waited := time.Duration(0); waited <= 10*time.Minute; waited += pollInterval {
		if waited > 0 {
			time.Sleep(pollInterval)
		}
		c.mu.Lock()
		locked := c.downloading[key]
		c.queued = c.queued || (!locked && waited > 2*time.Minute)
		c.mu.Unlock()
		if !locked {
			return true
		}
	}
	return false
}

// A node is where the requests of one process arrive.
type node struct {
	*cluster
	*mems3.Store
	number int64
	// dead: the process has ended, so it changes the fence no more.
	dead atomic.Bool
}

// commit accepts a request within its limit, and applies it some time later.
func (n *node) commit(op, key string, l engine.Limit, apply func() (engine.PutResult, error)) (engine.PutResult, error) {
	if engine.IsOwn(key) && n.dead.Load() {
		return engine.PutResult{}, engine.ErrDenied
	}
	if !l.IsZero() && n.mem.Now().After(l.From.Add(l.For)) && !strings.Contains(n.is.ignoresExpiry, op) {
		return engine.PutResult{}, engine.ErrExpired
	}
	life := 119 * time.Second
	if !engine.IsOwn(key) {
		life = cmp.Or(n.is.life, life)
	}
	if !n.awaitReaders(key) {
		return engine.PutResult{}, err5xx
	}
	time.Sleep(n.upTo(life, 12))
	res, err := apply()
	n.mu.Lock()
	defer n.mu.Unlock()
	if err == nil && !engine.IsOwn(key) && n.number < n.owner {
		n.late = append(n.late, fmt.Sprintf("a %s of %s by token %d was committed after the claim of %d had returned", op, key, n.number, n.owner))
	}
	return res, err
}

// Put implements [engine.Store].
func (n *node) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if b, err := io.ReadAll(req.Body.Reader()); err == nil && bytes.Contains(b, []byte("shared_until")) {
		n.mu.Lock()
		n.shared = true
		n.mu.Unlock()
	}
	return n.commit("put", key, req.Condition.Limit(), func() (engine.PutResult, error) { return n.Store.Put(ctx, key, req) })
}

// CompleteUpload implements [engine.Store].
func (n *node) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	return n.commit("put", up.Key, req.Condition.Limit(), func() (engine.PutResult, error) { return n.Store.CompleteUpload(ctx, up, req) })
}

// DeleteWithin implements [engine.Store].
func (n *node) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	return n.commit("delete", key, req.Limit, func() (engine.PutResult, error) { return n.Store.DeleteWithin(ctx, key, req) })
}
