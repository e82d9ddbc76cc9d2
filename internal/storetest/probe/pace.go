package probe

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// budget is how long a check may go on starting new rounds.
func (p *probe) budget() time.Duration { return size(p, 15*time.Second, 5*time.Second) }

// play runs the given number of rounds, and returns how many have counted. On a slow store it ends
// early, but not before the third. A round that a fault has ended does not count, and is replaced.
// Each call of round gets another number, and may end the check with stop.
func (p *probe) play(ctx context.Context, rounds int, round func(n int) (stop bool, err error)) (int, error) {
	const least = 3
	begin := time.Now()
	counted := 0
	faults := 0
	progress := begin
	for n := 0; counted < rounds && (counted < least || time.Since(begin) <= p.budget()); n++ {
		stop, err := round(n)
		switch {
		case ctx.Err() != nil:
			return counted, ctx.Err()
		case stop:
			return counted + 1, err
		case err == nil:
			counted++
			faults = 0
			progress = time.Now()
			continue
		case !isFault(err):
			return counted, err
		case faults < faultRepeats, time.Since(progress) < maxDelay:
		case counted >= least:
			return counted, nil
		default:
			p.mayRepeat = false // it has been repeated enough
			return counted, err
		}
		if err := pool.Sleep(ctx, faultPause<<min(faults, faultRepeats)); err != nil {
			return counted, err
		}
		faults++
	}
	return counted, nil
}

// raceRounds is the number of rounds in a contest: two in which the number of writers grows,
// and 20 (3 in a quick run) at full size. Small races get more rounds, so that a rare fault has as many
// writes in which to show.
func (p *probe) raceRounds() int {
	rounds := 2 + size(p, 20, 3)
	if p.slowRaces {
		return rounds * manyWriters / fewWriters
	}
	return rounds
}

// The sizes of a race.
const fewWriters, manyWriters = 4, 16

// writers returns how many writers race next in c. Some stores serve the writers of a key seconds apart,
// so the number starts small, and doubles until a round is slow.
func (p *probe) writers(c *contest) int {
	if p.slowRaces {
		return fewWriters
	}
	return min(fewWriters<<min(len(c.writers), 2), manyWriters)
}

// isSeaweedFS reports whether the store says that it is SeaweedFS, whose races must stay small even if
// they are quick by chance. It serves the losers up to nine seconds apart. If one waits for longer than the
// idle timeout, every later GET on its connection gets an empty 200, which would end the run.
func (p *probe) isSeaweedFS(ctx context.Context) bool {
	if p.client == nil {
		return false
	}
	_, err := p.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &p.Bucket, Key: new(p.root + "absent")}, once)
	missing, ok := errors.AsType[*smithyhttp.ResponseError](err)
	return ok && strings.HasPrefix(missing.Response.Header.Get("Server"), "SeaweedFS")
}

// contend runs one round of c.
func (p *probe) contend(ctx context.Context, c *contest, write func(ctx context.Context, i int) entry) []entry {
	begin := time.Now()
	n := p.writers(c)
	c.writers = append(c.writers, n)
	entries := race(ctx, n, write)
	p.slowRaces = p.slowRaces || time.Since(begin) > p.budget()/3
	return entries
}
