package connect

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/site"
)

// bounded cancels the requests of client when the server stops responding.
func (c *Clients) bounded(client aws.HTTPClient) aws.HTTPClient {
	return site.TimeoutClient{Next: client, RetryBudget: c.RetryBudget, Log: c.Log}
}

// rotating lets the requests of client outlast their keys, if those come from a file that has newer ones.
func rotating(client aws.HTTPClient, credentials aws.CredentialsProvider) aws.HTTPClient {
	if keys, ok := credentials.(*awsenv.Rotation); ok {
		return keys.Client(client)
	}
	return client
}

// answerTimeout is how long other services may take to respond, such as a source of credentials. For
// S3 and DynamoDB, [Clients.bounded] times out first.
const answerTimeout = site.MaxSilence + 10*time.Second

// idleConns is how many idle connections are kept. It exceeds two adaptive windows, that of a walk and that of the work on its keys,
// because a new connection costs a handshake, and each discarded one narrows a window.
const idleConns = 3 * pool.Most

// tune prepares a transport for many concurrent requests.
func tune(t *http.Transport) {
	t.ResponseHeaderTimeout = answerTimeout
	t.MaxIdleConns = idleConns
	t.MaxIdleConnsPerHost = idleConns
	// HTTP/2 would send all of them over one connection with one window.
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	if t.TLSClientConfig != nil { // the transport that this was cloned from has added h2
		t.TLSClientConfig.NextProtos = nil
	}
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return wideConn{&site.TimeoutConn{Conn: c}}, nil
	}
}

// A wideConn sends a body over plain HTTP with an eighth of net/http's system calls.
type wideConn struct{ net.Conn }

var wideBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// ReadFrom implements io.ReaderFrom.
func (c wideConn) ReadFrom(r io.Reader) (int64, error) {
	b := wideBuffers.Get().(*[256 << 10]byte)
	defer wideBuffers.Put(b)
	return io.CopyBuffer(struct{ io.Writer }{c.Conn}, r, b[:])
}
