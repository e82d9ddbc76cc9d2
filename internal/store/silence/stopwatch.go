package silence

import (
	"sync"
	"time"
)

// A stopwatch calls onTick at each tick while it runs, with the time since its last start.
type stopwatch struct {
	onTick func(elapsed time.Duration)

	mu              sync.Mutex
	timer           *time.Timer
	elapsed         time.Duration
	running, closed bool
}

func (s *stopwatch) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.running = true
	s.elapsed = 0
	if s.timer == nil {
		s.timer = time.AfterFunc(Tick, s.ticked)
	}
	s.timer.Reset(Tick)
}

func (s *stopwatch) ticked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		s.elapsed += Tick
		s.timer.Reset(Tick)
		s.onTick(s.elapsed)
	}
}

func (s *stopwatch) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running {
		s.running = false
		s.timer.Stop()
	}
}

// close stops s permanently. A server may respond before the request has been written.
func (s *stopwatch) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.stop()
}
