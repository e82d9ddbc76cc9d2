package realservers

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/storesuite"
)

// behind returns s as it is reached through a proxy with these faults. The test fails if one of
// them never fired.
func behind(t *testing.T, s *servers.Server, faults string) (*servers.Server, *faultproxy.Proxy) {
	t.Helper()
	p, err := faultproxy.New(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if unused := p.Unused(); len(unused) > 0 {
			t.Errorf("faults that nothing met:\n%s", unused)
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	if _, err := p.AddText(faults); err != nil {
		t.Fatal(err)
	}
	return serverstest.At(s, p.URL()), p
}

// shortBackoff does not wait between attempts.
var shortBackoff = &engine.Options{Backoff: func(int) time.Duration { return time.Millisecond }}

// count returns how many requests of a method there were for a key, and how many of
// them the server applied.
func count(p *faultproxy.Proxy, method, key string) (sent, applied int) {
	for _, r := range p.Requests() {
		if r.Method == method && r.Key == key {
			sent++
			if r.Upstream == http.StatusOK {
				applied++
			}
		}
	}
	return sent, applied
}

// about counts the requests for one key.
func about(p *faultproxy.Proxy, key string) (n int) {
	for _, r := range p.Requests() {
		if r.Key == key {
			n++
		}
	}
	return n
}

// Faults between an SDK and MinIO, and their expected outcomes. Each runs with both SDKs, on a
// new key and on an existing one, in an exclusive scope.
func TestFaults(t *testing.T) {
	for _, tt := range []struct {
		name, faults  string
		outcome       engine.Outcome // "" when an error is expected
		err           error
		puts, applied int
	}{
		{"case 1: answer lost", `PUT key=k drop-answer`, engine.AlreadyApplied, nil, 1, 1},
		{"case 1: answer lost, then 500 to the look", "PUT key=k drop-answer\nHEAD key=k nth=2 status=500", engine.AlreadyApplied, nil, 1, 1},
		{"answer cut", `PUT key=k truncate-answer`, engine.AlreadyApplied, nil, 1, 1},
		{"request lost", `PUT key=k reset`, "written", nil, 2, 1},
		{"case 12: 500 twice", `PUT key=k times=2 status=500`, "written", nil, 3, 1},
		{"503 once", `PUT key=k status=503`, "written", nil, 2, 1},
		{"case 7: 409 once", `PUT key=k status=409`, "written", nil, 2, 1},
		{"case 7: 409 for ever", `PUT key=k times=all status=409`, "", engine.ErrConflict, 10, 0},
		{"case 11: 304 once", `PUT key=k status=304`, "written", nil, 2, 1},
		{"case 9: 500 to every look", `HEAD key=k times=all status=500`, "", nil, 0, 0},
		{"case 9: 403 to the look", `HEAD key=k times=all status=403`, "", engine.ErrDenied, 0, 0},
		{"case 14: 501", `PUT key=k times=all status=501`, "", engine.ErrStoreUnsafe, 1, 0},
		{"500 for ever", `PUT key=k times=all status=500`, "", engine.ErrOutcomeUnknown, 10, 0},
		{"case 6: 200 with an error", `PUT key=k times=all error-in-200`, "", engine.ErrOutcomeUnknown, 10, 0},
	} {
		for sdk, open := range sdks {
			for _, there := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/there=%v", tt.name, sdk, there), func(t *testing.T) {
					t.Parallel()
					m := serverstest.SharedMinIO(t)
					bucket := newBucket(t, m)
					direct := guardOn(sdks["aws"](t, m, bucket), nil)
					toks := own(t, direct.Store(), 2)
					want, before := engine.Created, "(absent)"
					if there {
						if _, err := direct.Put(t.Context(), toks[0], "k", engine.Bytes([]byte("old")), kms); err != nil {
							t.Fatal(err)
						}
						if err := direct.Release(t.Context()); err != nil {
							t.Fatal(err)
						}
						want, before = engine.Replaced, "old"
					}
					through, proxy := behind(t, m, tt.faults)
					res, err := guardOn(open(t, through, bucket), shortBackoff).Put(t.Context(), toks[1], "k", engine.Bytes([]byte("new")), kms)
					switch {
					case tt.outcome == "" && (err == nil || tt.err != nil && !errors.Is(err, tt.err)):
						t.Errorf("got %+v, %v; want %v", res, err, tt.err)
					case tt.outcome == "written" && (err != nil || res.Outcome != want):
						t.Errorf("got %q, %v; want %q", res.Outcome, err, want)
					case tt.outcome == engine.AlreadyApplied && (err != nil || res.Outcome != engine.AlreadyApplied):
						t.Errorf("got %q, %v", res.Outcome, err)
					}
					if sent, applied := count(proxy, http.MethodPut, "k"); sent != tt.puts || applied != tt.applied {
						t.Errorf("%d PUTs sent and %d applied, want %d and %d", sent, applied, tt.puts, tt.applied)
					}
					asked, _ := count(proxy, http.MethodGet, "k") // why the HEAD was refused
					if got := about(proxy, "k"); got-asked != res.Requests || asked > 1 {
						t.Errorf("%d requests on the wire, of which %d asked for a cause; the result says %d", got, asked, res.Requests)
					}
					if tt.applied > 0 {
						before = "new"
					}
					info, err := direct.Stat(t.Context(), "k")
					if before == "(absent)" {
						if !errors.Is(err, engine.ErrNotFound) {
							t.Errorf("the object is there: %v", err)
						}
						return
					}
					if got := string(read(t, direct, "k")); got != before {
						t.Errorf("the object holds %q, want %q", got, before)
					}
					if before == "new" && (err != nil || *info.Record != res.Record) {
						t.Errorf("the object's record is %v, ours %v, %v", info.Record, res.Record, err)
					}
				})
			}
		}
	}
}

// The exact conditions on the wire, with both SDKs.
func TestConditionsOnTheWire(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			through, proxy := behind(t, m, "")
			toks := share(t, open(t, m, bucket)).take(t, 2)
			var etag string
			for i, tok := range toks {
				res, err := guardOn(open(t, through, bucket), nil).Put(t.Context(), tok, "k", engine.Bytes([]byte("x")), kms)
				if err != nil {
					t.Fatal(err)
				}
				var put faultproxy.Request
				for _, r := range proxy.Requests() {
					if r.Method == http.MethodPut {
						put = r
					}
				}
				wantNone, wantMatch := "*", ""
				if i > 0 {
					wantNone, wantMatch = "", `"`+etag+`"`
				}
				h := put.Header
				if h.Get("If-None-Match") != wantNone || h.Get("If-Match") != wantMatch {
					t.Errorf("%s: If-None-Match %q, If-Match %q; want %q, %q", tok, h.Get("If-None-Match"), h.Get("If-Match"), wantNone, wantMatch)
				}
				if got := h.Get("X-Amz-Meta-Fence-Token"); got != res.Record.String() {
					t.Errorf("fence record %q, want %q", got, res.Record)
				}
				etag = res.ETag
			}
		})
	}
}

// Case 3: the metadata is stripped on the way and the answer is lost. This uses moto, which
// does not check that the signed headers arrived.
func TestStrippedMetadata(t *testing.T) {
	m := serverstest.SharedMoto(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			through, _ := behind(t, m, "PUT key=k strip-headers=x-amz-meta-*\nPUT key=k drop-answer")
			toks := own(t, open(t, m, bucket), 1)
			_, err := guardOn(open(t, through, bucket), shortBackoff).Put(t.Context(), toks[0], "k", engine.Bytes([]byte("x")), nil)
			if err != nil {
				t.Fatal(err)
			}
			// The first request has left an unfenced object, which the retry must have replaced.
			info, err := guardOn(open(t, m, bucket), shortBackoff).Stat(t.Context(), "k")
			if err != nil || info.Record == nil || info.Record.Number != toks[0].Number() {
				t.Errorf("the object has the record %v: %v", info.Record, err)
			}
		})
	}
}

// A write is held on the wire, a newer one lands, the late one arrives: it is refused by the
// object, and its writer gets the refusal.
func TestLateArrival(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	bucket := newBucket(t, m)
	direct := guardOn(sdks["aws"](t, m, bucket), nil)
	toks := share(t, direct.Store()).take(t, 3)
	if _, err := direct.Put(t.Context(), toks[0], "k", engine.Bytes([]byte("first")), kms); err != nil {
		t.Fatal(err)
	}
	through, proxy := behind(t, m, "")
	held := proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "k", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
	end := make(chan error, 1)
	go func() {
		_, err := guardOn(sdks["aws"](t, through, bucket), nil).Put(t.Context(), toks[1], "k", engine.Bytes([]byte("late")), kms)
		end <- err
	}()
	<-held.Reached()
	if _, err := direct.Put(t.Context(), toks[2], "k", engine.Bytes([]byte("newer")), kms); err != nil {
		t.Fatal(err)
	}
	held.Release()
	if err := <-end; engine.ReasonOf(err) != engine.ErrStale {
		t.Errorf("the late writer got %v", err)
	}
	if got := string(read(t, direct, "k")); got != "newer" {
		t.Errorf("the object holds %q", got)
	}
}

// Case 8: the key is deleted without the guard between the read and the PUT. The guard decides
// again and creates it conditionally.
func TestDeletedBetweenLookAndPut(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			bucket := newBucket(t, m)
			store := open(t, m, bucket)
			toks := share(t, store).take(t, 2)
			if _, err := guardOn(store, nil).Put(t.Context(), toks[0], "k", engine.Bytes([]byte("old")), kms); err != nil {
				t.Fatal(err)
			}
			paused := storesuite.Pause(store)
			type end struct {
				res engine.Result
				err error
			}
			ended := make(chan end, 1)
			go func() {
				res, err := guardOn(paused, nil).Put(t.Context(), toks[1], "k", engine.Bytes([]byte("new")), kms)
				ended <- end{res, err}
			}()
			<-paused.Reached()
			key := "k"
			if _, err := serverstest.S3Client(m).DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &bucket, Key: &key}); err != nil {
				t.Fatal(err)
			}
			paused.Release()
			if e := <-ended; e.err != nil || e.res.Outcome != engine.Created || e.res.Requests != 4 {
				t.Errorf("%+v, %v", e.res, e.err)
			}
		})
	}
}

// Case 10: the first connection is refused. Nothing was sent, and the request is retried
// silently.
func TestFirstConnectionRefused(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for sdk, open := range sdks {
		t.Run(sdk, func(t *testing.T) {
			var lc net.ListenConfig
			l, err := lc.Listen(t.Context(), "tcp4", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			address := l.Addr().String()
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			bucket := newBucket(t, m)
			waits := 0
			opts := &engine.Options{Backoff: func(n int) time.Duration {
				if waits++; n == 2 { // it opens only now
					forward(t, address, strings.TrimPrefix(m.URL, "http://"))
				}
				return 0
			}, RootStore: sdks["aws"](t, m, bucket)}
			g := guardOn(open(t, serverstest.At(m, "http://"+address), bucket), opts)
			res, err := g.Put(t.Context(), share(t, opts.RootStore).take(t, 1)[0], "k", engine.Bytes([]byte("x")), nil)
			if err != nil || res.Outcome != engine.Created || waits != 2 {
				t.Errorf("%+v, %v after %d waits", res, err, waits)
			}
		})
	}
}

// forward passes connections on until the test ends.
func forward(t *testing.T, from, to string) {
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp4", from)
	if err != nil {
		t.Error(err)
		return
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			var d net.Dialer
			out, err := d.DialContext(t.Context(), "tcp4", to)
			if err != nil {
				_ = in.Close()
				return
			}
			for _, c := range [][2]net.Conn{{in, out}, {out, in}} {
				go func() {
					_, _ = io.Copy(c[0], c[1])
					_ = c[0].Close()
				}()
			}
		}
	}()
}

// Case 22: the answer to the counter's update is lost. A number is skipped,
// none repeats.
func TestLostAnswerOfTheCounter(t *testing.T) {
	for name, start := range dynamoServers {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			table := newTable(t, s)
			through, _ := behind(t, s, "POST op=UpdateItem nth=2 drop-answer")
			d := openIssuer(t, through, table)
			if _, _, err := d.CreateScope(t.Context(), "s"); err != nil {
				t.Fatal(err)
			}
			for _, want := range []int64{1, 3, 4} {
				tok, err := d.Issue(t.Context(), "s")
				if err != nil || tok.Number() != want {
					t.Fatalf("got %s, %v; want number %d", tok, err, want)
				}
			}
		})
	}
}

// The response to creating the counter is lost: the client retries, and the counter is
// recognised as ours.
func TestLostAnswerOfInit(t *testing.T) {
	for name, start := range dynamoServers {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			table := newTable(t, s)
			through, _ := behind(t, s, "POST op=PutItem drop-answer")
			id, created, err := openIssuer(t, through, table).CreateScope(t.Context(), "s")
			if err != nil || !created {
				t.Fatalf("created %v, %v", created, err)
			}
			tok, err := openIssuer(t, s, table).Issue(t.Context(), "s")
			if err != nil || tok.Issuer() != id {
				t.Errorf("%s, %v; made with id %s", tok, err, id)
			}
		})
	}
}
