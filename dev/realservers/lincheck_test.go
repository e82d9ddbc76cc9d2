package realservers

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/lincheck"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/s3store"
)

var (
	seedsFlag  = flag.Int("lincheck.seeds", testsize.Pick(4, 10), "how many seeds TestLinearizable runs, from 1 up")
	roundsFlag = flag.Uint64("lincheck.rounds", 3, "how many rounds of 12 calls a seed of TestLinearizable has")
	seedFlag   = flag.Uint64("lincheck.seed", 0, "the one seed that TestLinearizable runs")
)

// Writers on both SDKs, with tokens from dynalite, write one key on MinIO while their requests
// are lost and delayed. Their results are checked against a fenced register. A seed
// gives each client the same operations, and each request the same fault, but not the same
// timing.
func TestLinearizable(t *testing.T) {
	linearizable(t, serverstest.SharedMinIO(t), func(_ *rand.Rand, o *engine.PutOptions) { o.SSE = "aws:kms" })
}

// TestLinearizableLimited is the same on an ordinary bucket without KMS: small objects whose
// ETags can repeat.
func TestLinearizableLimited(t *testing.T) {
	linearizable(t, serverstest.SharedMinIONoKMS(t), func(_ *rand.Rand, o *engine.PutOptions) { o.SSE = "" })
}

func linearizable(t *testing.T, m *servers.Server, change func(*rand.Rand, *engine.PutOptions)) {
	t.Helper()
	d := serverstest.SharedDynalite(t)
	iss := openIssuer(t, d, newTable(t, d))
	buckets := [2]string{newBucket(t, m), newBucket(t, m)}
	serverstest.KeepVersions(t, m, buckets[0])
	direct := serverstest.S3Client(m)
	var scopes [2]sharedScope
	for i, bucket := range buckets {
		scopes[i] = shareIn(t, sdks["aws"](t, m, bucket), iss)
	}
	var histories, outcomes, calls atomic.Int64
	name := t.Name()
	serverstest.Seeds(t, *seedsFlag, *seedFlag, func(t *testing.T, seed uint64) {
		w := &lincheck.Workload{
			Key: fmt.Sprintf("lin/%d/key", seed), Readers: 2, Ops: 2, Options: change,
			Issue:  scopes[seed%2].issue,
			Reader: engine.New(front.Unseal(s3store.New(direct, buckets[seed%2], nil)), nil),
			// Pauses are real, as the server has no fake clock. A one-second pause takes 50 ms.
			Sleep: func(d time.Duration) { time.Sleep(d / 20) },
		}
		h, log := linRun(t, m, buckets[seed%2], seed, w)
		var written []lincheck.Written
		if seed%2 == 0 {
			written = linVersions(t, w.Reader.Store(), w.Key)
		}
		if v := h.Check(written); v != nil {
			v.Report(t, seed, fmt.Sprintf("S3FENCE_TIER=all S3FENCE_SERVERS=minio,dynalite go test ./dev/realservers -run '^%s$' -lincheck.seed %d", name, seed))
		}
		histories.Add(1)
		for _, o := range h.Ops() {
			calls.Add(1)
			if o.Kind == "put" && o.Err == nil {
				outcomes.Add(1)
			}
		}
		if t.Failed() || *seedFlag != 0 {
			t.Log(log)
		}
	})
	t.Logf("%d seeds: %d calls, %d of them writes that were made", histories.Load(), calls.Load(), outcomes.Load())
	if outcomes.Load() == 0 {
		t.Error("nothing was written")
	}
}

// linRun runs one seed of the workload, with writers behind a bad network.
func linRun(t *testing.T, m *servers.Server, bucket string, seed uint64, w *lincheck.Workload) (h *lincheck.History, log string) {
	t.Helper()
	through, proxy := behind(t, m, "")
	faults, err := faultproxy.Random(seed, lossyNetwork...)
	if err != nil {
		t.Fatal(err)
	}
	proxy.Randomly(faults)
	for i := range 4 {
		sdk := "aws"
		if i%2 == 1 {
			sdk = "minio-go"
		}
		w.Writers = append(w.Writers, guardOn(sdks[sdk](t, through, bucket), shortBackoff))
	}

	h = &lincheck.History{}
	for round := range *roundsFlag {
		w.Seed = seed + round<<32
		if err := w.Run(t.Context(), h); err != nil {
			t.Fatal(err)
		}
	}
	w.Read(t.Context(), h, len(w.Writers)+w.Readers, 0, false)
	log = "faults: " + faults.String() + "\nrequests through the proxy:\n"
	for _, r := range proxy.Requests() {
		log += fmt.Sprintf("  %-4s server %d, client %d, faults %v, if %s%s, %s\n", r.Method, r.Upstream, r.Status,
			r.Faults, r.Header.Get("If-Match"), r.Header.Get("If-None-Match"), r.Header.Get("X-Amz-Meta-Fence-Token"))
	}
	return h, log
}

// linVersions returns the versions of key, oldest first.
func linVersions(t *testing.T, s engine.Store, key string) []lincheck.Written {
	t.Helper()
	written := []lincheck.Written{}
	for v, err := range engine.Versions(t.Context(), s, key) {
		if err != nil {
			t.Fatal(err)
		}
		out, r, err := s.Get(t.Context(), key, engine.ReadOptions{VersionID: v.ID})
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		r.Close()
		got := lincheck.Written{Content: string(body)}
		if rec, err := engine.ParseRecord(out.Metadata[engine.RecordKey]); err == nil {
			got.Record = &rec
		}
		written = append(written, got)
	}
	slices.Reverse(written)
	return written
}
