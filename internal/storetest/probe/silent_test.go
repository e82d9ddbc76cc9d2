package probe

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/s3store"
)

// A keeper serves HEAD, GET and PUT for one bucket. If a body stops, stop gets the bytes
// received so far and decides what happens.
type keeper struct {
	mu      sync.Mutex
	objects map[string]kept
	stop    onSilence
}

type onSilence func(k *keeper, w http.ResponseWriter, r *http.Request, half []byte, rest <-chan struct{})

func waits(_ *keeper, _ http.ResponseWriter, _ *http.Request, _ []byte, rest <-chan struct{}) { <-rest }

// silentProbe returns a probe of a keeper, on the fake clock of the caller's bubble.
func silentProbe(t *testing.T, silence time.Duration, stop onSilence) *probe {
	return probeOfHandler(t, silence, &keeper{objects: map[string]kept{}, stop: stop})
}

func probeOfHandler(t *testing.T, silence time.Duration, store http.Handler) *probe {
	dial := bubble.Serve(t, store)
	client := s3.New(s3.Options{
		Region: "us-east-1", BaseEndpoint: new(bubble.URL), UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider("a", "b", ""),
		HTTPClient:  &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	return &probe{
		Target: Target{Store: front.Unseal(s3store.New(client, "bucket", nil)), S3: client, Bucket: "bucket"},
		client: client, run: "run", silence: silence,
	}
}

type kept struct {
	body, etag string
	meta       http.Header
}

func (k *keeper) put(r *http.Request, body []byte) string {
	o := kept{body: string(body), etag: fmt.Sprintf(`"%032x"`, len(body)), meta: http.Header{}}
	for name, v := range r.Header {
		if strings.HasPrefix(name, "X-Amz-Meta-") {
			o.meta[name] = v
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.objects[r.URL.Path] = o
	return o.etag
}

func (k *keeper) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPut {
		k.mu.Lock()
		o, ok := k.objects[r.URL.Path]
		k.mu.Unlock()
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		for name, v := range o.meta {
			w.Header()[name] = v
		}
		w.Header().Set("ETag", o.etag)
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Header().Set("Content-Length", fmt.Sprint(len(o.body)))
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, o.body)
		}
		return
	}
	var body []byte
	read := make(chan struct{})
	go func() {
		defer close(read)
		body, _ = io.ReadAll(r.Body)
	}()
	select {
	case <-read:
	case <-time.After(300 * time.Millisecond):
		k.stop(k, w, r, []byte("half"), read)
		return
	}
	if int64(len(body)) == r.ContentLength {
		w.Header().Set("ETag", k.put(r, body))
	}
}

// TestSilentBody: what stores do with a body that falls silent, without the long wait.
func TestSilentBody(t *testing.T) {
	closes := func(w http.ResponseWriter) {
		c, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_ = c.Close()
		}
	}
	for name, tt := range map[string]struct {
		stop    onSilence
		verdict Verdict
		got     string
	}{
		"answers 503": {func(_ *keeper, w http.ResponseWriter, _ *http.Request, _ []byte, _ <-chan struct{}) {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusServiceUnavailable)
		}, Pass, ": 503"},
		"closes": {func(_ *keeper, w http.ResponseWriter, _ *http.Request, _ []byte, _ <-chan struct{}) { closes(w) }, Pass, ": closed"},
		"takes half": {func(k *keeper, w http.ResponseWriter, r *http.Request, half []byte, _ <-chan struct{}) {
			w.Header().Set("ETag", k.put(r, half))
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusOK)
		}, Limit, "half a body was accepted: 200"},
		"takes half and closes": {func(k *keeper, w http.ResponseWriter, r *http.Request, half []byte, _ <-chan struct{}) {
			k.put(r, half)
			closes(w)
		}, Limit, "and yet HEAD gives the ETag"},
		"waits": {waits, Limit, "was still waiting after 1 s"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				p := silentProbe(t, time.Second, tt.stop)
				ctx := t.Context()
				p.startSilent(ctx)
				f, err := p.limitSilent(ctx)
				p.stopSilent()
				if err != nil || f.verdict != tt.verdict || !strings.Contains(f.got, tt.got) || f.verdict == Limit && f.limit != LimitTimeLimited {
					t.Errorf("%+v %v, want %s: %q", f, err, tt.verdict, tt.got)
				}
			})
		})
	}
}

// A store that drops a body after just two minutes fails, even if its timer has started a little before ours.
func TestSilentBodyMargin(t *testing.T) {
	for timeout, want := range map[time.Duration]Verdict{100 * time.Second: Pass, 115 * time.Second: Limit} {
		synctest.Test(t, func(t *testing.T) {
			p := silentProbe(t, maxSilence, func(_ *keeper, w http.ResponseWriter, r *http.Request, _ []byte, rest <-chan struct{}) {
				if r.ContentLength/2 <= 256<<10 || r.ContentLength >= 1<<20 {
					t.Errorf("a body of %d bytes makes a server in Go wait twice, or is too large for a proxy", r.ContentLength)
				}
				select {
				case <-rest:
				case <-time.After(timeout):
				}
				w.Header().Set("Connection", "close")
				w.WriteHeader(http.StatusServiceUnavailable)
			})
			p.startSilent(t.Context())
			defer p.stopSilent()
			if f, err := p.limitSilent(t.Context()); err != nil || f.verdict != want {
				t.Errorf("after %v: %+v, %v, want %s", timeout, f, err, want)
			}
		})
	}
}

// behindProxy returns a probe of a keeper behind a proxy that refuses bodies of more than limit bytes.
func behindProxy(t *testing.T, limit int64, stop onSilence) *probe {
	store := &keeper{objects: map[string]kept{}, stop: stop}
	return probeOfHandler(t, maxSilence, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength <= limit {
			store.ServeHTTP(w, r)
			return
		}
		go func() { _, _ = io.Copy(io.Discard, r.Body) }()
		time.Sleep(time.Millisecond)
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}))
}

// A proxy's refusal of the body's size shows nothing about a store that would wait for ever.
func TestSilentBodyTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := behindProxy(t, 100<<10, waits)
		p.startSilent(t.Context())
		defer p.stopSilent()
		f, err := p.limitSilent(t.Context())
		if err == nil || !strings.Contains(err.Error(), "413") {
			t.Errorf("%+v, %v, want the proxy's refusal", f, err)
		}
	})
}

// Behind a proxy that takes only the smaller body, the store still decides the verdict.
func TestSilentBodySmaller(t *testing.T) {
	drops := func(_ *keeper, w http.ResponseWriter, _ *http.Request, _ []byte, _ <-chan struct{}) {
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	for want, stop := range map[Verdict]onSilence{Pass: drops, Limit: waits} {
		synctest.Test(t, func(t *testing.T) {
			p := behindProxy(t, 300<<10, stop)
			p.startSilent(t.Context())
			defer p.stopSilent()
			if f, err := p.limitSilent(t.Context()); err != nil || f.verdict != want {
				t.Errorf("%+v, %v, want %s", f, err, want)
			}
		})
	}
}

// TestSilentBodyInterrupted: it does not outlive the run.
func TestSilentBodyInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := silentProbe(t, time.Hour, waits)
		ctx, cancel := context.WithCancel(t.Context())
		p.startSilent(ctx)
		time.AfterFunc(50*time.Millisecond, cancel)
		if f, err := p.limitSilent(ctx); err != context.Canceled {
			t.Errorf("%+v %v", f, err)
		}
		p.stopSilent()
	})
}

// The wait for the store shows its progress every second.
func TestSilentBodyProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := silentProbe(t, 2500*time.Millisecond, waits)
		var shown []string
		p.opts.Progress = func(_, _ int, property string) { shown = append(shown, property) }
		p.startSilent(t.Context())
		defer p.stopSilent()
		if _, err := p.limitSilent(t.Context()); err != nil {
			t.Fatal(err)
		}
		if want := []string{"limit-silent-body: 1 s of at most 2", "limit-silent-body: 2 s of at most 2"}; !slices.Equal(shown, want) {
			t.Errorf("it showed %q, want %q", shown, want)
		}
	})
}

// If the other checks outlast the silent request, the probe ends it. That is no pass.
func TestSilentBodyOutlasted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := silentProbe(t, 50*time.Millisecond, waits)
		p.startSilent(t.Context())
		time.Sleep(p.silence)
		p.stopSilent()
		for range 20 { // both the end and the deadline are due
			if f, err := p.limitSilent(t.Context()); err != nil || f.verdict != Limit {
				t.Fatalf("%+v %v", f, err)
			}
		}
	})
}

// A store that accepts only UNSIGNED-PAYLOAD may close the connection when it rejects the signature of a large
// request. That shows nothing about a body that stalls.
func TestSilentBodyWithUnsignedPayload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &keeper{objects: map[string]kept{}, stop: waits}
		p := probeOfHandler(t, time.Second, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !r.URL.Query().Has("X-Amz-Content-Sha256"):
				store.ServeHTTP(w, r)
			case r.ContentLength == silentSize:
				_, _ = io.CopyN(io.Discard, r.Body, silentSize/2)
				panic(http.ErrAbortHandler)
			default:
				_, _ = io.Copy(io.Discard, r.Body)
				http.Error(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>", http.StatusForbidden)
			}
		}))
		p.startSilent(t.Context())
		defer p.stopSilent()
		if f, err := p.limitSilent(t.Context()); err != nil || !strings.Contains(f.got, "was still waiting") {
			t.Errorf("%+v, %v", f, err)
		}
	})
}
