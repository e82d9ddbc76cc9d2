package storefault

import (
	"testing"
	"testing/synctest"
	"time"
)

// readDuring starts a write that takes d, and counts the reads that one reader fits into it.
// The reads take no time.
func readDuring(t *testing.T, d time.Duration) (reads int) {
	p := NewPacer(0)
	end := p.Begin()
	ended := make(chan struct{})
	time.AfterFunc(d, func() {
		close(ended)
		end()
	})
	for ; reads < 1_000_000; reads++ {
		select {
		case <-ended:
			return reads
		default:
			p.GiveWay()
		}
	}
	t.Error("the reader never paused, so the write could not end")
	<-ended
	return reads
}

// The embedded store waits a millisecond if its database is busy.
func TestReadersLetAWaitingWriteEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		short, long := readDuring(t, time.Millisecond), readDuring(t, 2*time.Millisecond)
		if long <= short {
			t.Errorf("%d reads in 1 ms and %d in 2 ms: the reader must go on until the write is overdue", short, long)
		}
	})
}

func TestReadersStopForAnOverdueWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if short, long := readDuring(t, time.Second), readDuring(t, time.Hour); long != short {
			t.Errorf("%d reads in a second and %d in an hour", short, long)
		}
	})
}
