package guard_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard"
)

const halfASecond = time.Second / 2

// A holder looks for a newer owner once a second, and gives up each permit after seven idle seconds.
func TestIdleHolderReleases(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s read swap write(30s), 1s read, 2s read, 3s read, 4s read, 5s read, 6s read, 7s swap")
		e.is(errors.Join(p.release(), p.write(1)), nil)
		time.Sleep(time.Minute)
		p.sent("60s swap write(90s), 61s read, 62s read, 63s read, 64s read, 65s read, 66s read, 67s swap")
		e.fenceLists("token 1")
	})
}

func TestHolderWithARequestInFlightIsNotIdle(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		p.fault("write", 1, 40*time.Second+halfASecond, nil)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		if reads := p.requests("read"); len(reads) != 48 {
			e.Fatalf("it read the fence %d times, want once in each second from 0 to 47", len(reads))
		}
		e.fenceLists("token 1")
	})
}

func TestDeposedHolderReleasesWithItsLastAnswer(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		p.fault("write", 1, 5*halfASecond, nil)
		written := p.start(func() error { return p.write(1) })
		e.is(e.permitProcess(guard.Options{NoWait: true}).claim(2), guard.ErrLeaseHeld)
		e.is(written(), nil)
		time.Sleep(time.Minute)
		p.sent("0s read swap write(30s), 1s read, 2s read, 2.5s swap")
		e.fenceLists("token 2")
	})
}

func TestFailingReleaseIsRepeatedUntilThePermitEnds(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		e.is(p.write(1), nil)
		p.requests()
		p.fault("swap", everyRequest, 0, guard.ErrDenied)
		time.Sleep(time.Minute)
		if swaps := p.requests("swap"); len(swaps) != 24 || !swaps[23].at.Equal(estateDate(30)) {
			e.Fatalf("it tried %v, want each second from 7 to 30", swaps)
		}
	})
}

// Even a release that fails ends the signing. The next write takes a permit, and keeps it as usual.
func TestWriteAfterAFailedRelease(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		e.is(p.write(1), nil)
		time.Sleep(3 * halfASecond)
		p.fault("swap", 1, 0, guard.ErrDenied)
		e.is(p.release(), guard.ErrDenied)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s swap write(30s), 1.5s swap swap write(31s), 8.5s swap", "swap", "write")
	})
}

// A write whose permit was not confirmed sends nothing. The release then reads whether there is an entry.
func TestReleaseAfterAPermitThatWasNotConfirmed(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{MaxAttempts: 1})
		e.is(p.claim(1), nil)
		p.sent("0s read swap")
		p.fault("swap", 2, 0, guard.ErrDenied)
		e.is(p.write(1), guard.ErrDenied)
		e.is(p.write(1), guard.ErrDenied)
		e.is(p.release(), nil)
		p.sent("0s swap swap read")

		e.store.After = func(string, string) error { e.store.After = nil; return errNoAnswer }
		e.is(p.write(1), errNoAnswer)
		e.fenceLists("token 1, me until 30s")
		e.is(p.release(), nil)
		p.sent("0s swap read swap")
		e.fenceLists("token 1")
	})
}

func TestReleaseTakesAtMostTenSeconds(t *testing.T) {
	for _, stalls := range []string{"its own swap", "the swap of a write"} {
		inEstate(t, func(e *estate) {
			p := e.permitProcess(guard.Options{})
			e.is(p.write(1), nil)
			if stalls == "the swap of a write" {
				e.is(p.release(), nil)
			}
			if p.fault("swap", 1, 20*time.Second, nil); stalls == "the swap of a write" {
				defer p.start(func() error { return p.write(1) })()
			}
			e.takes(10*time.Second, 10*time.Second, func() { e.is(p.release(), context.DeadlineExceeded) })
		})
	}
}

// A request that outlasts the deadline of Release is not lost yet: the entry goes after its answer.
func TestEntryOutlivesAnImpatientRelease(t *testing.T) {
	inEstate(t, func(e *estate) {
		var log bytes.Buffer
		p := e.permitProcess(guard.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		p.fault("write", 1, 7*halfASecond, nil)
		written := p.start(func() error { return p.write(1) })
		e.is(p.g.Release(p.within(3*halfASecond)), context.DeadlineExceeded)
		e.fenceLists("token 1, me until 30s")
		e.is(written(), nil)
		time.Sleep(10 * time.Second)
		e.fenceLists("token 1")
		if text := log.String(); !strings.Contains(text, "requests in flight") || strings.Contains(text, "no final response") {
			e.Fatal(text)
		}
	})
}

func TestRenewalKeepsTheTimeOfALongCompletion(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		p.fault("write", 1, time.Minute, nil)
		completed := p.start(p.longUpload())
		time.Sleep(25*time.Second + halfASecond)
		e.is(p.write(1), nil)
		p.sent("0s swap swap write(30s), 25.5s swap write(55s)", "swap", "write")
		e.fenceLists("token 1, me until 930s")
		e.is(completed(), nil)
	})
}

// The extra time of a long completion would cost the next owner 15 minutes after a crash. So a failure
// to give it back is repeated within a second, and only once it has worked are permits kept as usual.
func TestExtraTimeIsGivenBackAfterAFailure(t *testing.T) {
	inEstate(t, func(e *estate) {
		p := e.permitProcess(guard.Options{})
		p.fault("write", 1, halfASecond, nil)
		completed := p.start(p.longUpload())
		p.fault("swap", 1, 0, guard.ErrDenied)
		e.is(completed(), nil)
		time.Sleep(time.Second)
		e.is(p.write(1), nil)
		time.Sleep(time.Minute)
		p.sent("0s swap swap, 0.5s swap, 1s swap, 1.5s swap, 8.5s swap", "swap")
	})
	inEstate(t, func(e *estate) { // The answer comes during a release that fails.
		p := e.permitProcess(guard.Options{})
		p.fault("write", 1, 5*halfASecond, nil)
		completed := p.start(p.longUpload())
		p.fault("read", 1, 3*time.Second, guard.ErrDenied)
		p.fault("swap", 2, 0, guard.ErrDenied)
		e.is(p.g.Release(p.within(halfASecond)), guard.ErrDenied)
		e.is(completed(), nil)
		time.Sleep(time.Second)
		e.fenceLists("token 1")
	})
}
