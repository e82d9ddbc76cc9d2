package s3store

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"reflect"
)

// resetOnClose makes closing c discard what has not been sent yet, and returns its socket, or
// nil if it has none. Otherwise the kernel goes on delivering a request that was cancelled, or
// whose process has ended, for as long as the store keeps reading.
func resetOnClose(c net.Conn) *net.TCPConn {
	for c != nil {
		if socket, ok := c.(*net.TCPConn); ok {
			_ = socket.SetLinger(0) // fails only if the socket is closed
			return socket
		}
		c = wrapped(c)
	}
	return nil
}

// wrapped returns the connection below c, or nil. TLS has a method for it; other wrappers,
// the AWS SDK's among them, embed it.
func wrapped(c net.Conn) net.Conn {
	if w, ok := c.(interface{ NetConn() net.Conn }); ok {
		return w.NetConn()
	}
	v := reflect.Indirect(reflect.ValueOf(c))
	if v.Kind() != reflect.Struct {
		return nil
	}
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.Anonymous && f.IsExported() {
			if below, ok := v.Field(i).Interface().(net.Conn); ok {
				return below
			}
		}
	}
	return nil
}

// sendOrReset sends a time-limited request, and resets the connection if the request is
// cancelled before the response arrives. On HTTP/2, net/http would keep the connection open
// and queue the end of the stream behind the body. A reset also loses the responses to other
// requests on that connection.
func sendOrReset(r *http.Request, send func(*http.Request) (*http.Response, error)) (*http.Response, error) {
	ctx := r.Context()
	stop := func() bool { return false }
	resp, err := send(r.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(c httptrace.GotConnInfo) {
			if socket := resetOnClose(c.Conn); socket != nil && r.ContentLength != 0 {
				limitUnsent(socket)
				stop()
				stop = context.AfterFunc(ctx, func() { _ = socket.Close() })
			}
		},
	})))
	if err == nil || ctx.Err() == nil {
		stop()
		return resp, err
	}
	return nil, ctx.Err()
}
