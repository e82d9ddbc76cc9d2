package realservers

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
)

var (
	uploadsFull = flag.Bool("uploads.full", false, "TestUploadRace has 20 writers of 64 MiB, not 8 of 12 MiB")
	uploadsSeed = flag.Uint64("uploads.seed", 0, "the one seed that TestUploadRace runs")
)

// A pattern is a body of any size that takes a MiB of memory. Its bytes repeat with a period
// that is not a multiple of the part size.
type pattern []byte

func newPattern(seed uint64) pattern { return noise.Bytes(seed, 1<<20+7) }

// ReadAt implements io.ReaderAt.
func (p pattern) ReadAt(b []byte, off int64) (int, error) {
	for n := 0; n < len(b); {
		n += copy(b[n:], p[(off+int64(n))%int64(len(p)):])
	}
	return len(b), nil
}

func (p pattern) body(size int64) engine.Body { return engine.ReaderAt(p, size) }

// sumOf is the SHA-256 of what r holds.
func sumOf(t *testing.T, r io.Reader) string {
	t.Helper()
	h := (engine.Checksum{Algorithm: "SHA256"}).NewHash()
	if _, err := io.Copy(h, r); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// lossyNetwork are the faults of a network that loses and delays requests, but repeats none.
var lossyNetwork = []faultproxy.Weight{
	{Weight: 80},
	{Weight: 6, Fault: faultproxy.Fault{Kind: faultproxy.DropAnswer}},
	{Weight: 2, Fault: faultproxy.Fault{Kind: faultproxy.TruncateAnswer}},
	{Weight: 4, Fault: faultproxy.Fault{Kind: faultproxy.Reset}},
	{Weight: 8, Fault: faultproxy.Fault{Kind: faultproxy.Delay, Delay: 60 * time.Millisecond}},
	{Weight: 3, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: 500}},
	{Weight: 3, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: 503}},
}

// Writers on both SDKs send large bodies in parts to one key on MinIO, each with a token of its
// own, while requests are lost and delayed. The object's numbers rise, its bodies are intact,
// and every writer gets an accurate result. The only uploads left behind are those that no
// client learned about. A seed gives each request the same fault, but not the same timing.
func TestUploadRace(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	writers, size, seeds := 8, int64(12<<20), testsize.Pick([]uint64{1, 2}, []uint64{1, 2, 3, 4, 5, 6})
	if *uploadsFull {
		writers, size, seeds = 20, 64<<20, []uint64{1, 2}
	}
	if *uploadsSeed != 0 {
		seeds = []uint64{*uploadsSeed}
	}
	told := map[string]int{}
	for _, seed := range seeds {
		again := fmt.Sprintf("S3FENCE_TIER=all S3FENCE_SERVERS=minio go test ./dev/realservers -run '^TestUploadRace$' -uploads.full=%v -uploads.seed %d", *uploadsFull, seed)
		if !t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { uploadRace(t, m, seed, writers, size, told) }) {
			t.Log("again: " + again)
		}
	}
	t.Logf("seeds %v: %v", seeds, told)
	if told["written"] == 0 || told["stale"] == 0 {
		t.Errorf("not both success and refusal: %v", told)
	}
}

// uploadRace runs one seed on a bucket of its own. For even seeds the bucket keeps versions,
// which show every write. It counts the writers' results.
func uploadRace(t *testing.T, m *servers.Server, seed uint64, writers int, size int64, told map[string]int) {
	const key = "race/key"
	bucket := newBucket(t, m)
	versions := seed%2 == 0
	if versions {
		if _, err := serverstest.S3Client(m).PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
			Bucket: &bucket, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
		}); err != nil {
			t.Fatal(err)
		}
	}
	through, proxy := behind(t, m, "")
	faults, err := faultproxy.Random(seed, lossyNetwork...)
	if err != nil {
		t.Fatal(err)
	}
	proxy.Randomly(faults)
	t.Log("faults: " + faults.String())

	direct := sdks["aws"](t, m, bucket)
	toks := share(t, direct).take(t, writers)
	type end struct {
		res engine.Result
		err error
	}
	ends := make([]end, writers)
	var wg sync.WaitGroup
	rng := rand.New(rand.NewPCG(seed, 0))
	for i, tok := range toks {
		sdk := []string{"aws", "minio-go"}[(i+int(seed))%2]
		// Some writers start after others have finished, and some of those are older.
		later := time.Duration(rng.IntN(200*writers)) * time.Millisecond / 2
		wg.Go(func() {
			time.Sleep(later) // real time, since the servers and faults are real
			g := guardOn(sdks[sdk](t, through, bucket), shortBackoff)
			res, err := g.Put(t.Context(), tok, key, newPattern(seed<<32|uint64(i)).body(size), &engine.PutOptions{PartSize: engine.MinPart, Concurrency: 4})
			ends[i] = end{res, err}
		})
	}
	wg.Wait()

	ids := []string{""}
	if versions {
		ids = nil
		for v, err := range engine.Versions(t.Context(), direct, key) {
			if err != nil {
				t.Fatal(err)
			}
			ids = append(ids, v.ID)
		}
		slices.Reverse(ids) // the oldest first
	}
	written := map[int64]engine.Record{}
	var last int64
	for _, id := range ids {
		obj, body, err := direct.Get(t.Context(), key, engine.ReadOptions{VersionID: id})
		if err != nil {
			t.Fatal(err)
		}
		sum := sumOf(t, body)
		if err := body.Close(); err != nil {
			t.Fatal(err)
		}
		rec, err := engine.ParseRecord(obj.Metadata[engine.RecordKey])
		if err != nil {
			t.Fatal(err)
		}
		if rec.Number <= last {
			t.Errorf("number %d became the object after %d", rec.Number, last)
		}
		last, written[rec.Number] = rec.Number, rec
		if want := sumOf(t, newPattern(seed<<32|uint64(rec.Number-1)).body(size).Reader()); sum != want {
			t.Errorf("the object of number %d has other bytes than its writer's", rec.Number)
		}
	}

	for i, e := range ends {
		number := toks[i].Number()
		rec, there := written[number]
		if there && rec != e.res.Record {
			t.Errorf("the record of number %d is %v, its writer's %v", number, rec, e.res.Record)
		}
		var r *engine.Refusal
		errors.As(e.err, &r)
		what := "written"
		switch {
		case e.err == nil:
			if number > last || versions && !there {
				t.Errorf("writer %d reported success: %+v", number, e.res)
			}
		case engine.ReasonOf(e.err) == engine.ErrOutcomeUnknown:
			what = "unknown"
		case r != nil && r.Reason == engine.ErrStale:
			what = "stale"
			if r.MayHaveApplied {
				what = "stale, may have been applied"
			} else if there {
				t.Errorf("writer %d was told that nothing was written, and it was: %v", number, e.err)
			}
			if r.Held == nil || r.Held.Number <= number || r.Held.Number > last {
				t.Errorf("writer %d is stale to %v: the last is %d", number, r.Held, last)
			}
		default:
			what = "failed"
			if there {
				t.Errorf("writer %d got a plain failure, and it was written: %v", number, e.err)
			}
			t.Logf("writer %d: %v", number, e.err)
		}
		told[what]++
	}

	// The only uploads left are those whose id no client learned.
	lost := 0
	named := map[string]bool{}
	for _, q := range proxy.Requests() {
		if query, err := url.ParseQuery(q.Query); err != nil {
			t.Error(err)
		} else if id := query.Get("uploadId"); id != "" {
			named[id] = true
		} else if query.Has("uploads") && q.Upstream == 200 && slices.ContainsFunc(q.Faults, func(f faultproxy.Fault) bool {
			return f.Kind == faultproxy.DropAnswer || f.Kind == faultproxy.TruncateAnswer
		}) {
			lost++
		}
	}
	var left []string
	for up, err := range direct.Uploads(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, up.ID)
		if named[up.ID] {
			t.Errorf("upload %s was left behind by one who knew of it", up.ID)
		}
	}
	if len(left) != lost {
		t.Errorf("%d uploads are left, %d answers to their creation were lost: %s", len(left), lost, strings.Join(left, " "))
	}
	told["uploads left by lost answers"] += lost
	sum, err := audit.Run(t.Context(), direct, &audit.Options{AbortUploads: true, OlderThan: -1}, func(audit.Finding) error { return nil })
	if err != nil || sum.Aborted != int64(lost) || sum.Violations != 0 {
		t.Errorf("audit: %+v, %v", sum, err)
	}
	for up, err := range direct.Uploads(t.Context(), "") {
		t.Errorf("left behind after the audit: %+v, %v", up, err)
	}
}
