package s3store

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestClassifyByStatus(t *testing.T) {
	for status, want := range map[int]error{
		0: nil, 200: nil, 305: nil, 307: nil, 399: nil, 408: nil, 499: nil, 500: nil,
		304: engine.ErrPreconditionFailed, 301: engine.ErrRejected, 308: engine.ErrRejected, 400: engine.ErrRejected, 498: engine.ErrRejected,
	} {
		if got := classify(answer{status: status}); got != want {
			t.Errorf("%d: %v, want %v", status, got, want)
		}
	}
}

// A 499 is the last status whose code counts.
func TestCodeOfAClientError(t *testing.T) {
	for status, want := range map[int]error{404: engine.ErrNoUpload, 499: engine.ErrNoUpload, 500: nil} {
		if got := classify(answer{status: status, code: "NoSuchUpload"}); got != want {
			t.Errorf("%d: %v, want %v", status, got, want)
		}
	}
}

// A 5xx may have been applied, whatever it says.
func TestOnlyARefusalIsOutOfTime(t *testing.T) {
	for status, want := range map[int]error{400: engine.ErrExpired, 403: engine.ErrExpired, 500: nil} {
		if got := classify(answer{status: status, code: "RequestExpired", limited: true}); got != want {
			t.Errorf("%d: %v, want %v", status, got, want)
		}
	}
}

func TestThrottledAnswers(t *testing.T) {
	for _, c := range []struct {
		o                  op
		status             int
		code               string
		throttled, notSent bool
		answered           bool
	}{
		{opPut, 503, "SlowDown", true, false, true},
		{opPut, 503, "RequestLimitExceeded", true, false, false},
		{opPut, 500, "SlowDown", true, false, false},
		{opPut, 429, "", true, true, false},
		{opPut, 503, "", false, false, false},
		{opHead, 503, "", true, false, false},
		{opHead, 500, "", false, false, false},
	} {
		a, slowed := answer{status: c.status, code: c.code}, false
		(&requestTracker{slowDown: func() { slowed = true }}).answered(c.o, a)
		err := newBucket("b", nil).fail(c.o, "k", errCause, false, a, "")
		if errors.Is(err, engine.ErrThrottled) != c.throttled || slowed != c.throttled || errors.Is(err, engine.ErrNotSent) != c.notSent {
			t.Errorf("%+v: %v, slowed down: %t", c, err, slowed)
		}
		if errors.Is(err, engine.ErrAnswered) != c.answered {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The window of a transfer would otherwise grow with every item.
func TestRequestTrackerSlowsItsTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		items := func(yield func(int, error) bool) {
			for i := 0; i < 4*pool.Start && yield(i, nil); i++ {
			}
		}
		for atOnce := range pool.Run(t.Context(), 0, items, func() bool { return true }, func(ctx context.Context, _, _ int) int64 {
			defer running.Add(-1)
			atOnce, tr := running.Add(1), &requestTracker{host: new(host)}
			tr.watch(ctx)
			time.Sleep(time.Millisecond)
			tr.answered(opPut, answer{status: 429})
			return atOnce
		}) {
			if atOnce > pool.Start {
				t.Fatalf("%d requests at once", atOnce)
			}
		}
	})
}

func TestRequestTrackerKnowsWhatWasNotSent(t *testing.T) {
	dial, read := &net.OpError{Op: "dial"}, &net.OpError{Op: "read"}
	for _, c := range []struct {
		events  string
		err     error
		notSent bool
	}{
		{"", errCause, false},
		{"", read, false},
		{"", dial, true},
		{"ask", errCause, true},
		{"ask connect", errCause, false},
		{"ask connect ask", dial, false}, // net/http tried a second connection
		{"ask next", errCause, false},    // only the next request counts
		{"ask connect next ask", errCause, true},
	} {
		tr := &requestTracker{host: new(host)}
		trace := httptrace.ContextClientTrace(tr.watch(t.Context()))
		for event := range strings.FieldsSeq(c.events) {
			switch event {
			case "ask":
				trace.GetConn("")
			case "connect":
				trace.GotConn(httptrace.GotConnInfo{})
			case "next":
				trace = httptrace.ContextClientTrace(tr.watch(t.Context()))
			}
		}
		if got := tr.notSent(c.err); got != c.notSent {
			t.Errorf("%q, then %#v: %t", c.events, c.err, got)
		}
	}
}

func TestFailureSaysOnlyWhatApplies(t *testing.T) {
	const (
		denied = "list s3://b/k: %v (s3:ListBucket is not allowed%s): the cause"
		owner  = "; or the bucket does not belong to account 1, the expected owner"
	)
	for _, c := range []struct {
		a    answer
		want string
	}{
		{answer{status: 500}, "list s3://b/k: the cause"},
		{answer{status: 501}, fmt.Sprintf("list s3://b/k: %v: the cause", engine.ErrUnsupported)},
		{answer{status: 403, code: "AccessDenied"}, fmt.Sprintf(denied, engine.ErrDenied, "")},
		{answer{status: 403, code: "AccessDenied", owner: "1"}, fmt.Sprintf(denied, engine.ErrDenied, owner)},
		{answer{status: 403, code: "Other", owner: "1"}, fmt.Sprintf(denied, engine.ErrDenied, "")},
		{answer{status: 403, code: "AccessDenied", owner: "1", message: "not authorized to perform: s3:Other"},
			fmt.Sprintf("list s3://b/k: %v (s3:Other is not allowed): the cause", engine.ErrDenied)},
	} {
		err := newBucket("b", nil).fail(opList, "k", errCause, false, c.a, "")
		if cause := CauseOf(err); err.Error() != c.want || cause != nil && cause.Code != c.a.code {
			t.Errorf("%+v:\n got %v\nwant %s", c.a, err, c.want)
		}
	}
}

// A denial near the limit's end may be the expiry, so it proves nothing about the query.
func TestRefusesQuery(t *testing.T) {
	left := func(d time.Duration) time.Time { return someLimit.From.Add(someLimit.For - d) }
	for _, c := range []struct {
		name, message string
		date          time.Time
		plain         int // the status of a HEAD without the limit
		want          bool
	}{
		{"in time", "", left(5 * time.Second), 200, true},
		{"no object", "", left(5 * time.Second), 404, true},
		{"an unreadable answer", "", left(5 * time.Second), 0, true},
		{"denied either way", "", left(5 * time.Second), 403, false},
		{"near the end", "", left(4 * time.Second), 200, false},
		{"no date", "", time.Time{}, 200, false},
		{"too early", "Request is not valid yet", left(time.Hour), 200, false},
	} {
		a := answer{status: 403, code: "AccessDenied", message: c.message, date: c.date, limited: true}
		got := a.refusesQuery(someLimit, func(l engine.Limit) answer {
			if l.IsZero() {
				return answer{status: c.plain}
			}
			return answer{status: 403}
		})
		if got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}

func TestAnotherDocumentIsUnknowable(t *testing.T) {
	if !unknowable(fmt.Errorf("read: %w", xml.UnmarshalError("expected another element"))) || unknowable(errCause) {
		t.Error("only another document leaves a setting unknown for good")
	}
}
