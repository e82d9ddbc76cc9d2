package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storeclock"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// killAtOneOf runs s3fence and kills it while one of the requests, or its response, is in
// flight. That request arrives when arrive is called.
func killAtOneOf(t *testing.T, s *servers.Server, rng *rand.Rand, requests []faultproxy.Rule, args []string) (arrive func()) {
	t.Helper()
	p, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	at := requests[rng.IntN(len(requests))]
	at.Fault.Kind = []faultproxy.Kind{faultproxy.Hold, faultproxy.HoldAnswer}[rng.IntN(2)]
	return killAt(t, s, p, p.Hold(at), rng, args)
}

// succeeds runs s3fence and returns its standard output.
func succeeds(t *testing.T, s *servers.Server, args ...string) string {
	t.Helper()
	cmd := program(t, s, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v: %s", args, err, &stderr)
	}
	return string(out)
}

// permitsExpire is longer than a new owner on MinIO waits for one that was killed.
const permitsExpire = 15 * time.Minute

// onAClock returns MinIO behind a clock that the test can advance.
func onAClock(t *testing.T, minio *servers.Server) (*servers.Server, *storeclock.Clock) {
	clock := storeclock.Start(t, minio, storeclock.Hooks{})
	return serverstest.At(minio, clock.URL), clock
}

// laterOwner returns the n-th token of the scope of first, which is from [ownerToken].
func laterOwner(t *testing.T, first engine.Token, n int64) engine.Token {
	t.Helper()
	tok, err := nthToken(t, n).Exclusive(first.Home())
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// A fencedBody is an object: its fencing number, 0 for none, and its bytes.
type fencedBody struct {
	number int64
	body   string
}

// kill -9 in the middle of a small put in a shared scope, and of the adoption of a small or a large object in an exclusive one.
// Number and bytes are both old or both new at any time, and the same command completes the write. A request that
// arrives after a later write changes nothing, even if a newer owner has written the old content again.
func TestKillOneObject(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	minio := serverstest.SharedMinIO(t)
	const shared, owned = "kill-one", "kill-adopt"
	makeBuckets(t, minio, owned)
	m, clock := onAClock(t, minio)
	ownedStore := front.Unseal(s3store.New(serverstest.S3Client(m), owned, nil))
	guards := map[string]*engine.Guard{shared: shareBucket(t, minio, shared), owned: vouched.Guard(ownedStore, nil)}
	serverOf := map[string]*servers.Server{shared: minio, owned: m}
	owner := ownerToken(t, m, owned, 48)
	var bucket string // of the round
	rng := rand.New(rand.NewPCG(*killSeed, 3))
	file := filepath.Join(folderOf(t, map[string][]byte{"file": []byte("new")}), "file")
	write := func(key string, o fencedBody) {
		t.Helper()
		var err error
		switch g, body := guards[bucket], engine.Bytes([]byte(o.body)); {
		case o.number == 0:
			_, err = g.Store().Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: body})
		case bucket == owned:
			g = vouched.Guard(ownedStore, &engine.Options{NoWait: true})
			_, err = g.Put(t.Context(), owner, key, body, &engine.PutOptions{Sequence: 2})
			err = errors.Join(err, g.Release(t.Context()))
		default:
			_, err = g.Put(t.Context(), nthToken(t, o.number), key, body, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	is := func(key string, allowed ...fencedBody) fencedBody {
		t.Helper()
		info, r, err := guards[bucket].Get(t.Context(), key, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		b, err := io.ReadAll(r)
		got := fencedBody{body: string(b)}
		if info.Record != nil {
			got.number = info.Record.Number
		}
		if err != nil || !slices.Contains(allowed, got) {
			t.Errorf("%s holds number %d with %d bytes %.10q, %v", key, got.number, len(b), b, err)
		}
		return got
	}

	landed := map[string]int{}
	for round := range 2 * *killRounds {
		key := fmt.Sprint("k", round)
		bucket = shared
		args := []string{"put", "--token", tokenOf48, file}
		newest := fencedBody{49, "newest"}
		before, after := fencedBody{47, "old"}, fencedBody{48, "new"}
		requests := []faultproxy.Rule{{Method: "HEAD", Key: key}, {Method: "PUT"}, {Method: "PUT"}}
		if round%2 == 1 {
			body := strings.Repeat("x", []int{10, 7 << 20}[rng.IntN(2)])
			bucket = owned
			newest.number = owner.Number()
			args, before, after = []string{"adopt", "--token", owner.String()}, fencedBody{0, body}, fencedBody{owner.Number(), body}
			complete := faultproxy.Rule{Method: "POST", Query: "uploadId"}
			requests = append(requests, faultproxy.Rule{Method: "POST", Query: "uploads"}, complete, complete)
		}
		args = append(args, "s3://"+bucket+"/"+key, "--write-id", fmt.Sprintf("%032x", round+1))
		write(key, before)
		arrive := killAtOneOf(t, serverOf[bucket], rng, requests, args)
		if is(key, before, after) == after {
			landed[args[0]]++
		}
		if rng.IntN(3) == 0 {
			arrive()
			is(key, before, after)
		}
		if rng.IntN(3) > 0 {
			succeeds(t, serverOf[bucket], args...)
			is(key, after)
		}
		if round%4 == 1 {
			clock.Skip(permitsExpire)
			owner = laterOwner(t, owner, owner.Number()+1)
			newest = fencedBody{owner.Number(), before.body}
		}
		write(key, newest)
		arrive()
		is(key, newest)
	}
	t.Logf("seed %d: %d puts and as many adoptions killed; applied by then: %v", *killSeed, *killRounds, landed)
	succeeds(t, m, "audit", "--abort-uploads", "--older-than", "0", "--issuer", "s3://"+owned, "s3://"+owned+"/k")
	nothingLeft(t, m, owned)
}

// kill -9 while a token is taken. A number may go unused, but none is issued twice and the
// counter never goes back, even if the dead process's request arrives after later ones.
func TestKillIssue(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, d := serverstest.SharedMinIO(t), serverstest.SharedDynalite(t)
	d = serverstest.At(m, d.URL) // with the store's keys
	makeBuckets(t, m, "kill-issue")
	for name, tt := range map[string]struct {
		server   *servers.Server
		flags    []string
		requests []faultproxy.Rule
	}{
		"dynamodb": {d, []string{"--issuer", "dynamodb://kill-issue", "--endpoint-url", m.URL}, []faultproxy.Rule{{Nth: 1}, {Op: "UpdateItem"}, {Op: "UpdateItem"}}},
		"s3":       {m, []string{"--issuer", "s3://kill-issue"}, []faultproxy.Rule{{Nth: 1}, {Method: "PUT"}, {Method: "PUT"}}},
	} {
		t.Run(name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(*killSeed, 4))
			flags := append([]string{"--scope", name, "--region", m.Region}, tt.flags...)
			succeeds(t, tt.server, append([]string{"init", "--workers", "s3://kill-issue/" + name + "/"}, flags...)...)
			args := append([]string{"token", "issue"}, flags...)
			var last, issued int64
			issue := func() {
				t.Helper()
				tok, err := engine.ParseToken(strings.TrimSpace(succeeds(t, tt.server, args...)))
				if err != nil || tok.Number() <= last {
					t.Fatalf("number %d after %d, %v", tok.Number(), last, err)
				}
				last = tok.Number()
				issued++
			}
			for range *killRounds {
				arrive := killAtOneOf(t, tt.server, rng, tt.requests, args)
				for range rng.IntN(3) {
					issue()
				}
				arrive()
				issue()
			}
			t.Logf("seed %d: %d killed; %d numbers issued, %d unused", *killSeed, *killRounds, issued, last-issued)
			if last == issued {
				t.Error("no process was killed after it took a number")
			}
		})
	}
}
