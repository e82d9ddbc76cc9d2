package supervise

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Each case looks at a daemon once a second, with a grace period of ten.
func TestWaitForLeftovers(t *testing.T) {
	overdue := errors.New("overdue")
	lost := errors.New("lost")
	for name, tt := range map[string]struct {
		maxRuntime     time.Duration
		writesUntil    int // it writes every five seconds
		lostAt         int
		signalAt       int
		suspendedUntil int
		attached       bool
		upload         Writes

		end   int
		cause error
	}{
		"idle":                           {end: 10},
		"idle beyond max-runtime":        {maxRuntime: time.Second, end: 10},
		"idle, attached":                 {attached: true, end: 10, cause: ErrCutOff},
		"idle after writes, attached":    {attached: true, writesUntil: 100, end: 110, cause: ErrCutOff},
		"writes for a while":             {writesUntil: 100, end: 110},
		"writes for ever":                {writesUntil: 9999, end: 605, cause: ErrCutOff},
		"writes up to the limit":         {writesUntil: 600, end: 610},
		"max-runtime is longer":          {writesUntil: 9999, maxRuntime: time.Hour, end: 3605, cause: overdue},
		"max-runtime leaves the grace":   {writesUntil: 9999, maxRuntime: time.Second, end: 15, cause: overdue},
		"a signal ends the extension":    {writesUntil: 9999, signalAt: 31, end: 35, cause: ErrCutOff},
		"an upload that stalls":          {upload: Writes{Uploading: true, Connected: true}, end: 601, cause: ErrCutOff},
		"an abandoned upload":            {upload: Writes{Uploading: true}, end: 10},
		"a request that hangs":           {upload: Writes{Busy: true}, end: 601, cause: ErrCutOff},
		"a suspension uses no grace":     {suspendedUntil: 60, end: 70},
		"a signal in a suspension":       {suspendedUntil: 60, signalAt: 3, attached: true, end: 3, cause: ErrCutOff},
		"a take-over":                    {lostAt: 3, end: 3},
		"a take-over, attached":          {lostAt: 3, attached: true, end: 3, cause: lost},
		"a take-over between two writes": {lostAt: 7, writesUntil: 10, end: 10, cause: lost},
		"a take-over after the last":     {lostAt: 7, writesUntil: 5, end: 15},
		"a take-over in a suspension":    {lostAt: 30, suspendedUntil: 60, end: 30},
		"and of a writer":                {lostAt: 30, suspendedUntil: 60, writesUntil: 5, end: 30, cause: lost},
	} {
		start := time.Now()
		o := Options{Grace: 10 * time.Second, MaxRuntime: tt.maxRuntime, Overdue: overdue, Writes: func() Writes { return Writes{} }}
		l := newLeftovers(o, start, start)
		s := sighting{Writes: tt.upload, remains: remains{alive: true, attached: tt.attached}}
		for second := 1; second <= tt.end; second++ {
			s.at = start.Add(time.Duration(second) * time.Second)
			s.Progress = int64(min(second, tt.writesUntil) / 5)
			s.suspended = second <= tt.suspendedUntil
			if second == tt.lostAt {
				s.loss = lost
			}
			if second == tt.signalAt {
				l.ask(s.at)
			}
			if over, cause := l.isOver(s); over != (second == tt.end) || (over && !errors.Is(cause, tt.cause)) {
				t.Errorf("%s: after %d s it says %v, %v", name, second, over, cause)
				break
			}
		}
	}
}

// Without a grace period, a helper still has a second to see that the command has ended.
func TestShortGrace(t *testing.T) {
	start := time.Now()
	l := newLeftovers(Options{Writes: func() Writes { return Writes{} }}, start, start)
	if over, cause := l.isOver(sighting{at: start, remains: remains{alive: true}}); !over || cause != nil {
		t.Errorf("a daemon: %v, %v", over, cause)
	}
	for after, want := range map[time.Duration]error{time.Second - 1: nil, time.Second: ErrCutOff} {
		over, cause := l.isOver(sighting{at: start.Add(after), remains: remains{alive: true, attached: true}})
		if over != (want != nil) || !errors.Is(cause, want) {
			t.Errorf("an attached process, after %v: %v, %v", after, over, cause)
		}
	}
}

// timeout sends TERM to us and then to our group. That is one request to end, and the wait goes on.
func TestCopyOfASignalDuringTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &job{state: lingering, signals: make(chan arrival, 1), Options: Options{Log: slog.New(slog.DiscardHandler)}}
		term := arrival{syscall.SIGTERM, time.Now()}
		time.AfterFunc(spread/2, func() { j.signals <- term })
		j.receive(t.Context(), term)
		time.Sleep(spread)
		if j.leftovers.asked != 1 || len(j.signals) > 0 {
			t.Errorf("it counts %d requests, and %d more are waiting", j.leftovers.asked, len(j.signals))
		}
	})
}
