//go:build unix

package fight

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var stormFor = flag.Duration("lease.storm", 20*time.Second, "how long TestLeaseStorm lets processes fight")

// TestLeaseStorm is the fight with every fault at once. Besides the pauses and kills of the
// processes, MinIO is killed and restarted, and requests to both servers are lost, delayed,
// failed, and sent again much later. The storm begins after the first hand-over.
func TestLeaseStorm(t *testing.T) {
	tier.Second(t)
	m, d := serverstest.MinIO(t, nil), serverstest.SharedDynalite(t)
	a := fighterConfig{S3: m, DynamoDB: d, Bucket: serverstest.Name(t), Table: serverstest.Name(t), Versioned: true, Storm: true}
	makeBucket(t, &a)
	h := leaseFight(t, &a, *stormFor, &storm{minio: m, s3: proxy(t, m), dynamo: proxy(t, d)})
	if *stormFor >= 10*time.Minute && h.handOvers() < 2 {
		t.Error("nobody handed over during the storm")
	}
}

// A storm is the faults of the servers and of the network.
type storm struct {
	minio      *servers.Server
	s3, dynamo *faultproxy.Proxy
}

// over returns the configuration as the fighters reach it.
func (s *storm) over(a fighterConfig) fighterConfig {
	a.S3, a.DynamoDB = serverstest.At(a.S3, s.s3.URL()), serverstest.At(a.DynamoDB, s.dynamo.URL())
	return a
}

// network returns the faults of the requests to MinIO. Few of them lose an
// answer, since an owner that misses one can't hand over. None repeats an answered request,
// which the protocol rules out.
func (s *storm) network(seed uint64) (*faultproxy.Chooser, error) {
	weights := []faultproxy.Weight{{Weight: 150}, {Weight: 45, Fault: faultproxy.Fault{Kind: faultproxy.Delay, Delay: 60 * time.Millisecond}}}
	for _, f := range []faultproxy.Fault{
		{Kind: faultproxy.DropAnswer}, {Kind: faultproxy.Reset}, {Kind: faultproxy.Delay, Delay: 3 * time.Second}, // longer than a permit
		{Kind: faultproxy.Status, Status: 409}, {Kind: faultproxy.Status, Status: 503},
	} {
		weights = append(weights, faultproxy.Weight{Weight: 1, Fault: f})
	}
	return faultproxy.Random(seed, weights...)
}

// rage begins when the fighters are no longer spared. It breaks the network, restarts MinIO and
// replays old requests until ctx ends, after d. It leaves MinIO running.
func (s *storm) rage(ctx context.Context, t *testing.T, seed uint64, d time.Duration, spared *atomic.Bool) {
	for spared.Load() && ctx.Err() == nil {
		time.Sleep(100 * time.Millisecond)
	}
	d = d * 2 / 3 // a part of it has passed
	network, err := s.network(seed)
	if err != nil {
		t.Error(err)
		return
	}
	s.s3.Randomly(network)
	s.dynamo.Randomly(faultproxy.BadNetwork(seed))
	rng := rand.New(rand.NewPCG(seed, fighters))
	var restarts, replayed, requests, faults int
	for every := min(d/2, 40*time.Second); ctx.Err() == nil && !t.Failed(); {
		select {
		case <-ctx.Done():
		case <-time.After(every/2 + time.Duration(rng.Int64N(int64(every)))):
			if err := errors.Join(s.minio.Kill(), s.minio.Restart(t.Context())); err != nil {
				t.Error(err)
				return
			}
			restarts++
		}
		for _, p := range []*faultproxy.Proxy{s.s3, s.dynamo} {
			sent, _ := p.SendDuplicates(t.Context()) // one without an answer is one more fault
			replayed += len(sent)
		}
		for _, r := range s.s3.Requests() {
			requests++
			faults += len(r.Faults)
		}
		s.s3.ClearRequests()
		s.dynamo.ClearRequests()
	}
	t.Logf("MinIO was killed %d times; %d of %d requests to it met a fault; %d requests to both servers were replayed", restarts, faults, requests, replayed)
	if restarts == 0 || faults == 0 {
		t.Error("there was no storm")
	}
}
