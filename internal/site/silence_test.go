package site_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
)

// A server handles a request until the test is over.
type server func(w http.ResponseWriter, r *http.Request, over <-chan struct{})

func (s server) client(t *testing.T, hurried bool) site.TimeoutClient {
	dial := bubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s(w, r, t.Context().Done()) }))
	log := slog.New(slog.DiscardHandler)
	p := site.NewRetryBudget(log)
	if hurried {
		p.Hurry()
	}
	return site.TimeoutClient{Log: log, RetryBudget: p, Next: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dial(ctx, network, address)
			return &site.TimeoutConn{Conn: c}, err
		},
	}}}
}

func deaf(_ http.ResponseWriter, _ *http.Request, over <-chan struct{}) { <-over }

func mute(_ http.ResponseWriter, r *http.Request, over <-chan struct{}) {
	io.Copy(io.Discard, r.Body)
	<-over
}

func breaksOff(w http.ResponseWriter, _ *http.Request, over <-chan struct{}) {
	io.WriteString(w, "<ListBucketResult>")
	w.(http.Flusher).Flush()
	<-over
}

// slow takes 4 KiB, and then sends a byte, just often enough.
func slow(w http.ResponseWriter, r *http.Request, _ <-chan struct{}) {
	const pause = site.MaxSilence / 3
	for _, err := io.CopyN(io.Discard, r.Body, 4<<10); err == nil; _, err = io.CopyN(io.Discard, r.Body, 4<<10) {
		time.Sleep(pause)
	}
	for range 100 {
		io.WriteString(w, " ")
		w.(http.Flusher).Flush()
		time.Sleep(site.MaxSilence - time.Second)
	}
}

func quick(w http.ResponseWriter, _ *http.Request, _ <-chan struct{}) { w.Write(make([]byte, 1<<20)) }

func TestSilence(t *testing.T) {
	for name, tt := range map[string]struct {
		server  server
		method  string
		hurried bool
		// The caller dawdles before it reads the response. failsAfter is zero for a success.
		dawdles, failsAfter time.Duration
	}{
		"no answer to a read":      {server: mute, method: "GET", failsAfter: site.MaxSilence},
		"no answer to a write":     {server: mute, method: "PUT", failsAfter: site.MaxSilence},
		"half an answer":           {server: breaksOff, method: "GET", failsAfter: site.MaxSilence},
		"a body that is not taken": {server: deaf, method: "PUT", failsAfter: site.MaxSilence},
		"a read in a hurry":        {server: mute, method: "GET", hurried: true, failsAfter: 15 * time.Second},
		"a write in a hurry":       {server: mute, method: "PUT", hurried: true, failsAfter: site.MaxSilence},
		"a slow download":          {server: slow, method: "GET"},
		"a slow upload":            {server: slow, method: "PUT"},
		"a slow caller":            {server: quick, method: "GET", hurried: true, dawdles: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var body io.Reader
				if tt.method == http.MethodPut {
					body = strings.NewReader(strings.Repeat("x", 1<<20))
				}
				r, _ := http.NewRequestWithContext(t.Context(), tt.method, bubble.URL, body)
				begun := time.Now()
				resp, err := tt.server.client(t, tt.hurried).Do(r)
				if err == nil {
					defer resp.Body.Close()
					time.Sleep(tt.dawdles)
					_, err = io.Copy(io.Discard, resp.Body)
				}
				took := time.Since(begun)
				if tt.failsAfter == 0 && err != nil {
					t.Errorf("after %v: %v", took, err)
				}
				if tt.failsAfter != 0 && (took != tt.failsAfter || !errors.Is(err, engine.ErrSilent)) {
					t.Errorf("after %v, want %v: %v", took, tt.failsAfter, err)
				}
			})
		})
	}
}

func TestSilentListingIsTriedTwice(t *testing.T) {
	for _, s := range []server{mute, breaksOff} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			var last error
			for _, err := range guardOver(s.client(t, false), nil).Walk(t.Context(), "", nil) {
				last = err
			}
			if took := time.Since(begun); took != 2*site.MaxSilence+time.Second || !errors.Is(last, engine.ErrSilent) {
				t.Errorf("after %v: %v", took, last)
			}
		})
	}
}

func TestDownloadOutlastsSilencesWhileItAdvances(t *testing.T) {
	const text = "one byte to each answer"
	stalling := server(func(w http.ResponseWriter, r *http.Request, over <-chan struct{}) {
		from := 0
		status := http.StatusOK
		if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil {
			status = http.StatusPartialContent
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(text)-1, len(text)))
		}
		w.Header().Set("ETag", `"etag"`)
		w.Header().Set("Content-Length", fmt.Sprint(len(text)-from))
		w.WriteHeader(status)
		io.WriteString(w, text[from:from+1])
		w.(http.Flusher).Flush()
		<-over
	})
	synctest.Test(t, func(t *testing.T) {
		_, body, err := guardOver(stalling.client(t, false), nil).Get(t.Context(), "key", &engine.GetOptions{Resume: true})
		if err != nil {
			t.Fatal(err)
		}
		defer body.Close()
		if got, err := io.ReadAll(body); string(got) != text || err != nil {
			t.Errorf("read %q: %v", got, err)
		}
	})
}

func TestListingOutlastsSilencesWhileItAdvances(t *testing.T) {
	const last = "kkkkk"
	for name, tt := range map[string]struct {
		next func(after string) string
		want error
	}{
		"it advances":       {func(after string) string { return after + "k" }, nil},
		"it repeats itself": {func(string) string { return "k" }, engine.ErrSilent},
	} {
		firstPageOnly := server(func(w http.ResponseWriter, r *http.Request, over <-chan struct{}) {
			if r.URL.Query().Has("continuation-token") {
				<-over
				return
			}
			key := tt.next(r.URL.Query().Get("start-after"))
			fmt.Fprintf(w, `<ListBucketResult><Name>bucket</Name><IsTruncated>%t</IsTruncated><NextContinuationToken>more</NextContinuationToken>
				<Contents><Key>%s</Key></Contents></ListBucketResult>`, key != last, key)
		})
		synctest.Test(t, func(t *testing.T) {
			var info engine.Info
			var err error
			for info, err = range guardOver(firstPageOnly.client(t, false), nil).Walk(t.Context(), "", &engine.WalkOptions{Listed: true}) {
				t.Log(info.Key)
			}
			if !errors.Is(err, tt.want) || (err == nil && info.Key != last) {
				t.Errorf("%s: it ended at %q: %v", name, info.Key, err)
			}
		})
	}
}
