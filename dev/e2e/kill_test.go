package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/s3store"
)

var (
	killRounds = flag.Int("kill.rounds", testsize.Pick(3, 6), "how many processes each TestKill... kills, of each kind")
	killSeed   = flag.Uint64("kill.seed", 1, "the seed that chooses where they are killed")
)

// allKills counts the processes that these tests have killed.
var allKills atomic.Int64

// countKill counts one. The test that made the latest kill prints the total when it ends.
func countKill(t *testing.T) {
	n := allKills.Add(1)
	t.Cleanup(func() {
		if allKills.Load() == n {
			t.Logf("%d kills by all tests so far", n)
		}
	})
}

// roundsUntil yields the rounds that -kill.rounds asks for, and up to 20 more until enough is true.
// A kill may come before the work or after it, and then shows little.
func roundsUntil(enough func() bool) iter.Seq[int] {
	return func(yield func(int) bool) {
		for round := range *killRounds + 20 {
			if round >= *killRounds && enough() || !yield(round) {
				return
			}
		}
	}
}

// program runs s3fence against s in a separate process.
func program(t testing.TB, s *servers.Server, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), exe(), args...)
	cmd.Env = append(os.Environ(), "S3FENCE_LOCAL=", "S3FENCE_NO_PROOF=1")
	for k, v := range withTableOf(t, serverEnv(s, s)) {
		cmd.Env = append(cmd.Env, k+"="+v)
	}
	return cmd
}

// reached waits until a request is held.
func reached(t *testing.T, held *faultproxy.Injection) {
	t.Helper()
	select {
	case <-held.Reached():
	case <-time.After(processTimeout):
		t.Fatal("the request was not sent")
	}
}

// onItsWay reports whether a held request is still in flight.
func onItsWay(p *faultproxy.Proxy) bool {
	return slices.ContainsFunc(p.Requests(), func(r faultproxy.Request) bool {
		return len(r.Faults) > 0 && r.Upstream == 0 && r.Err == nil
	})
}

// letArrive releases the held request and waits for the server to process it.
func letArrive(t *testing.T, p *faultproxy.Proxy, held *faultproxy.Injection) {
	t.Helper()
	held.Release()
	serverstest.Until(t, "what was held has its answer", func() bool { return !onItsWay(p) })
}

// killAt runs s3fence through the proxy and kills it soon after held is reached. The held
// request arrives when arrive is called.
func killAt(t *testing.T, s *servers.Server, p *faultproxy.Proxy, held *faultproxy.Injection, rng *rand.Rand, args []string) (arrive func()) {
	t.Helper()
	cmd := program(t, serverstest.At(s, p.URL()), args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case <-held.Reached():
	case err := <-ended:
		t.Fatalf("%q: it ended before: %v\n%s", args, err, &stderr)
	}
	// No event to wait for: the other requests continue, and it may be killed at any time.
	time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-ended
	countKill(t)
	return func() { letArrive(t, p, held) }
}

// nothingLeft fails the test for each multipart upload in the bucket. MinIO sometimes keeps
// listing an upload that no longer exists.
func nothingLeft(t *testing.T, s *servers.Server, bucket string) {
	t.Helper()
	client := serverstest.S3Client(s)
	for up, err := range front.Unseal(s3store.New(client, bucket, nil)).Uploads(t.Context(), "") {
		if err == nil {
			_, err = client.ListParts(t.Context(), &s3.ListPartsInput{Bucket: &bucket, Key: &up.Key, UploadId: &up.ID})
			if e, ok := errors.AsType[smithy.APIError](err); ok && e.ErrorCode() == "NoSuchUpload" {
				continue
			}
		}
		t.Errorf("left behind: %+v, %v", up, err)
	}
}

// kill -9 during a multipart upload: while any one request or response is in flight, or at
// an arbitrary time. A request in flight arrives after the process has died: soon, after
// the upload was rerun, or never. The key always holds the old object or the complete new
// one. A rerun completes the upload, and no upload is left after an audit.
func TestKill(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket, size, token = "kill", 64 << 20, "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"
	g := shareBucket(t, m, bucket)
	store := front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil))
	tok, err := engine.ParseToken(token)
	if err != nil {
		t.Fatal(err)
	}
	older, err := engine.NewToken(tok.Issuer(), tok.Scope(), tok.Number()-1)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "file")
	body := noise.Bytes(1, size)
	if err := os.WriteFile(file, body, 0o600); err != nil {
		t.Fatal(err)
	}
	whole, old := sha256.Sum256(body), sha256.Sum256([]byte("old"))

	// holds returns what is at the key: "", "old" or "new".
	holds := func(key string) string {
		t.Helper()
		_, r, err := g.Get(t.Context(), key, nil)
		if errors.Is(err, engine.ErrNotFound) {
			return ""
		}
		if err != nil {
			t.Fatalf("%s: %v", key, err)
		}
		defer r.Close()
		h := sha256.New()
		n, err := io.Copy(h, r)
		switch {
		case err != nil:
			t.Fatalf("%s: %v", key, err)
		case bytes.Equal(h.Sum(nil), whole[:]):
			return "new"
		case !bytes.Equal(h.Sum(nil), old[:]):
			t.Fatalf("%s holds %d bytes that are neither the old object nor the new one", key, n)
		}
		return "old"
	}

	uploads := func() (n int) {
		for _, err := range store.Uploads(t.Context(), "") {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		return n
	}

	rng := rand.New(rand.NewPCG(*killSeed, 0))
	outcomes := map[string]int{}
	for round := range roundsUntil(func() bool { return uploads() > 0 }) {
		// The requests read the scope fence, read the object, create the upload, send eight
		// or nine parts, read again and complete the upload.
		at := faultproxy.Rule{Nth: 1 + rng.IntN(13), Fault: faultproxy.Fault{Kind: faultproxy.Hold}}
		if rng.IntN(2) == 0 {
			at.Fault.Kind = faultproxy.HoldAnswer
		}
		if rng.IntN(3) == 0 { // otherwise it is rarely hit
			at.Method, at.Query, at.Nth = "POST", "uploadId", 1
		}
		arrives := []string{"soon", "late", "never"}[rng.IntN(3)]
		name := fmt.Sprintf("round %d: %q, arrives %s", round, at, arrives)
		key, id, before := "k"+strconv.Itoa(round), fmt.Sprintf("%032x", round+1), ""
		if rng.IntN(2) == 0 {
			before = "old"
			if _, err := g.Put(t.Context(), older, key, engine.Bytes([]byte("old")), nil); err != nil {
				t.Fatal(err)
			}
		}
		args := []string{"put", "--json", "--token", token, "--write-id", id, file, "s3://" + bucket + "/" + key}

		p, err := faultproxy.New(m.URL)
		if err != nil {
			t.Fatal(err)
		}
		reached := make(<-chan struct{})
		release := func() {}
		var anyTime <-chan time.Time
		if rng.IntN(4) == 0 {
			name = fmt.Sprintf("round %d: any time", round)
			anyTime = time.After(time.Duration(rng.IntN(700)) * time.Millisecond)
		} else {
			held := p.Hold(at)
			reached, release = held.Reached(), func() { letArrive(t, p, held) }
		}
		cmd := program(t, serverstest.At(m, p.URL()), args...)
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case <-reached:
		case <-anyTime:
		case err := <-ended:
			if anyTime == nil || err != nil {
				t.Fatalf("%s: it ended before: %v\n%s", name, err, &stderr)
			}
			ended <- nil
		}
		if err := cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
			t.Fatal(err)
		}
		if <-ended != nil {
			countKill(t)
		}
		if got := holds(key); got != before && got != "new" {
			t.Errorf("%s: it held %q and holds %q", name, before, got)
		}
		if arrives == "soon" {
			release()
			if got := holds(key); got != before && got != "new" {
				t.Errorf("%s: it held %q and holds %q after what was under way", name, before, got)
			}
		}

		out, err := program(t, m, args...).Output()
		var res struct{ Outcome string }
		if err := errors.Join(err, json.Unmarshal(out, &res)); err != nil {
			t.Errorf("%s: again: %v: %s", name, err, out)
		}
		outcomes[res.Outcome]++
		want := []string{"created", "already-applied"}
		if before != "" {
			want[0] = "replaced"
		}
		if !slices.Contains(want, res.Outcome) || holds(key) != "new" {
			t.Errorf("%s: again: %s", name, out)
		}
		if arrives == "late" {
			release()
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		if holds(key) != "new" {
			t.Errorf("%s: after all it is gone", name)
		}
	}
	t.Logf("seed %d: run again: %v", *killSeed, outcomes)

	left := uploads()
	if left == 0 {
		t.Error("no upload was left behind: nothing was killed in the middle of one")
	}
	out, err := program(t, m, "audit", "--json", "--abort-uploads", "--older-than", "0", "s3://"+bucket+"/k").Output()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf(`"aborted_uploads":%d,`, left)) {
		t.Errorf("%d uploads, the audit: %v: %s", left, err, out)
	}
	nothingLeft(t, m, bucket)
}
