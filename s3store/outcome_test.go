package s3store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/guard"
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
	res, err := client{url: r.URL, transport: overtaken{}}.aws(t).CompleteUpload(ctx, upload, guard.CompleteRequest{
		Condition: guard.IfAbsent(), Parts: []guard.Part{{Number: 1, ETag: `"p"`}},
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
	_, err := client{url: "http://127.0.0.1:1", transport: refusingEarly{}}.aws(t).Put(t.Context(), "k", guard.PutRequest{
		Condition: guard.IfAbsent().Within(longAgo), Body: guard.Bytes([]byte("late")),
	})
	if !errors.Is(err, guard.ErrExpired) {
		t.Errorf("%v, want %v", err, guard.ErrExpired)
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
