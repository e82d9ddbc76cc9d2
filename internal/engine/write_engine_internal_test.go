package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A stepScript is the protocol and the sender of one write. It gives prepared answers, and lists the
// engine's steps, with a star where the write holds its slot in the send limiter.
type stepScript struct {
	protocol
	sender
	w        *write
	verdicts []verdict
	refusal  error // comes with every verdict
	next     prepared
	answer   func() error
	steps    []string
}

// scriptedWrite returns a write of a body that is large enough to queue.
func scriptedWrite(s *stepScript) *write {
	s.w = begun(&answeringStore{}, nil)
	s.w.protocol, s.w.sender, s.w.body = s, s, Bytes(make([]byte, 10_000))
	return s.w
}

func (s *stepScript) did(step string) (observation, error) {
	if s.w.slot.size > 0 {
		step += "*"
	}
	s.steps = append(s.steps, step)
	return observation{}, nil
}

func (s *stepScript) enter(context.Context) (func(), error) {
	return func() { _, _ = s.did("leave") }, nil
}
func (s *stepScript) assume(context.Context) (observation, error)  { return observation{}, nil }
func (s *stepScript) observe(context.Context) (observation, error) { return s.did("observe") }
func (s *stepScript) wait(context.Context, verdict, observation) (observation, error) {
	return s.did("wait")
}
func (s *stepScript) failed(error) bool             { return false }
func (s *stepScript) close(context.Context, *write) {}

func (s *stepScript) decide(context.Context, observation) (v verdict, err error) {
	if len(s.verdicts) == 0 {
		return verdict{action: refuse, reason: ErrExists}, s.refusal
	}
	v, s.verdicts = s.verdicts[0], s.verdicts[1:]
	return v, s.refusal
}

func (s *stepScript) prepare(context.Context, *write, verdict, observation, func(context.Context) error) (prepared, error) {
	return s.next, nil
}

func (s *stepScript) send(context.Context, *write, verdict, observation) (PutResult, error) {
	_, err := s.did("send")
	if s.answer != nil {
		err = s.answer()
	}
	return PutResult{}, err
}

// A write holds its slot in the send limiter only while it may send, and the limiter learns only from a
// body that has arrived. After a long queue, a limit that counts from the observation needs a new one.
func TestStepsAroundTheUplink(t *testing.T) {
	permitted, observed := verdict{action: replace, permitted: true}, verdict{action: replace, timeLimit: Limit{For: time.Second}}
	for name, tt := range map[string]struct {
		script  stepScript
		queued  bool
		want    string
		arrived bool
	}{
		"sent":                 {stepScript{verdicts: []verdict{observed}}, false, "send* leave", true},
		"denied":               {stepScript{verdicts: []verdict{observed}, answer: func() error { return ErrDenied }}, false, "send* leave", false},
		"slow to prepare":      {stepScript{verdicts: []verdict{observed}, next: observeAgain}, false, "observe leave", false},
		"queued with a permit": {stepScript{verdicts: []verdict{permitted}}, true, "send* leave", true},
		"queued, then sent":    {stepScript{verdicts: []verdict{observed, observed}}, true, "observe* send* leave", true},
		"queued, then refused": {stepScript{verdicts: []verdict{observed}}, true, "observe* leave", false},
		"queued, then waiting": {stepScript{verdicts: []verdict{observed, {action: wait}}}, true, "observe* wait leave", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := scriptedWrite(&tt.script)
			if other := (sendSlot{sendLimiter: w.g.sendLimiter}); tt.queued {
				_, _ = other.acquire(t.Context(), 5<<20)
				time.AfterFunc(10*time.Second, other.release)
			}
			_ = w.run(t.Context())
			if got := strings.Join(tt.script.steps, " "); got != tt.want || (w.g.sendLimiter.carried > 0) != tt.arrived {
				t.Errorf("%s: got %q, want %q; the link has carried %.0f bytes", name, got, tt.want, w.g.sendLimiter.carried)
			}
		})
	}
}

// Only a body that is sent in one time-limited request takes a share of the send limiter.
func TestWhichBodiesQueue(t *testing.T) {
	for _, tt := range []struct {
		size, want int64
		dryRun     bool
	}{{6<<20 - 1, 6<<20 - 1, false}, {6 << 20, 0, false}, {1 << 20, 0, true}} {
		w := &write{body: ReaderAt(nil, tt.size), opts: PutOptions{DryRun: tt.dryRun}}
		if got := w.limitedBytes(); got != tt.want {
			t.Errorf("%+v: %d", tt, got)
		}
	}
}

func TestFinalAnswerIsReportedDespiteAnInterrupt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	err := scriptedWrite(&stepScript{verdicts: []verdict{{action: create}}, answer: func() error { cancel(); return ErrDenied }}).run(ctx)
	if word, _ := Explain(err); word != "access-denied" {
		t.Errorf("%s: %v", word, err)
	}
}

// Between the parts of an upload, too, the protocol's own refusal replaces that of the write rule.
func TestRecheckKeepsTheRefusalOfTheProtocol(t *testing.T) {
	err := scriptedWrite(&stepScript{verdicts: []verdict{{action: refuse, reason: ErrStale}}, refusal: ErrFenceLost}).recheck(t.Context())
	if !errors.Is(err, ErrFenceLost) {
		t.Error(err)
	}
}

// A lost replacement needs its ETag back. A put waits for it unless its own ETag is known to differ.
func TestWhatALostRequestCouldUndo(t *testing.T) {
	replacement := attempt{effect: replaces, etag: `"0cc175b9c0f1b6a831c399e269772661"`} // of "a"
	for name, tt := range map[string]struct {
		lost   attempt
		body   Body
		stream bool
		want   bool
	}{
		"other bytes":      {lost: replacement, body: Bytes([]byte("b"))},
		"the same bytes":   {lost: replacement, body: Bytes([]byte("a")), want: true},
		"a stream":         {lost: replacement, stream: true, want: true},
		"a body in parts":  {lost: replacement, body: ReaderAt(strings.NewReader(""), 6<<20), want: true},
		"an unread body":   {lost: replacement, body: ReaderAt(failingSource{}, 1), want: true},
		"a change of tags": {lost: attempt{effect: alters}, body: Bytes([]byte("b")), want: true},
	} {
		w := begun(&answeringStore{}, nil)
		w.body, w.spec.comparesBytes = tt.body, !tt.stream
		if got := w.undoneBy(t.Context(), tt.lost); got != tt.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

type failingSource struct{}

func (failingSource) ReadAt([]byte, int64) (int, error) { return 0, io.ErrClosedPipe }

// Without a request that is still open, no date can be promised for an unknown outcome, not even
// that of an earlier attempt.
func TestUnknownOutcomeWithoutAnOpenRequest(t *testing.T) {
	w := &exclusiveWrite{write: begun(&answeringStore{}, nil), holder: &holder{permit: &permit{bounds: rules.StandardBounds()}}}
	w.unansweredDeadAt = permitDate(165)
	w.failed(errDown)
	if r := w.refusal(ErrOutcomeUnknown, nil, errDown); !r.SettledFrom.IsZero() {
		t.Error(r)
	}
}

// A body is broken off only between its first and its last byte. The reason replaces the request's
// error, but never a success.
func TestBodyIsBrokenOffOnlyInTheMiddle(t *testing.T) {
	for first, want := range map[int]error{0: errDown, 1: ErrStale, 3: errDown} {
		b := &watchedBody{r: strings.NewReader("abc"), size: 3, breakOff: func() error { return ErrStale }}
		if first > 0 {
			_, _ = b.ReadAt(make([]byte, first), 0)
		}
		_, _ = b.ReadAt(make([]byte, 3), 0)
		answer := PutResult{Date: time.Unix(1, 0)}
		if res, err := b.outcome(answer, errDown); res != answer || err != want {
			t.Errorf("after %d bytes: %+v, %v", first, res, err)
		}
		if _, err := b.outcome(answer, nil); err != nil {
			t.Errorf("after %d bytes, a success became %v", first, err)
		}
	}
}

// A comparedStore holds an object without a checksum, and lists the requests for it.
type comparedStore struct {
	answeringStore
	object   Object
	get      func() (Object, error)
	requests []string
}

func (s *comparedStore) Head(context.Context, string, HeadOptions) (Object, error) {
	s.requests = append(s.requests, "head")
	return s.object, nil
}

func (s *comparedStore) Get(_ context.Context, _ string, o ReadOptions) (Object, io.ReadCloser, error) {
	s.requests = append(s.requests, "get "+o.ETag)
	obj, err := s.get()
	return obj, io.NopCloser(strings.NewReader("x")), err
}

// A repeated write downloads only the object that it observed, and only if the sizes agree.
func TestComparingTheBytesOfARepeatedWrite(t *testing.T) {
	x, observed := Bytes([]byte("x")), Object{ETag: "e", Size: 1}
	rewritten := Object{ETag: "e", Headers: Headers{Metadata: map[string]string{RecordKey: "another"}}}
	for name, tt := range map[string]struct {
		size        int64
		body        Body
		got         Object
		fails, lost error
		want        string // differs, replaced, reason, requests
	}{
		"the same":               {1, x, observed, nil, nil, "false false  [head get e]"},
		"an empty object":        {0, x, observed, nil, nil, "true false  []"},
		"replaced":               {1, x, Object{}, ErrPreconditionFailed, nil, "false true  [head get e]"},
		"replaced, same ETag":    {1, x, rewritten, nil, nil, "false true  [head get e]"},
		"an unreadable body":     {1, ReaderAt(failingSource{}, 1), observed, nil, nil, "false false rejected [head get e]"},
		"denied":                 {1, x, Object{}, ErrDenied, nil, "false false replayed [head get e]"},
		"denied, an answer lost": {1, x, Object{}, ErrDenied, errDown, "false false access-denied [head get e]"},
	} {
		s := &comparedStore{object: Object{ETag: "e", Size: tt.size}, get: func() (Object, error) { return tt.got, tt.fails }}
		w := begun(s, &Options{MaxAttempts: 1})
		w.body, w.unanswered = tt.body, tt.lost
		differs, replaced, err := w.differs(t.Context(), s.object)
		reason := ""
		if err != nil {
			reason, _ = Explain(err)
		}
		if got := fmt.Sprintf("%t %t %s %v", differs, replaced, reason, s.requests); got != tt.want || w.requests != len(s.requests) {
			t.Errorf("%s: got %s, want %s; %d requests were counted", name, got, tt.want, w.requests)
		}
		// Neither another sequence nor the same write id would cure it.
		if r, ok := errors.AsType[*Refusal](err); ok && (r.Cures != nil || !strings.Contains(r.Detail, "can't be read")) {
			t.Errorf("%s: %v, with the cures %v", name, r, r.Cures)
		}
	}
}
