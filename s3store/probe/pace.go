package probe

import (
	"context"
	"iter"
	"net/http"
	"time"
)

// paced sends a write, and repeats it for some seconds while the store returns 429. R2 does
// that to the second write to a key within a second.
func paced[T any](ctx context.Context, send func() (T, error)) (T, error) {
	for try := 0; ; try++ {
		v, err := send()
		if status, _ := statusOf(err); status != http.StatusTooManyRequests || try == 8 {
			return v, err
		}
		select {
		case <-time.After(35 * time.Millisecond << min(try, 5)):
		case <-ctx.Done():
			return v, err
		}
	}
}

// budget is how long a check may go on starting new rounds.
func (p *probe) budget() time.Duration { return size(p, 15*time.Second, 5*time.Second) }

// rounds yields the numbers of the rounds of a full or a quick run. On a slow store it ends
// early, but not before the third round.
func (p *probe) rounds(full, quick int) iter.Seq[int] {
	return func(yield func(int) bool) {
		begin := time.Now()
		for r := range size(p, full, quick) {
			if (r >= 3 && time.Since(begin) > p.budget()) || !yield(r) {
				return
			}
		}
	}
}

// raceRounds yields the rounds of a contest: two in which the number of writers grows,
// and 20 (3 in a quick run) at full size.
func (p *probe) raceRounds() iter.Seq[int] { return p.rounds(2+20, 2+3) }

// writers returns how many writers race next in c. SeaweedFS serves about one writer per second,
// and drops those that outlast its idle timeout. So the number starts small, and doubles until a
// round is slow. Rounds may be quick by chance, so even the largest must fit into that timeout.
func (p *probe) writers(c *contest) int {
	const few, many = 4, 16
	if p.slowRaces {
		return few
	}
	return min(few<<len(c.writers), many)
}

// contend runs one round of c.
func (p *probe) contend(c *contest, write func(i int) entry) []entry {
	begin := time.Now()
	n := p.writers(c)
	c.writers = append(c.writers, n)
	entries := race(n, write)
	p.slowRaces = p.slowRaces || time.Since(begin) > p.budget()/3
	return entries
}
