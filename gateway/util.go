package gateway

import (
	"errors"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
)

var copyBuffers = sync.Pool{New: func() any { return new([256 << 10]byte) }}

// isGone reports whether err means that the object does not exist.
func isGone(err error) bool {
	return errors.Is(err, guard.ErrNotFound) && !errors.Is(err, guard.ErrNoBucket)
}

func (g *Gateway) beat() time.Duration {
	if d := g.testBeat; d > 0 {
		return d
	}
	return beat
}
