package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestPutCreatesThenReplaces(t *testing.T) {
	m := mems3.New()
	res := mustPut(t, newGuard(m), 1, "k", "one", nil)
	if res.Outcome != engine.Created || res.Requests != 2 || res.Bytes != 3 {
		t.Errorf("create: %+v", res)
	}
	res = mustPut(t, newGuard(m), 2, "k", "two", kms)
	if res.Outcome != engine.Replaced || res.Requests != 2 || res.Previous.Number != 1 {
		t.Errorf("replace: %+v", res)
	}
	if m.Body("k") != "two" {
		t.Errorf("holds %q", m.Body("k"))
	}
	wantConds := []engine.Condition{engine.IfAbsent(), engine.IfMatch(`"` + "f97c5d29941bfb1b2fdab0874906ab82" + `"`)}
	for i, c := range m.Conditions {
		if c.Limit().For != 35*time.Second {
			t.Errorf("write %d within %v, want 35 s", i+1, c.Limit())
		}
		wantConds[i] = wantConds[i].Within(c.Limit())
	}
	if len(m.Conditions) != 2 || m.Conditions[0] != wantConds[0] || m.Conditions[1] != wantConds[1] {
		t.Errorf("conditions %v, want %v", m.Conditions, wantConds)
	}
}

func TestPutRefusesStaleAndReplayed(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 48, "k", "new", nil)
	for _, tt := range []struct {
		n      int64
		reason engine.Reason
	}{{47, engine.ErrStale}, {1, engine.ErrStale}, {48, engine.ErrReplayed}} {
		res, err := newGuard(m).Put(t.Context(), token(t, tt.n), "k", engine.Bytes([]byte("old")), kms)
		r := wantRefusal(t, err, tt.reason)
		if r.Held.Number != 48 || r.Offered.Number != tt.n || r.Key != "k" || r.MayHaveApplied || len(r.Cures) == 0 {
			t.Errorf("%d: %+v", tt.n, r)
		}
		if res.Requests != 1 || res.Record.Number != tt.n {
			t.Errorf("%d: %+v", tt.n, res)
		}
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 47), "k", engine.Bytes(nil), nil)
	if want := "stale token 47 for s3://mem/k: already written with 48 (scope nightly/report)"; err.Error() != want {
		t.Errorf("got  %s\nwant %s", err, want)
	}
	if m.Body("k") != "new" || m.Puts != 1 {
		t.Errorf("holds %q after %d puts", m.Body("k"), m.Puts)
	}
}

func TestPutWithoutTokenIsRefused(t *testing.T) {
	m := mems3.New()
	_, err := newGuard(m).Put(t.Context(), engine.Token{}, "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrMissingToken)
	if m.Puts+m.Heads != 0 {
		t.Error("the store was asked")
	}
}

func TestPutSequence(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	for seq := int64(1); seq <= 3; seq++ {
		mustPut(t, g, 7, "k", fmt.Sprint(seq), &engine.PutOptions{Sequence: seq, SSE: "aws:kms"})
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 7), "k", engine.Bytes(nil), &engine.PutOptions{Sequence: 2, SSE: "aws:kms"})
	wantRefusal(t, err, engine.ErrStale)
	mustPut(t, g, 8, "k", "next owner", kms)
}

// A shared scope always observes the object first. An owner needs one request for a key that it rightly expects to be absent.
func TestPutRequests(t *testing.T) {
	m := mems3.New()
	absent := &engine.PutOptions{ExpectAbsent: true}
	if res := mustPut(t, newGuard(m), 1, "a", "x", absent); res.Requests != 2 {
		t.Errorf("shared: %d requests", res.Requests)
	}
	for key, want := range map[string]int{"a": 3, "b": 1} {
		if res, err := newOwner(m).Put(t.Context(), ownerToken(t, 2), key, engine.Bytes(nil), absent); err != nil || res.Requests != want {
			t.Errorf("%s: %d requests, want %d: %v", key, res.Requests, want, err)
		}
	}
}

func TestCreateOnly(t *testing.T) {
	m := mems3.New()
	only := &engine.PutOptions{CreateOnly: true, SSE: "aws:kms"}
	mustPut(t, newGuard(m), 1, "a", "x", only)
	_, err := newGuard(m).Put(t.Context(), token(t, 2), "a", engine.Bytes(nil), only)
	wantRefusal(t, err, engine.ErrExists)
}

// Case 1: the store applies the write, and the response is lost. The resent request is rejected, and a HEAD shows the success.
func TestLostAnswer(t *testing.T) {
	for _, there := range []bool{false, true} {
		m := mems3.New()
		if there {
			mustPut(t, newGuard(m), 1, "k", "old", nil)
		}
		before := len(m.Written("k"))
		m.After = once("put", 1, errLost)
		res := mustPut(t, newGuard(m), 2, "k", "new", kms)
		if res.Outcome != engine.AlreadyApplied || len(m.Written("k")) != before+1 || m.Body("k") != "new" || res.Requests != 4 {
			t.Errorf("there=%v: %+v after %d puts", there, res, m.Puts)
		}
	}
}

// The request is lost before the store saw it: sent again, under the same id.
func TestLostRequest(t *testing.T) {
	m := mems3.New()
	m.Before = once("put", 1, errLost)
	if res := mustPut(t, newGuard(m), 2, "k", "new", nil); res.Outcome != engine.Created || m.Puts != 2 {
		t.Errorf("%+v after %d puts", res, m.Puts)
	}
}

// Our write landed, its answer was lost, and a newer owner has written since.
func TestLostAnswerThenSuperseded(t *testing.T) {
	m := mems3.New()
	var done bool
	m.After = func(op, key string) error {
		if op != "put" || done {
			return nil
		}
		done = true
		mustPut(t, newGuard(m), 9, key, "newer", kms)
		return errLost
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("mine")), kms)
	r := wantRefusal(t, err, engine.ErrStale)
	if !r.MayHaveApplied || r.Held.Number != 9 || !strings.Contains(err.Error(), "may have been applied") {
		t.Errorf("%+v: %v", r, err)
	}
}

// Case 2: the whole command is run again.
func TestRunAgain(t *testing.T) {
	m := mems3.New()
	opts := &engine.PutOptions{WriteID: testWriteID, SSE: "aws:kms"}
	mustPut(t, newGuard(m), 2, "k", "bytes", opts)
	if res := mustPut(t, newGuard(m), 2, "k", "bytes", opts); res.Outcome != engine.AlreadyApplied || m.Puts != 1 {
		t.Errorf("same id: %+v", res)
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("bytes")), kms)
	wantRefusal(t, err, engine.ErrReplayed)
	for _, other := range []string{"longer bytes", "BYTES"} {
		_, err = newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte(other)), opts)
		wantRefusal(t, err, engine.ErrReplayed)
	}
	if m.Body("k") != "bytes" || m.Puts != 1 {
		t.Errorf("holds %q after %d puts", m.Body("k"), m.Puts)
	}
	// Not knowing the checksum is no reason to refuse.
	m.Before = once("head", 2, engine.ErrDenied)
	if res := mustPut(t, newGuard(m), 2, "k", "bytes", opts); res.Outcome != engine.AlreadyApplied {
		t.Errorf("checksum denied: %+v", res)
	}
}

// Between the HEAD that found our record and the one that compares the bytes, a newer write
// replaced the object. Its bytes say nothing about ours: the answer is not "replayed", which
// would deny a write that was applied.
func TestReplacedWhileBytesAreCompared(t *testing.T) {
	for _, lost := range []bool{false, true} {
		m := mems3.New()
		opts := &engine.PutOptions{WriteID: testWriteID, SSE: "aws:kms"}
		second := 2 // the HEAD that compares
		if lost {
			m.After = once("put", 1, errLost)
			second = 3
		} else {
			mustPut(t, newGuard(m), 2, "k", "mine", opts)
			m.Heads = 0
		}
		m.Before = func(op, key string) error {
			if op == "head" && m.Heads == second {
				m.Before = nil
				mustPut(t, newGuard(m), 9, key, "newr", kms)
			}
			return nil
		}
		_, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("mine")), opts)
		if r := wantRefusal(t, err, engine.ErrStale); r.Held.Number != 9 || r.MayHaveApplied != lost {
			t.Errorf("lost=%v: %+v", lost, r)
		}
	}
}

// Bytes that can't be compared just now are not assumed to be equal.
func TestBytesCannotBeCompared(t *testing.T) {
	m := mems3.New()
	opts := &engine.PutOptions{WriteID: testWriteID, SSE: "aws:kms"}
	mustPut(t, newGuard(m), 2, "k", "bytes", opts)
	m.Heads = 0
	m.Before = func(op, _ string) error {
		if op == "head" && m.Heads > 1 {
			return errLost
		}
		return nil
	}
	res, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("BYTES")), opts)
	if !errors.Is(err, errLost) || res.Outcome != "" || engine.ReasonOf(err) != "" {
		t.Errorf("%+v, %v", res, err)
	}
}

// Case 3: the metadata is damaged in transit and the response is lost. The outcome is unknown, and the write is not stale.
func TestStrippedMetadataAndLostAnswer(t *testing.T) {
	m := mems3.New()
	m.After = func(op, key string) error {
		if op == "put" {
			m.SetMetadata(key, engine.RecordKey, "r1:")
			return errLost
		}
		return nil
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("mine")), kms)
	r := wantRefusal(t, err, engine.ErrOutcomeUnknown)
	if !errors.Is(err, errLost) || !errors.Is(err, engine.ErrCorruptRecord) || len(r.Cures) == 0 {
		t.Errorf("%+v", r)
	}
}

// Whatever definite refusal follows a lost answer, the outcome stays unknown.
func TestDeniedAfterLostAnswer(t *testing.T) {
	m := mems3.New()
	m.After = func(op, _ string) error {
		if op == "put" {
			m.Before = always("head", engine.ErrDenied)
			return errLost
		}
		return nil
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrOutcomeUnknown)
}

func TestLostAnswersForEver(t *testing.T) {
	m := mems3.New()
	m.Before = always("put", errLost)
	res, err := newGuard(m).Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrOutcomeUnknown)
	if m.Puts != 10 || res.Requests != 14 { // an attempt is sent three times for each HEAD
		t.Errorf("%d puts, %d requests", m.Puts, res.Requests)
	}
}

// Case 7: a single conflict is retried; a persistent one ends with its own error.
func TestConflict(t *testing.T) {
	m := mems3.New()
	m.Before = once("put", 1, engine.ErrConflict)
	if res := mustPut(t, newGuard(m), 1, "k", "x", nil); res.Outcome != engine.Created || m.Puts != 2 {
		t.Errorf("%+v after %d puts", res, m.Puts)
	}
	m = mems3.New()
	m.Before = always("put", engine.ErrConflict)
	_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
	if !errors.Is(err, engine.ErrConflict) || engine.ReasonOf(err) != "" || !strings.Contains(err.Error(), "gave up after 10") {
		t.Errorf("got %v", err)
	}
}

// Ceph answers 409 to a write that loses a race. Only lower numbers can win such races for long, so they use up no attempts.
func TestLostRacesAreNoFailures(t *testing.T) {
	for answer, wantPuts := range map[error]int64{engine.ErrConflict: 13, engine.ErrNotSent: 10} {
		m := mems3.New()
		var puts int64
		var lose func(op, key string) error
		lose = func(op, key string) error {
			if op != "put" {
				return nil
			}
			if puts++; puts > 12 {
				return nil
			}
			m.SwapBefore(nil)
			mustPut(t, newGuard(m), puts, key, "older", kms)
			m.SwapBefore(lose)
			return answer
		}
		m.SwapBefore(lose)
		_, err := newGuard(m).Put(t.Context(), token(t, 100), "k", engine.Bytes(nil), kms)
		if puts != wantPuts || (err == nil) != (puts > 12) {
			t.Errorf("%v: %v after %d puts", answer, err, puts)
		}
	}
}

// Case 8: deleted between HEAD and PUT: decided again, under a condition.
func TestDeletedBetweenHeadAndPut(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 1, "k", "old", nil)
	m.Before = func(op, key string) error {
		if op == "put" && m.Puts == 2 {
			m.Remove(key)
		}
		return nil
	}
	res := mustPut(t, newGuard(m), 2, "k", "new", kms)
	if last := m.Conditions[len(m.Conditions)-1]; res.Outcome != engine.Created || !last.Absent() {
		t.Errorf("%+v under %v", res, last)
	}
}

// Case 9: an object that can't be observed is never written.
func TestHeadFails(t *testing.T) {
	for _, bad := range []error{errLost, engine.ErrDenied, engine.ErrRejected} {
		m := mems3.New()
		m.Before = always("head", bad)
		_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
		if !errors.Is(err, bad) || engine.ReasonOf(err) != "" || m.Puts != 0 {
			t.Errorf("%v: got %v after %d puts", bad, err, m.Puts)
		}
	}
}

// Case 10: nothing was sent, so it is silently retried.
func TestNotSent(t *testing.T) {
	m := mems3.New()
	m.Before = once("head", 1, engine.ErrNotSent)
	if res := mustPut(t, newGuard(m), 1, "k", "x", nil); res.Outcome != engine.Created {
		t.Errorf("%+v", res)
	}
	m = mems3.New()
	m.Before = always("put", engine.ErrNotSent)
	_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
	if !errors.Is(err, engine.ErrNotSent) || errors.Is(err, engine.ErrOutcomeUnknown) {
		t.Errorf("never sent, but: %v", err)
	}
}

// A store that lacks conditions is refused; nothing falls back to a plain write.
func TestUnsupportedIsUnsafe(t *testing.T) {
	m := mems3.New()
	m.Before = always("put", engine.ErrUnsupported)
	_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrStoreUnsafe)
	if m.Puts != 1 {
		t.Errorf("%d puts", m.Puts)
	}
}

func TestPreconditionFailsForEver(t *testing.T) {
	m := mems3.New()
	m.Before = always("put", engine.ErrPreconditionFailed)
	_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.Bytes(nil), nil)
	wantRefusal(t, err, engine.ErrStoreUnsafe)
	if m.Puts != 10 {
		t.Errorf("%d puts", m.Puts)
	}
}

func TestForeignObjects(t *testing.T) {
	other := engine.Record{Issuer: engine.IssuerID{1}, Scope: "nightly/report", Number: 1, Sequence: 1, State: engine.Live}
	scope := engine.Record{Issuer: testIssuer, Scope: "nightly", Number: 1, Sequence: 1, State: engine.Live}
	for _, tt := range []struct {
		metadata map[string]string
		reason   engine.Reason
	}{

		{map[string]string{engine.RecordKey: "0"}, engine.ErrCorruptRecord},
		{map[string]string{engine.RecordKey: other.String()[:len(other.String())-1]}, engine.ErrCorruptRecord},
		{map[string]string{engine.RecordKey: other.String()}, engine.ErrIssuerMismatch},
		{map[string]string{engine.RecordKey: scope.String()}, engine.ErrScopeMismatch},
	} {
		m := mems3.New()
		m.Overwrite("k", "theirs", tt.metadata)
		_, err := newOwner(m).Put(t.Context(), ownerToken(t, 5), "k", engine.Bytes(nil), kms)
		wantRefusal(t, err, tt.reason)
		if m.Body("k") != "theirs" || m.Puts != 0 {
			t.Errorf("%s: holds %q", tt.reason, m.Body("k"))
		}
	}
}

// sameBytes plays case 13: writer 6 is paused after it observed the object, writer 7 writes
// the same bytes, writer 6 resumes. It returns what is wrong in the end.
func sameBytes(t *testing.T, m *mems3.Store, body string, opts *engine.PutOptions) error {
	mustPut(t, newGuard(m), 5, "k", body, opts)
	var seven error
	var paused bool
	m.Before = func(op, key string) error {
		if op == "put" && !paused {
			paused = true
			_, seven = newGuard(m).Put(t.Context(), token(t, 7), key, engine.Bytes([]byte(body)), opts)
		}
		return nil
	}
	_, err := newGuard(m).Put(t.Context(), token(t, 6), "k", engine.Bytes([]byte(body)), opts)
	info, serr := newGuard(m).Stat(t.Context(), "k")
	switch {
	case serr != nil:
		return serr
	case seven != nil && (!errors.Is(seven, engine.ErrLeaseHeld) || err != nil || info.Record.Number != 6):
		return fmt.Errorf("writer 7 got %v, and writer 6 %v", seven, err)
	case paused && seven == nil && info.Record.Number != 7:
		return fmt.Errorf("7 was written, and the object says %d", info.Record.Number)
	case paused && seven == nil && !errors.Is(err, engine.ErrStale):
		return fmt.Errorf("writer 6 got %v", err)
	case !paused:
		return fmt.Errorf("writer 6 got %v without writing", err)
	}
	return nil
}

func TestSameBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, body := range []string{"", "A", strings.Repeat("A", 1<<20)} {
			for name, opts := range map[string]*engine.PutOptions{"plain": nil, "AES256": {SSE: "AES256"}, "kms": kms, "dsse": {SSE: "aws:kms:dsse"}} {
				if err := sameBytes(t, mems3.New(), body, opts); err != nil {
					t.Errorf("%d bytes, %s: %v", len(body), name, err)
				}
			}
		}
	})
}

func TestCanceledBeforeSending(t *testing.T) {
	m := mems3.New()
	ctx, cancel := context.WithCancel(t.Context())
	m.Before = func(op, _ string) error {
		if op == "head" {
			cancel()
		}
		return nil
	}
	_, err := newGuard(m).Put(ctx, token(t, 1), "k", engine.Bytes(nil), nil)
	if !errors.Is(err, context.Canceled) || engine.ReasonOf(err) != "" || m.Puts != 0 {
		t.Errorf("got %v after %d puts", err, m.Puts)
	}
}

func TestCanceledAfterSending(t *testing.T) {
	m := mems3.New()
	ctx, cancel := context.WithCancel(t.Context())
	m.After = func(op, _ string) error {
		if op != "put" {
			return nil
		}
		cancel()
		return ctx.Err()
	}
	_, err := newGuard(m).Put(ctx, token(t, 1), "k", engine.Bytes(nil), &engine.PutOptions{WriteID: testWriteID})
	r := wantRefusal(t, err, engine.ErrOutcomeUnknown)
	if !errors.Is(err, context.Canceled) || len(r.Cures) != 1 || r.Cures[0].Kind != engine.CureRunAgain || r.Cures[0].WriteID != testWriteID {
		t.Errorf("%v, %q", err, r.Cures)
	}
	m.After = nil
	if res := mustPut(t, newGuard(m), 1, "k", "", &engine.PutOptions{WriteID: testWriteID}); res.Outcome != engine.AlreadyApplied {
		t.Errorf("run again: %+v", res)
	}
}

func TestDeadlineEndsTheWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		m.Before = always("head", errLost)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		g := sharing(m, engine.Options{Backoff: func(int) time.Duration { return time.Hour }})
		start := time.Now()
		_, err := g.Put(ctx, token(t, 1), "k", engine.Bytes(nil), nil)
		if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errLost) || time.Since(start) != time.Second {
			t.Errorf("%v after %v", err, time.Since(start))
		}
	})
}

// A source that fails is our own failure: nothing was written, and the error names the cause.
func TestBodyFails(t *testing.T) {
	disk := errors.New("input/output error")
	for name, r := range map[string]io.ReaderAt{
		"error":   readerAt(func([]byte, int64) (int, error) { return 0, disk }),
		"shorter": strings.NewReader("four"),
	} {
		m := mems3.New()
		_, err := newGuard(m).Put(t.Context(), token(t, 1), "k", engine.ReaderAt(r, 10), nil)
		if err == nil || errors.Is(err, engine.ErrOutcomeUnknown) || m.Puts != 0 || !strings.Contains(err.Error(), "read the body") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type readerAt func([]byte, int64) (int, error)

func (f readerAt) ReadAt(p []byte, off int64) (int, error) { return f(p, off) }

func TestBadArguments(t *testing.T) {
	for name, tt := range map[string]struct {
		key  string
		body engine.Body
		opts engine.PutOptions
		says string
	}{
		"empty key":      {key: "", says: "empty"},
		"long key":       {key: strings.Repeat("k", 1025), says: "1025 bytes"},
		"key not UTF-8":  {key: "a\xff", says: "UTF-8"},
		"key with NUL":   {key: "a\x00b", says: "NUL"},
		"too large":      {key: "k", body: engine.ReaderAt(strings.NewReader(""), engine.MaxObject+1), says: "5497558138880"},
		"sequence":       {key: "k", opts: engine.PutOptions{Sequence: -1}, says: "sequence"},
		"sequence 11":    {key: "k", opts: engine.PutOptions{Sequence: engine.MaxSequence + 1}, says: "sequence"},
		"encryption":     {key: "k", opts: engine.PutOptions{SSE: "rot13"}, says: "rot13"},
		"key id alone":   {key: "k", opts: engine.PutOptions{SSEKMSKeyID: "x"}, says: "KMS"},
		"own metadata":   {key: "k", opts: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: "x"}}}, says: "reserved for s3fence"},
		"metadata name":  {key: "k", opts: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"A b": "x"}}}, says: "name"},
		"metadata value": {key: "k", opts: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": "x\ny"}}}, says: "control character"},
		"metadata space": {key: "k", opts: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": "x "}}}, says: "space"},
		"metadata size":  {key: "k", opts: engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"a": strings.Repeat("x", 2000)}}}, says: "leaves"},
		"header newline": {key: "k", opts: engine.PutOptions{Headers: engine.Headers{CacheControl: "a\nb"}}, says: "cache control"},
	} {
		m := mems3.New()
		_, err := newGuard(m).Put(t.Context(), token(t, 1), tt.key, tt.body, &tt.opts)
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), tt.says) || m.Puts+m.Heads != 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Many writers, tokens in any order, answers lost at random: the highest number that reported
// success is in the object in the end, and the numbers in the versions only rise.
func TestManyWriters(t *testing.T) {
	m := mems3.New()
	m.Bucket = engine.Settings{Versioning: engine.VersioningOn, DefaultSSE: "aws:kms"}
	var calls atomic.Int64
	m.After = func(op, _ string) error {
		if op == "put" && calls.Add(1)%3 == 0 {
			return errLost
		}
		return nil
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	done := make(map[int64]bool)
	for n := int64(1); n <= 64; n++ {
		wg.Go(func() {
			_, err := newGuard(m).Put(t.Context(), token(t, n), "k", engine.Bytes([]byte("same")), nil)
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				done[n] = true
			} else if engine.ReasonOf(err) != engine.ErrStale {
				t.Errorf("%d: %v", n, err)
			}
		})
	}
	wg.Wait()
	var last int64
	written := make(map[int64]bool)
	for _, v := range m.Written("k") {
		r, err := engine.ParseRecord(v.Metadata[engine.RecordKey])
		if err != nil || r.Number <= last {
			t.Fatalf("%v after %d: %v", r, last, err)
		}
		last = r.Number
		written[last] = true
	}
	for n := range done {
		if !written[n] {
			t.Errorf("%d succeeded and is not among the versions", n)
		}
	}
	if last != 64 {
		t.Errorf("ends with %d", last)
	}
}

// stopsReading is a store that fails before it has read the whole body.
type stopsReading struct {
	*mems3.Store
	fail func() error
}

func (s stopsReading) Put(_ context.Context, _ string, req engine.PutRequest) (engine.PutResult, error) {
	r := req.Body.Reader()
	if _, err := io.CopyN(io.Discard, r, 3); err != nil {
		return engine.PutResult{}, err
	}
	err := s.fail()
	return engine.PutResult{}, err
}

// A request that never had the whole body can't land: it is not a lost answer.
func TestBodyNotReadToTheEnd(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	m := mems3.New()
	_, err := newGuard(stopsReading{m, func() error { cancel(); return ctx.Err() }}).Put(ctx, token(t, 1), "k", engine.Bytes([]byte("bytes")), nil)
	if !errors.Is(err, context.Canceled) || errors.Is(err, engine.ErrOutcomeUnknown) {
		t.Errorf("canceled: %v", err)
	}
	_, err = newGuard(stopsReading{m, func() error { return errLost }}).Put(t.Context(), token(t, 1), "k", engine.Bytes([]byte("bytes")), nil)
	if !errors.Is(err, engine.ErrNotSent) || errors.Is(err, engine.ErrOutcomeUnknown) {
		t.Errorf("reset: %v", err)
	}
	// The last byte was read: then it may have gone out.
	_, err = newGuard(stopsReading{m, func() error { return errLost }}).Put(t.Context(), token(t, 1), "k", engine.Bytes([]byte("byt")), nil)
	if !errors.Is(err, engine.ErrOutcomeUnknown) {
		t.Errorf("read to the end: %v", err)
	}
}

// An object that a Guard has written must not be confused with a later one that has the same ETag.
func TestRepeatableETagsAreNotRemembered(t *testing.T) {
	m := mems3.New()
	g := newGuard(m)
	mustPut(t, g, 1, "k", "A", nil)
	mustPut(t, newGuard(m), 7, "k", "A", nil)
	for _, opts := range []*engine.PutOptions{kms, nil} {
		_, err := g.Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("B")), opts)
		wantRefusal(t, err, engine.ErrStale)
	}
}

// Without a kept checksum, an MD5 ETag shows that the bytes differ.
func TestRunAgainWithOtherBytesAndNoChecksum(t *testing.T) {
	m := mems3.New()
	opts := &engine.PutOptions{WriteID: testWriteID}
	mustPut(t, newGuard(noChecksum{m}), 2, "k", "one", opts)
	mustPut(t, newGuard(noChecksum{m}), 2, "k", "one", opts)
	_, err := newGuard(noChecksum{m}).Put(t.Context(), token(t, 2), "k", engine.Bytes([]byte("two")), opts)
	wantRefusal(t, err, engine.ErrReplayed)
}

type noChecksum struct{ *mems3.Store }

func (s noChecksum) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	opts.Checksum = false
	return s.Store.Head(ctx, key, opts)
}

func TestPutRefusesAnArchiveToUnpack(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		_, err := e.putAs(e.guard(nil), 1, "out/a.tar", engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"snowball-auto-extract": "true"}}})
		e.is(err, engine.ErrInvalid)
	})
}

// ExpectAbsent is only a hint. A condition of the caller's is judged by the real object.
func TestWrongExpectationOfAbsence(t *testing.T) {
	for name, condition := range map[string]func(etag string) engine.PutOptions{
		"IfETag": func(etag string) engine.PutOptions { return engine.PutOptions{IfETag: etag} },
		"a hook": func(string) engine.PutOptions {
			needsAnObject := func(metadata map[string]string) bool { return metadata[engine.RecordKey] != "" }
			return engine.PutOptions{Hook: &engine.WriteHook{Name: "entry", Value: "value", Allows: needsAnObject}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := mems3.New()
			first := mustPut(t, newGuard(s), 5, "k", "old", nil)
			opts := condition(first.ETag)
			opts.ExpectAbsent = true
			opts.SSE = "aws:kms"
			for _, opts.DryRun = range []bool{true, false} {
				if res := mustPut(t, newGuard(s), 6, "k", "new", &opts); res.Outcome != engine.Replaced {
					t.Errorf("dry run %t: %s", opts.DryRun, res.Outcome)
				}
			}
		})
	}
}
