// Package keepalive stops one test from closing another's connections. Import it for its side effect if
// parallel tests use [http.DefaultTransport], as a reverse proxy does by default.
//
// Closing any httptest.Server closes that transport's idle connections. A connection is already idle while
// a response without a body is on its way to the caller, so the caller can get an error instead.
package keepalive

import "net/http"

func init() {
	http.DefaultTransport = struct{ http.RoundTripper }{http.DefaultTransport} // hides CloseIdleConnections
}
