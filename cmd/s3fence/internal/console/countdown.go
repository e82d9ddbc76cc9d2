package console

import (
	"fmt"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A countdown shows on the terminal the remaining time of waiting writes. Many can wait concurrently;
// it shows the longest.
type countdown struct {
	mu    sync.Mutex
	waits map[<-chan struct{}]time.Time // end time of each wait, by its Over channel
}

// add registers a wait and reports whether it is the only one.
func (c *countdown) add(w engine.Waiting) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waits == nil {
		c.waits = map[<-chan struct{}]time.Time{}
	}
	c.waits[w.Over] = time.Now().Add(w.For)
	return len(c.waits) == 1
}

// left returns the number of pending waits, the longest remaining time, and the channel
// that is closed when that wait ends.
func (c *countdown) left() (n int, longest time.Duration, over <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ch, until := range c.waits {
		select {
		case <-ch:
			delete(c.waits, ch)
			continue
		default:
		}
		if d := time.Until(until); over == nil || d > longest {
			longest = d
			over = ch
		}
	}
	return len(c.waits), longest, over
}

// CountDown shows the countdown until w and all concurrent waits are over. It returns
// immediately.
func (t *Terminal) CountDown(w engine.Waiting) {
	if t == nil || !t.waits.add(w) {
		return
	}
	before := t.shown.Load()
	began := time.Now()
	bar := t.Progress("waiting", int64(w.For/time.Second), Checks)
	go func() {
		defer func() {
			bar.End()
			t.shown.CompareAndSwap(nil, before)
		}()
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			n, longest, over := t.waits.left()
			if n == 0 {
				return
			}
			text := "waiting " + longest.Round(time.Second).String()
			if n > 1 {
				text = fmt.Sprintf("%d objects waiting %s", n, longest.Round(time.Second))
			}
			bar.Describe(text)
			bar.At(min(int64(time.Since(began)/time.Second), bar.total-1)) // reaching the total would remove the bar
			select {
			case <-tick.C:
			case <-over:
			}
		}
	}()
}
