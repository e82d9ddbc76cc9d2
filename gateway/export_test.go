package gateway

import "time"

// SetTimes shortens the timeouts for tests.
func (g *Gateway) SetTimes(keepAliveInterval, idle time.Duration) {
	g.testKeepAlive, g.testIdle = keepAliveInterval, idle
}
