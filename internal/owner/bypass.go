package owner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
)

// A BypassCheck finds the objects that were written bypassing a gateway: those under its prefixes that the
// store certainly dates after the start, and that have no fence record, or that of another scope or a previous owner.
type BypassCheck struct {
	BypassOptions
	prefixes []*guardedPrefix
	start    time.Time
	// begun is closed when the stores' clocks have been read, and cancel ends that.
	begun   chan struct{}
	cancel  context.CancelFunc
	changes changes
	// listed counts the objects so far, and last is the URL of the latest.
	listed atomic.Int64
	last   string
}

// BypassOptions are the options of [NewBypassCheck].
type BypassOptions struct {
	// Complete delays the start by a second on any store, and makes it fail if a clock can't be read.
	Complete bool
	// File means that the scope is that of one file, and Budget, unless nil, that the program is killed at a deadline. A
	// second is long for such a job, so only a complete check delays it. The check may then miss the job's first second.
	File   bool
	Budget *Budget
	// Claimed means that this process has claimed the scopes with new tokens, so that a claim is part of the run.
	Claimed bool
	// Progress is called every so often during a long [BypassCheck.End], with the number of objects so far.
	Progress func(listed int64)
	// MayBeHidden, unless nil, reports whether the store may hide the objects under a scope's prefix. If MayBeFile then
	// reports that the prefix may stand for a file, the check only warns, in Log.
	MayBeHidden, MayBeFile func(scope, url string) bool
	Log                    *slog.Logger
	// Commands, unless nil, knows where the job has made guarded writes without the gateway.
	Commands WriteWatcher
}

const progressEvery = 15 * time.Second

type guardedPrefix struct {
	guard  *engine.Guard
	prefix string
	token  engine.Token
	// since is the earliest time, by the store's clock, that is certainly part of the run.
	since time.Time
	// begunBy is a time by which the check had certainly begun, and so the wait for previous owners was over.
	begunBy time.Time
	err     error // why these times are not known
	// coarse means that listings may have whole seconds, or that a claim was followed by a wait, so that since
	// comes from the store's clock.
	coarse bool
	// mayBeHidden comes from [BypassOptions]. listed means that the listing has shown more than a folder marker.
	mayBeHidden, listed bool
	// mayBeFile means that the prefix comes from a fence, which adds a slash to a file's URL too.
	mayBeFile bool
	// wroteKey and wroteUnder are set once the gateway has written the key that equals the prefix, or a key under it.
	wroteKey, wroteUnder atomic.Bool
}

// prefixesOf returns the prefixes to check.
func prefixesOf(o gateway.Options) (prefixes []*guardedPrefix) {
	for _, s := range slices.SortedFunc(slices.Values(o.Scopes), func(a, b gateway.Scope) int { return len(a.Prefix) - len(b.Prefix) }) {
		g := o.Buckets[s.Bucket].Guard
		if !slices.ContainsFunc(prefixes, func(p *guardedPrefix) bool { return p.guard == g && strings.HasPrefix(s.Prefix, p.prefix) }) {
			prefixes = append(prefixes, &guardedPrefix{guard: g, prefix: s.Prefix, token: s.Session.Token()})
		}
	}
	return prefixes
}

// NewBypassCheck begins the check of the scopes of a gateway, and returns when the job may start. An object that is
// dated in whole seconds may be older than a run that starts in the same second, so the job may have to wait for the next.
//
// The result is nil if no scope is to be checked. The methods of a nil check do nothing.
func NewBypassCheck(ctx context.Context, o gateway.Options, opts BypassOptions) (*BypassCheck, error) {
	prefixes := prefixesOf(o)
	if len(prefixes) == 0 {
		return nil, nil
	}
	return checkPrefixes(ctx, prefixes, opts)
}

func checkPrefixes(ctx context.Context, prefixes []*guardedPrefix, opts BypassOptions) (*BypassCheck, error) {
	c := &BypassCheck{BypassOptions: opts, prefixes: prefixes, start: time.Now(), begun: make(chan struct{})}
	if err := c.suspectHidden(); err != nil {
		return nil, err
	}
	var background context.Context
	background, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	var all sync.WaitGroup
	for _, p := range c.prefixes {
		all.Go(func() { c.begin(background, p) })
	}
	go func() {
		all.Wait()
		close(c.begun)
	}()
	if (c.File || c.Budget != nil) && !c.Complete {
		return c, nil
	}
	if err := c.delayJob(ctx); err != nil {
		c.cancel()
		return nil, err
	}
	return c, nil
}

// Cancel ends the check's requests in the background. Call it if [BypassCheck.End] may not have been called.
func (c *BypassCheck) Cancel() {
	if c != nil {
		c.cancel()
	}
}

// maxBeginTime is how long a job waits for the first requests of a check that is not complete.
const maxBeginTime = 3 * time.Second

// delayJob returns when the job's writes can be told from earlier ones.
func (c *BypassCheck) delayJob(ctx context.Context) error {
	var giveUp <-chan time.Time
	if !c.Complete {
		giveUp = time.After(maxBeginTime)
	}
	select {
	case <-c.begun:
	case <-giveUp:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	waits := c.Complete
	for _, p := range c.prefixes {
		if p.err != nil && c.Complete { // otherwise End tries again
			return fmt.Errorf("check for writes that bypassed s3fence: %w", p.err)
		}
		waits = waits || p.coarse
	}
	if !waits {
		return nil
	}
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// maxClaimAge is how long before the start a claim may be, to count as the start. An older one was followed by a wait.
const maxClaimAge = 2 * time.Second

// begin finds the start of the run for a prefix.
func (c *BypassCheck) begin(ctx context.Context, p *guardedPrefix) {
	var changed time.Time
	var listing sync.WaitGroup
	listing.Go(func() { changed = p.fenceTime(ctx) })
	date := p.readClock(ctx, c.start)
	listing.Wait()
	p.coarse = changed.Nanosecond() == 0
	switch recent := changed.After(date.Add(-time.Since(c.start)-maxClaimAge)) && !changed.After(date.Add(time.Second)); {
	case p.err != nil, !c.Claimed:
	case recent: // the store dates the claim as it dates the objects, which may be more precise than its clock
		p.since = changed.Add(time.Nanosecond)
	default:
		p.coarse = true
	}
}

// readClock sets the times of p to the latest that the store's clock may have shown at start. It returns the
// store's time, rounded down to a second.
func (p *guardedPrefix) readClock(ctx context.Context, start time.Time) (date time.Time) {
	var asked time.Duration
	p.err = p.guard.Retry(ctx, func(ctx context.Context) error {
		asked = time.Since(start)
		obj, err := p.headClock(ctx)
		date = cmp.Or(obj.Date, time.Now()).Truncate(time.Second)
		return err
	})
	if p.err != nil {
		p.err = fmt.Errorf("read the store's clock: %w", p.err)
		return date
	}
	p.begunBy = date.Add(time.Second - asked)
	p.since = p.begunBy
	return date
}

// headClock sends a request for the sake of its Date. It is one for the fence, which exists, because AWS may date
// an error before the objects that the previous owner has just written.
func (p *guardedPrefix) headClock(ctx context.Context) (engine.Object, error) {
	store, key, err := p.guard.FenceLocation(p.token)
	if err != nil {
		return engine.Object{}, err
	}
	return store.Head(ctx, key, engine.HeadOptions{})
}

// fenceTime returns when the fence of an exclusive scope was last changed, or zero if that is not known.
// The list of owners would not do, because a claim writes it in the background.
func (p *guardedPrefix) fenceTime(ctx context.Context) time.Time {
	store, key, err := p.guard.FenceLocation(p.token)
	if err != nil {
		return time.Time{}
	}
	return listedTime(ctx, store, key)
}

// listedTime returns the time of an object, or zero if it can't be listed. Unlike a HEAD response, a
// listing may have fractions of a second.
func listedTime(ctx context.Context, store engine.Store, key string) time.Time {
	for l, err := range store.List(ctx, engine.ListOptions{Prefix: key, Delimiter: "/"}) {
		if err == nil && l.Key == key {
			return l.LastModified
		}
		break
	}
	return time.Time{}
}

// findAll counts the objects that were written bypassing the gateway, and names up to limit. An error
// says why there may be more.
func (c *BypassCheck) findAll(ctx context.Context, limit int) (n int64, urls []string, err error) {
	defer c.showProgress()()
	defer context.AfterFunc(ctx, c.cancel)()
	<-c.begun
	var mu sync.Mutex
	found := func(url string) {
		mu.Lock()
		defer mu.Unlock()
		n++
		if len(urls) < limit {
			urls = append(urls, url)
		}
	}
	for _, p := range c.prefixes {
		cause := c.checkPrefix(ctx, p, found)
		if err == nil || blocksCheck(cause) { // a warning about one prefix must not keep another from failing the job
			err = cause
		}
		if errors.Is(cause, engine.ErrSilent) { // each further request would take as long
			break
		}
	}
	if listed := c.listed.Load(); err != nil && ctx.Err() != nil && listed > 0 {
		err = fmt.Errorf("it stopped at object number %d, %s: %w", listed, c.last, err)
	}
	slices.Sort(urls)
	return n, urls, err
}

// checkPrefix calls found for the bypassing objects of one prefix. An error says why there may be more.
func (c *BypassCheck) checkPrefix(ctx context.Context, p *guardedPrefix, found func(url string)) error {
	if p.since.IsZero() { // an outage at the job's start may be over
		p.readClock(ctx, c.start)
	}
	if p.err != nil {
		return p.err
	}
	var namesake errgroup.Group
	namesake.Go(func() error { return c.findFolderName(ctx, p, found) })
	if err := cmp.Or(c.find(ctx, p, found), namesake.Wait()); err != nil {
		return err
	}
	return c.checkHidden(ctx, p)
}

// showProgress calls Progress in the background, until stop is called.
func (c *BypassCheck) showProgress() (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-time.After(progressEvery):
				c.Progress(c.listed.Load())
			case <-done:
				return
			}
		}
	}()
	return func() { done <- struct{}{} }
}

// bypassed reports whether the object at key, with this record, which may be nil, and this time was written without
// s3fence since the start. No previous owner can write after the start. An object with such an
// owner's record was therefore rewritten by a client that keeps metadata, as s3fs-fuse does. One with another
// scope's record was copied there with its metadata.
func (c *BypassCheck) bypassed(p *guardedPrefix, key string, r *engine.Record, modified time.Time) bool {
	if modified.Before(p.since) || c.changes.retagged(p.guard.Store().URL(key)) {
		return false
	}
	if r == nil || r.Issuer != p.token.Issuer() || r.Scope != p.token.Scope() {
		return true
	}
	return r.Number < p.token.Number() && !modified.Before(p.begunBy)
}

// findFolderName checks the key that equals the prefix without its slash, such as "out" for "out/". The
// scope owns that key too.
func (c *BypassCheck) findFolderName(ctx context.Context, p *guardedPrefix, found func(url string)) error {
	key, isFolder := strings.CutSuffix(p.prefix, "/")
	if !isFolder {
		return nil
	}
	info, exists, err := p.stat(ctx, key)
	if errors.Is(err, engine.ErrDenied) { // as for a role that is limited to out/*, which can't write it either
		return nil
	}
	latest := info.LastModified.Truncate(time.Second).Add(time.Second - 1) // the time in a HEAD response is rounded down
	if !exists || !c.bypassed(p, key, info.Record, latest) {
		return err
	}
	if c.bypassed(p, key, info.Record, cmp.Or(listedTime(ctx, p.guard.Store(), key), info.LastModified)) {
		found(info.URL)
	}
	return err
}

// stat reports whether there is an object at key. One with a damaged record is audit's business, and does not count.
func (p *guardedPrefix) stat(ctx context.Context, key string) (info engine.Info, exists bool, err error) {
	info, err = p.guard.Stat(ctx, key)
	if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrCorruptRecord) {
		return info, false, nil
	}
	return info, err == nil, err
}

// find checks the objects under a prefix.
func (c *BypassCheck) find(ctx context.Context, p *guardedPrefix, found func(url string)) (stopped error) {
	heads, hctx := errgroup.WithContext(ctx)
	heads.SetLimit(16)
	for info, err := range p.guard.Walk(hctx, p.prefix, &engine.WalkOptions{Listed: true, Tombstones: true}) {
		if err != nil && !errors.Is(err, engine.ErrCorruptRecord) {
			stopped = err
			break
		}
		c.listed.Add(1)
		p.listed = p.listed || info.Key != p.prefix
		c.last = info.URL
		isMarker := strings.HasSuffix(info.Key, "/") && info.Size == 0 // it has no data, and some stores keep no metadata for it
		if err != nil || isMarker || !c.bypassed(p, info.Key, info.Record, info.LastModified) || c.changes.wrote(info.URL, info.ETag) {
			continue
		}
		heads.Go(func() error { // few listings have the records
			head, exists, err := p.stat(hctx, info.Key)
			if exists && c.bypassed(p, info.Key, head.Record, info.LastModified) {
				found(info.URL)
			}
			return err
		})
	}
	return cmp.Or(heads.Wait(), stopped)
}
