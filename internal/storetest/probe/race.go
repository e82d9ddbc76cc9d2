package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A contest is what racing writers did, round by round.
type contest struct {
	rounds, several, most int
	conflicts, unanswered int
	wrong                 string // a response that must not be, or what a reader saw after a round
	empty                 int    // rounds without a winner
	writers               []int  // the number of writers in each round
}

// entry is one racer.
type entry struct {
	w   written
	err error
	// late reports whether the request may have reached the store only after the race.
	late bool
}

// racer runs one racer. A repeat would come after the race, so its request is repeated only under a rate limit.
func racer(ctx context.Context, write func(context.Context) entry) entry {
	ctx, rule := repeatOnly(ctx, rateLimited)
	begin := time.Now()
	e := write(ctx)
	e.late = rule.repeated.Load() || time.Since(begin) > maxDelay
	return e
}

// race starts all writers concurrently and waits for them.
func race(ctx context.Context, n int, write func(ctx context.Context, i int) entry) []entry {
	entries := make([]entry, n)
	start := make(chan struct{})
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			<-start
			entries[i] = racer(ctx, func(ctx context.Context) entry { return write(ctx, i) })
		})
	}
	close(start)
	wg.Wait()
	return entries
}

// contested returns an error unless a race with at most one winner is evidence: the store must have
// turned down a racer, and if nobody has won, all of them.
//
// A store that limits the writes to a key, or is very slow, makes every loser late. So late losers
// count if the two races before had no others either.
func (p *probe) contested(entries []entry) error {
	var unknown error
	won, lost, prompt := false, false, false
	for _, e := range entries {
		switch judge(e.err) {
		case took:
			won = true
		case none, failed:
			unknown = e.err
		default:
			lost = true
			prompt = prompt || !e.late
		}
	}
	switch {
	case unknown != nil && !won:
		return unknown // that racer may have won
	case !lost:
		return fmt.Errorf("%w: %w", errNoLoser, unknown)
	case prompt:
		p.lateRaces = 0
	case p.lateRaces < 2:
		p.lateRaces++
		return errDelayed
	}
	return nil
}

// round judges one round. It reports whether there is no need to continue.
func (p *probe) round(ctx context.Context, c *contest, key string, entries []entry) (stop bool, err error) {
	var won []written
	var fatal error // ends the check, once the winners are counted
	for _, e := range entries {
		switch a := judge(e.err); a {
		case took:
			won = append(won, e.w)
		case refused:
		case conflict:
			c.conflicts++
		case unsupported, rejected:
			c.wrong = cmp.Or(c.wrong, "returned "+words(e.err))
			stop = true
		default:
			if errors.Is(e.err, engine.ErrDenied) || errors.Is(e.err, engine.ErrNoBucket) || errors.Is(e.err, errContradictory404) {
				fatal = e.err
			}
			c.unanswered++
		}
	}
	switch {
	case len(won) > 1:
		c.rounds++
		c.several++
		c.most = max(c.most, len(won))
		return stop, fatal
	case stop, fatal != nil:
		return stop, fatal
	case len(won) == 1:
		diff, err := p.compare(ctx, key, won[0])
		if err != nil {
			return false, err
		}
		if diff != "" {
			c.wrong = cmp.Or(c.wrong, "the winner got 200, but "+diff)
		}
	}
	switch err := p.contested(entries); {
	case err != nil:
		return false, err
	case len(won) == 0:
		c.empty++
	default:
		c.rounds++
	}
	return false, nil
}

// finding returns the result of a contest that has ended with err. A round that went wrong
// counts, whatever has happened since.
func (c *contest) finding(err error) (finding, error) {
	if err != nil && c.several == 0 && c.wrong == "" {
		return finding{}, err
	}
	writers := strconv.Itoa(slices.Max(c.writers))
	note := ""
	if least := slices.Min(c.writers); least < slices.Max(c.writers) {
		writers = fmt.Sprintf("%d to %s", least, writers)
	}
	if c.conflicts > 0 {
		note += fmt.Sprintf("; %d got 409", c.conflicts)
	}
	if c.unanswered > 0 {
		note += fmt.Sprintf("; %d without a response", c.unanswered)
	}
	switch {
	case c.several > 0:
		return found(Fail, "several winners in %d of %d rounds, up to %d of %s writers%s", c.several, c.rounds, c.most, writers, note), nil
	case c.wrong != "":
		return found(Fail, "%s", c.wrong), nil
	case c.rounds == 0:
		return found(Fail, "no winner in %d rounds of %s writers%s", c.empty, writers, note), nil
	}
	return found(Pass, "one winner in each of %d rounds of %s writers%s", c.rounds, writers, note), nil
}

func (p *probe) createRace(ctx context.Context) (finding, error) {
	p.slowRaces = p.slowRaces || p.isSeaweedFS(ctx)
	var c contest
	_, err := p.play(ctx, p.raceRounds(), func(r int) (bool, error) {
		key := p.key("create")
		return p.round(ctx, &c, key, p.contend(ctx, &c, func(ctx context.Context, i int) entry {
			w := p.content("create-%02d-%02d", r, i)
			err := p.put(ctx, key, engine.IfAbsent(), &w)
			return entry{w: w, err: err}
		}))
	})
	return c.finding(err)
}

func (p *probe) replaceRace(ctx context.Context) (finding, error) {
	key, _, err := p.create(ctx, "replace")
	if err != nil {
		return finding{}, err
	}
	var c contest
	_, err = p.play(ctx, p.raceRounds(), func(r int) (bool, error) {
		seen, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		if err != nil {
			return false, step("observe the object", err)
		}
		return p.round(ctx, &c, key, p.contend(ctx, &c, func(ctx context.Context, i int) entry {
			w := p.content("replace-%02d-%02d", r, i)
			err := p.put(ctx, key, engine.IfMatch(seen.ETag), &w)
			return entry{w: w, err: err}
		}))
	})
	return c.finding(err)
}

// overlappedUploads needs a single winner twice. If either upload is paused, the two reach the store one
// after the other. That looks like a store which keeps the fast one waiting, or rejects the slow one at its end.
func (p *probe) overlappedUploads(ctx context.Context) (finding, error) {
	if f, err := p.overlap(ctx); f.verdict != Pass || err != nil {
		return f, err
	}
	return p.overlap(ctx)
}

// overlap starts a slow upload and, while its body is in flight, sends a fast
// one with the same condition. The winner shows when the store decides.
func (p *probe) overlap(ctx context.Context) (finding, error) {
	key, base, err := p.create(ctx, "overlap")
	if err != nil {
		return finding{}, err
	}
	pace := size(p, 600*time.Millisecond, 200*time.Millisecond)
	slow := p.content("slow")
	fast := p.content("fast")
	slow.body = append(slow.body, strings.Repeat("slow ", 64<<10/5)...)
	body := &slowBody{r: engine.Bytes(slow.body).Reader(), size: len(slow.body), pace: pace, began: make(chan struct{})}
	sctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body.ctx = sctx
	if p.S3 == nil {
		body.sending.Store(true) // there are no headers to wait for
	}
	traced := httptrace.WithClientTrace(sctx, &httptrace.ClientTrace{WroteHeaders: func() { body.sending.Store(true) }})
	end := make(chan entry, 1)
	go func() {
		end <- racer(traced, func(ctx context.Context) entry {
			req := slow.request(engine.IfMatch(base.etag))
			req.Body = engine.ReaderAt(body, int64(len(slow.body)))
			res, err := p.Store.Put(ctx, key, req)
			slow.etag = res.ETag
			return entry{err: err}
		})
	}()
	var slowEnd entry
	ended := false
	select {
	case <-body.began:
	case slowEnd = <-end:
		ended = true
	}
	begin := time.Now()
	fastEnd := racer(ctx, func(ctx context.Context) entry { return entry{err: p.put(ctx, key, engine.IfMatch(base.etag), &fast)} })
	waited := time.Since(begin)
	if !ended {
		slowEnd = <-end
	}
	slowErr := p.unexpected404(slowEnd.err)
	fastErr := p.unexpected404(fastEnd.err)
	for _, err := range []error{slowErr, fastErr} {
		switch judge(err) {
		case took, refused, conflict:
		case unsupported, rejected:
			return found(Fail, "returned %s", words(err)), nil
		default:
			return finding{}, err
		}
	}
	winner := slow
	got := fmt.Sprintf("the slow one won, the fast one waited %d ms: decided when an upload begins", waited.Milliseconds())
	switch {
	case slowErr == nil && fastErr == nil:
		return found(Fail, "both got 200"), nil
	case slowErr != nil && fastErr != nil:
		if p.mayRepeat && (judge(slowErr) == conflict || judge(fastErr) == conflict) {
			return finding{}, errNoWinner
		}
		return found(Fail, "no winner: %s and %s", words(slowErr), words(fastErr)), nil
	case fastErr == nil:
		winner = fast
		got = fmt.Sprintf("the fast one won after %d ms, the slow one was refused at its end: decided when an upload ends", waited.Milliseconds())
	case ended:
		got = "the slow one was accepted before the fast one was sent: they did not overlap"
	case waited < pace/2:
		got = fmt.Sprintf("the slow one won, the fast one was refused after %d ms: decided when an upload begins", waited.Milliseconds())
	}
	diff, err := p.compare(ctx, key, winner)
	if diff != "" {
		return found(Fail, "the winner got 200, but %s", diff), nil
	}
	return found(Pass, "%s", got), cmp.Or(err, p.contested([]entry{slowEnd, fastEnd}))
}

// slowBody spreads its bytes over the duration pace, but only once sending has started:
// the SDK reads a body earlier to sign it.
type slowBody struct {
	ctx context.Context
	r   interface {
		ReadAt([]byte, int64) (int, error)
	}
	size    int
	pace    time.Duration
	sending atomic.Bool
	once    sync.Once
	began   chan struct{} // closed when the first bytes were handed out
}

// ReadAt implements io.ReaderAt.
func (b *slowBody) ReadAt(buf []byte, off int64) (int, error) {
	n, err := b.r.ReadAt(buf, off)
	if !b.sending.Load() || n == 0 {
		return n, err
	}
	b.once.Do(func() { close(b.began) })
	t := time.NewTimer(b.pace * time.Duration(n) / time.Duration(b.size))
	defer t.Stop()
	select {
	case <-t.C:
		return n, err
	case <-b.ctx.Done():
		return 0, b.ctx.Err()
	}
}
