package main

import (
	"fmt"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// A countdown shows on the terminal the remaining time of waiting writes. Many can wait at
// once; it shows the longest.
type countdown struct {
	mu    sync.Mutex
	waits map[<-chan struct{}]time.Time // end time of each wait, by its Over channel
}

// add registers a wait and reports whether it is the only one.
func (c *countdown) add(w guard.Waiting) bool {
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
			longest, over = d, ch
		}
	}
	return len(c.waits), longest, over
}

// countDown shows the countdown until w and all concurrent waits are over. It returns
// immediately.
func (con *console) countDown(w guard.Waiting) {
	if con.terminal == nil || con.quiet || con.json || !con.waits.add(w) {
		return
	}
	before, began := con.shown.Load(), time.Now()
	bar := con.progress("waiting", int64(w.For/time.Second), checks)
	go func() {
		defer func() {
			bar.end()
			con.shown.CompareAndSwap(nil, before)
		}()
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			n, longest, over := con.waits.left()
			if n == 0 {
				return
			}
			text := "waiting " + longest.Round(time.Second).String()
			if n > 1 {
				text = fmt.Sprintf("%d objects waiting %s", n, longest.Round(time.Second))
			}
			bar.describe(text)
			bar.at(min(int64(time.Since(began)/time.Second), bar.total-1)) // the total would remove it
			select {
			case <-tick.C:
			case <-over:
			}
		}
	}()
}
