package gateway

import "time"

// SetTimes shortens the timeouts for tests.
func (g *Gateway) SetTimes(beat, idle time.Duration) { g.testBeat, g.testIdle = beat, idle }
