package guard

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A permit is what one Guard knows about one exclusive scope: the fence as last seen, until
// when it may sign, and which of its attempts have had no answer. It makes no requests.
type permit struct {
	id     string
	bounds timeBounds
	// busy is held while the fence is changed or waited on. It is a lock with a cancellable wait.
	busy chan struct{}

	mu      sync.Mutex
	fence   *ExclusiveScope
	fenceAt time.Time
	// date is from the store's latest response, which arrived at dateAt.
	date, dateAt time.Time
	// owner is the token that has claimed the scope and waited.
	owner Token
	// until is the expiry that the fence is known to cover, and zero if nothing may be signed.
	// It is renewed when less than spare is left. recorded is the time in the fence.
	until, recorded time.Time
	spare           time.Duration
	// listed: the fence may have an entry with this id.
	listed bool

	inFlight   int
	drained    chan struct{} // closed when inFlight returns to zero
	unanswered []attempt
	idle       *time.Timer
}

// An attempt is one request that changes an object.
type attempt struct {
	url   string
	write WriteID
	// effect is what it does if it is committed, and etag the ETag that it requires, if any.
	effect effect
	etag   string
	// until is its expiry, later for a long completion.
	until time.Time
}

type effect int

const (
	creates effect = iota
	replaces
	removes
	alters // tags or the ACL
)

// longCommit is how much longer than B the completion of many parts may take.
const longCommit = 15 * time.Minute

func (p *permit) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case p.busy <- struct{}{}:
		return func() { <-p.busy }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// locked runs f while nothing else reads or changes p.
func (p *permit) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

// last returns the fence as last seen, nil if it never was. It must not be changed.
func (p *permit) last() (f *ExclusiveScope) {
	p.locked(func() { f = p.fence })
	return f
}

// saw records a reading or a confirmed swap of the fence.
func (p *permit) saw(f *ExclusiveScope) {
	p.note(f.Date)
	p.locked(func() {
		if p.fence == nil || p.fence.Issuer != f.Issuer || p.fence.Number <= f.Number {
			p.fence, p.fenceAt = f, time.Now()
		}
		if f.Number > p.owner.number {
			p.until = time.Time{}
		}
	})
}

// note records the date of a response, and forgets the attempts that it shows to be dead.
func (p *permit) note(date time.Time) {
	if date.IsZero() {
		return
	}
	p.locked(func() {
		p.date, p.dateAt = date, time.Now()
		p.unanswered = slices.DeleteFunc(p.unanswered, func(a attempt) bool { return date.After(p.bounds.deadAfter(a.until)) })
	})
}

// now estimates the store's date. It only chooses expiries, which are recorded before they are
// used, so a wrong estimate costs a request and nothing else. The caller holds mu.
func (p *permit) now() time.Time { return p.date.Add(time.Since(p.dateAt)).Truncate(time.Second) }

// estimate is now for callers that do not hold mu.
func (p *permit) estimate() (date time.Time) {
	p.locked(func() { date = p.now() })
	return date
}

// age returns how long ago the fence was last seen.
func (p *permit) age() (d time.Duration) {
	p.locked(func() { d = time.Since(p.fenceAt) })
	return d
}

// limitTo returns the limit that ends at until. The caller holds mu.
func (p *permit) limitTo(until time.Time) Limit {
	from := until.Add(-p.bounds.T)
	if p.date.Before(from) && from.Sub(p.date) < farAhead {
		from = p.date
	}
	return Limit{From: from.Add(-limitLeadTime), For: until.Sub(from) + limitLeadTime}
}

// fresh returns the limit of a request or a permit that is made now.
func (p *permit) fresh() (l Limit) {
	p.locked(func() { l = p.limitTo(p.now().Add(p.bounds.T)) })
	return l
}

// grant allows signing, after the fence was confirmed to cover it.
func (p *permit) grant(until, recorded time.Time, spare time.Duration) {
	p.locked(func() { p.until, p.recorded, p.spare = until, recorded, spare })
}

// begin starts an attempt of tok if the permit covers it. With anyway, a permit that is about to
// end is good enough. [permit.end] must follow.
func (p *permit) begin(tok Token, long, anyway bool) (l Limit, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.owner != tok || p.until.IsZero():
		return l, false
	case long && p.recorded.Before(p.until.Add(longCommit)):
		return l, false
	case !anyway && p.until.Sub(p.now()) < p.spare:
		return l, false
	}
	if p.inFlight++; p.inFlight == 1 {
		p.drained = make(chan struct{})
	}
	return p.limitTo(p.until), true
}

// end ends an attempt. Only its own complete response answers it. whenIdle is called if no
// further attempt follows within T.
func (p *permit) end(a attempt, answered bool, whenIdle func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !answered {
		p.unanswered = append(p.unanswered, a)
	}
	if p.inFlight--; p.inFlight == 0 {
		close(p.drained)
	}
	if p.idle == nil {
		p.idle = time.AfterFunc(p.bounds.T, whenIdle)
	} else {
		p.idle.Reset(p.bounds.T)
	}
}

// expired records that the store refused a request with limit l as too late.
func (p *permit) expired(l Limit) {
	p.locked(func() {
		if !p.until.After(l.end()) {
			p.until = time.Time{}
		}
	})
}

// stop ends all signing and waits for the attempts in flight. It returns the expiry of the last
// unanswered one, zero if there is none. The caller holds busy.
func (p *permit) stop(ctx context.Context) (until time.Time, err error) {
	var drained chan struct{}
	p.locked(func() { p.until, drained = time.Time{}, p.drained })
	if drained != nil {
		select {
		case <-drained:
		case <-ctx.Done():
			return until, ctx.Err()
		}
	}
	p.locked(func() {
		if p.idle != nil {
			p.idle.Stop()
		}
	})
	return latestExpiry(p.pending(func(attempt) bool { return true })), nil
}

// pending returns the unanswered attempts that match, and may still be committed.
func (p *permit) pending(match func(attempt) bool) (list []attempt) {
	p.locked(func() {
		for _, a := range p.unanswered {
			if match(a) {
				list = append(list, a)
			}
		}
	})
	return list
}

func latestExpiry(list []attempt) (until time.Time) {
	for _, a := range list {
		if a.until.After(until) {
			until = a.until
		}
	}
	return until
}
