//go:build unix

package fight

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

var stormFor = flag.Duration("lease.storm", 20*time.Second, "how long TestLeaseStorm lets processes fight")

// TestLeaseStorm is the fight with every fault at once. Besides the pauses and kills of the
// processes, MinIO is killed and restarted, and requests to both servers are lost, delayed,
// failed, and sent again much later. Some keys have unique ETags, some rely on time limits.
func TestLeaseStorm(t *testing.T) {
	m, d := serverstest.MinIO(t, nil), serverstest.SharedDynalite(t)
	a := arena{S3: m, DynamoDB: d, Bucket: serverstest.Name(t), Table: serverstest.Name(t), Limited: true, Storm: true}
	makeBucket(t, &a)
	leaseFight(t, &a, *stormFor, &storm{minio: m, s3: proxy(t, m), dynamo: shielded(t, d)})
}

// A storm is the faults of the servers and of the network.
type storm struct {
	minio      *servers.Server
	s3, dynamo *faultproxy.Proxy
}

// over returns the arena as the fighters reach it.
func (s *storm) over(a arena, seed uint64) arena {
	s.s3.Randomly(faultproxy.BadNetwork(seed))
	s.dynamo.Randomly(faultproxy.BadNetwork(seed))
	a.S3, a.DynamoDB = serverstest.At(a.S3, s.s3.URL()), serverstest.At(a.DynamoDB, s.dynamo.URL())
	return a
}

// rage restarts MinIO and replays old requests until ctx ends, after d. It leaves MinIO running.
func (s *storm) rage(ctx context.Context, t *testing.T, seed uint64, d time.Duration) {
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
