package s3store_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// On a busy machine, the answer's headers can arrive before net/http has checked that the
// request's body is at its end. The SDK has closed that body by then. Before smithy-go 1.31.2
// the check failed, and net/http closed the connection in the middle of the answer.
func TestAnswerOvertakesSender(t *testing.T) {
	wrote := make(chan struct{})
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.(http.Flusher).Flush()
		<-wrote
		_, _ = io.WriteString(w, `<R><Bucket>bucket</Bucket><ETag>"e"</ETag></R>`)
	})
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		WroteRequest: func(info httptrace.WroteRequestInfo) {
			if info.Err != nil {
				t.Errorf("send the request: %v", info.Err)
			}
			close(wrote)
		},
	})
	res, err := client{url: r.URL, transport: overtaken{}}.aws(t).CompleteUpload(ctx, upload, engine.CompleteRequest{
		Condition: engine.IfAbsent(), Parts: []engine.Part{{Number: 1, ETag: `"p"`}},
	})
	if err != nil || res.ETag != `"e"` {
		t.Errorf("%+v %v", res, err)
	}
}

// overtaken pauses the sender after a completion's last byte, until the answer is being read.
type overtaken struct{}

func (overtaken) RoundTrip(r *http.Request) (*http.Response, error) {
	reading := make(chan struct{})
	transport := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		return pausedConn{c, reading}, err
	}}
	resp, err := transport.RoundTrip(r)
	if err == nil {
		resp.Body = watchedBody{resp.Body, sync.OnceFunc(func() { close(reading) })}
	}
	return resp, err
}

type pausedConn struct {
	net.Conn
	until <-chan struct{}
}

func (c pausedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if bytes.HasSuffix(b, []byte("</CompleteMultipartUpload>")) {
		<-c.until
	}
	return n, err
}

type watchedBody struct {
	io.ReadCloser
	read func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.read()
	return b.ReadCloser.Read(p)
}

// Ceph refuses an expired request by its headers, before its body has left.
func TestRefusalOvertakesBody(t *testing.T) {
	_, err := client{url: "http://127.0.0.1:1", transport: refusingEarly{}}.aws(t).Put(t.Context(), "k", engine.PutRequest{
		Condition: engine.IfAbsent().Within(longAgo), Body: engine.Bytes([]byte("late")),
	})
	if !errors.Is(err, engine.ErrExpired) {
		t.Errorf("%v, want %v", err, engine.ErrExpired)
	}
}

// refusingEarly takes the request's body only while its answer is being read. Like net/http, it
// breaks the answer off if that body falls short.
type refusingEarly struct{}

func (refusingEarly) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := bytes.NewBufferString(`<Error><Code>AccessDenied</Code><Message>Request has expired</Message></Error>`)
	send := sync.OnceFunc(func() {
		if _, err := io.CopyN(io.Discard, r.Body, r.ContentLength); err != nil {
			answer.Reset()
		}
	})
	return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{}, Body: watchedBody{io.NopCloser(answer), send}}, nil
}

// Only a complete 503 with the code SlowDown says that the request can't land later. Not even that
// says that it was not applied.
func TestOnlySlowDownIsAnAnswer(t *testing.T) {
	saying := func(code string) string { return "<Error><Code>" + code + "</Code><Message>m</Message></Error>" }
	for name, c := range map[string]struct {
		status int
		body   string
		// missing is how many more bytes the response announces.
		missing  int
		answered bool
	}{
		"SlowDown":           {503, saying("SlowDown"), 0, true},
		"MinIO's":            {503, saying("SlowDownWrite"), 0, false},
		"other throttling":   {503, saying("RequestLimitExceeded"), 0, false},
		"unavailable":        {503, saying("ServiceUnavailable"), 0, false},
		"a proxy's page":     {503, "<html>SlowDown</html>", 0, false},
		"no body":            {503, "", 0, false},
		"half of a document": {503, "<Error><Code>SlowDown</Code>", 0, false},
		"broken off":         {503, saying("SlowDown"), 1, false},
		"another status":     {500, saying("SlowDown"), 0, false},
		"inside a 200":       {200, saying("SlowDown"), 0, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Content-Length", strconv.Itoa(len(c.body)+c.missing))
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		for sdk, open := range bothSDKs(&servers.Server{URL: server.URL, AccessKey: "access", SecretKey: "secret", Region: "us-east-1"}, nil) {
			s := open(t, "bucket")
			_, put := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("x"))})
			_, complete := s.CompleteUpload(t.Context(), engine.Upload{Key: "k", ID: "id"}, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{{Number: 1, ETag: "e"}}})
			for _, err := range []error{put, complete} {
				if err == nil || errors.Is(err, engine.ErrAnswered) != c.answered || errors.Is(err, engine.ErrNotSent) {
					t.Errorf("%s, %s: %v", name, sdk, err)
				}
			}
		}
		server.Close()
	}
}

// A throttled request narrows the window of the transfer that it belongs to, which would otherwise
// grow with every item.
func TestThrottlingSlowsATransfer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, "<Error><Code>SlowDown</Code></Error>")
	}))
	defer server.Close()
	items := func(yield func(int, error) bool) {
		for i := 0; i < 100 && yield(i, nil); i++ {
		}
	}
	for name, open := range bothSDKs(&servers.Server{URL: server.URL, AccessKey: "access", SecretKey: "secret", Region: "us-east-1"}, nil) {
		s := open(t, "bucket")
		var running atomic.Int64
		for atOnce := range pool.Run(t.Context(), 0, items, func() bool { return true }, func(ctx context.Context, _, _ int) int64 {
			defer running.Add(-1)
			atOnce := running.Add(1)
			if _, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent()}); !errors.Is(err, engine.ErrThrottled) {
				t.Errorf("%s: %v", name, err)
			}
			return atOnce
		}) {
			if atOnce > pool.Start {
				t.Fatalf("%s: %d requests at once", name, atOnce)
			}
		}
	}
}
