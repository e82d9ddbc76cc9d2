package s3store_test

import (
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/silence"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
)

// withServer runs test with a client of handler, in a bubble with a fake clock.
func withServer(t *testing.T, handler func(w http.ResponseWriter, r *http.Request, stall func()), test func(*testing.T, client)) {
	synctest.Test(t, func(t *testing.T) {
		dial := bubble.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler(w, r, func() { <-t.Context().Done() }) }))
		test(t, client{url: "http://" + otherHost, transport: &http.Transport{DialContext: dial}})
	})
}

func putLarge(t *testing.T, s engine.Store, l engine.Limit) error {
	_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent().Within(l), Body: engine.Bytes(make([]byte, 1<<20))})
	return err
}

func TestSilentStore(t *testing.T) {
	deaf := func(_ http.ResponseWriter, _ *http.Request, stall func()) { stall() }
	mute := func(_ http.ResponseWriter, r *http.Request, stall func()) {
		io.Copy(io.Discard, r.Body)
		stall()
	}
	breaksOff := func(w http.ResponseWriter, r *http.Request, stall func()) {
		objectAnswer("a", map[string]string{"Content-Length": "2"})(w, r)
		w.(http.Flusher).Flush()
		stall()
	}
	get := func(t *testing.T, s engine.Store) error {
		_, body, err := s.Get(t.Context(), "k", engine.ReadOptions{})
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.ReadAll(body)
		return err
	}
	for name, c := range map[string]struct {
		server func(http.ResponseWriter, *http.Request, func())
		call   func(*testing.T, engine.Store) error
	}{
		"no response to a read":    {deaf, get},
		"half of a response":       {breaksOff, get},
		"a body that is not read":  {deaf, func(t *testing.T, s engine.Store) error { return putLarge(t, s, engine.Limit{}) }},
		"the same, with a limit":   {deaf, func(t *testing.T, s engine.Store) error { return putLarge(t, s, longAgo) }},
		"no response to a write":   {mute, func(t *testing.T, s engine.Store) error { return putLarge(t, s, longAgo) }},
		"no response to a listing": {deaf, func(t *testing.T, s engine.Store) error { return drain(s.List(t.Context(), engine.ListOptions{})) }},
	} {
		for _, sdk := range sdks {
			t.Run(name+"/"+sdk.name, func(t *testing.T) {
				withServer(t, c.server, func(t *testing.T, to client) {
					begun := time.Now()
					err := c.call(t, sdk.open(to, t))
					if took := time.Since(begun); !errors.Is(err, engine.ErrSilent) || (took-silence.Max).Abs() > time.Second {
						t.Errorf("after %v: %v", took, err)
					}
					only(t, "the outcome", err, nil)
				})
			})
		}
	}
	withServer(t, deaf, func(t *testing.T, to client) {
		read, _ := http.NewRequestWithContext(t.Context(), http.MethodHead, "/k", nil)
		if _, err := to.forwarder().RoundTrip(read); !errors.Is(err, engine.ErrSilent) {
			t.Errorf("a forwarded read: %v", err)
		}
	})
}

func TestSlowStoreIsNotSilent(t *testing.T) {
	slow := func(w http.ResponseWriter, r *http.Request, _ func()) {
		for _, err := io.CopyN(io.Discard, r.Body, 32<<10); err == nil; _, err = io.CopyN(io.Discard, r.Body, 32<<10) {
			time.Sleep(silence.Max / 3)
		}
		w.Header().Set("ETag", `"e"`)
	}
	for _, sdk := range sdks {
		withServer(t, slow, func(t *testing.T, to client) {
			if err := putLarge(t, sdk.open(to, t), engine.Limit{}); err != nil {
				t.Errorf("%s: %v", sdk.name, err)
			}
		})
	}
}
