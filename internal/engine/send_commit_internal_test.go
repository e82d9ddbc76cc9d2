package engine

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"
)

// A sendLog is a store that keeps the last request of each kind, and responds with its errors in turn.
type sendLog struct {
	answeringStore
	put      PutRequest
	begins   []UploadRequest
	complete CompleteRequest
	delete   DeleteRequest
}

var sendLogResult = PutResult{ETag: "new", Date: time.Unix(1, 0)}

func (s *sendLog) Put(_ context.Context, _ string, r PutRequest) (PutResult, error) {
	s.put = r
	return sendLogResult, s.next()
}

func (s *sendLog) CreateUpload(_ context.Context, key string, r UploadRequest) (Upload, error) {
	s.begins = append(s.begins, r)
	return Upload{Key: key, ID: "up"}, s.next()
}

func (s *sendLog) CompleteUpload(_ context.Context, _ Upload, r CompleteRequest) (PutResult, error) {
	s.complete = r
	return sendLogResult, s.next()
}

func (s *sendLog) AbortUpload(context.Context, Upload) error { return s.next() }

func (s *sendLog) DeleteWithin(_ context.Context, _ string, r DeleteRequest) (PutResult, error) {
	s.delete = r
	return sendLogResult, s.next()
}

func (*sendLog) NotificationRules(context.Context) ([]NotificationRule, error) {
	return []NotificationRule{
		{Destination: "puts", Events: []string{string(EventPut)}},
		{Destination: "uploads", Events: []string{string(EventParts)}},
	}, nil
}

// A commitLog is a protocol that notes whether the commit was long, and may know that its token is fenced out.
type commitLog struct {
	unguarded
	long      bool
	fencedOut error
}

func (c *commitLog) commit(ctx context.Context, v verdict, long bool, do committer) (PutResult, error) {
	c.long = long
	return do(ctx, v.condition().Within(v.timeLimit))
}

func (c *commitLog) checkFencedOut() error { return c.fencedOut }

// loggedSend begins a write to a store that responds with these errors. It gives up after three attempts.
func loggedSend(errs ...error) (*write, *sendLog, *commitLog) {
	s, c := &sendLog{answeringStore: answeringStore{errs: errs}}, &commitLog{}
	w := begun(s, &Options{MaxAttempts: 3, Backoff: func(int) time.Duration { return 0 }})
	w.protocol = c
	return w, s, c
}

var replacingOld = verdict{action: replace, etag: "old", timeLimit: Limit{From: time.Unix(1, 0), For: time.Second}}

// A PUT returns the store's response even with an error, because its date counts. Only a conflict is a lost race.
func TestOnePutCarriesItsConditionAndRecord(t *testing.T) {
	for _, response := range []error{nil, ErrConflict, ErrDenied, errDown} {
		w, s, c := loggedSend(response)
		own := map[string]string{"a": "b"}
		w.opts.KnownMD5 = "AAAAAAAAAAAAAAAAAAAAAA==" // the ETag of a PUT shows it
		res, err := w.putOnce(t.Context(), replacingOld, PutRequest{Body: Bytes(nil), Headers: Headers{Metadata: own}})
		if res != sendLogResult || !errors.Is(err, response) || errors.As(err, new(racedPut)) != (response == ErrConflict) || c.long {
			t.Errorf("%v: %+v, %v, long: %t", response, res, err, c.long)
		}
		want := map[string]string{"a": "b", RecordKey: w.res.Record.String()}
		if !maps.Equal(s.put.Headers.Metadata, want) || len(own) != 1 || s.put.Condition != IfMatch("old").Within(replacingOld.timeLimit) {
			t.Errorf("%v: sent %+v, and the caller has %v", response, s.put, own)
		}
	}
}

func TestNoRequestIsSentWhoseEventWouldBeMissed(t *testing.T) {
	for _, expected := range []CreationEvent{EventPut, EventParts} {
		w, s, _ := loggedSend()
		w.opts.Event = expected
		_, put := w.putOnce(t.Context(), replacingOld, PutRequest{Body: Bytes(nil)})
		for actual, err := range map[CreationEvent]error{EventPut: put, EventParts: new(multipart).begin(t.Context(), w, UploadRequest{})} {
			if errors.Is(err, ErrMissedEvent) != (actual != expected) || s.asked != 1 {
				t.Errorf("%s instead of %s: %v, after %d requests", actual, expected, err, s.asked)
			}
		}
	}
}

// The request may outlast the write, so it has its own list of parts.
func TestCompletionOfManyPartsIsLong(t *testing.T) {
	for n, long := range map[int]bool{1: false, 256: false, 257: true} {
		w, s, c := loggedSend(errDown)
		m := &multipart{up: &Upload{}, parts: make([]Part, n)}
		res, err := m.complete(t.Context(), w, replacingOld)
		m.parts[0].ETag = "reused"
		if res != sendLogResult || err != errDown || c.long != long || len(s.complete.Parts) != n || s.complete.Parts[0].ETag != "" || s.complete.Condition.ETag() != "old" {
			t.Errorf("%d parts: %+v, %v, long: %t", n, res, err, c.long)
		}
	}
}

func TestDeleteIsConditionalOnlyWhereThatIsHonoured(t *testing.T) {
	for profile, etag := range map[*Profile]string{nil: "", {}: "", {ConditionalDelete: true}: "old"} {
		w, s, c := loggedSend(errDown)
		w.g.profile.known.Store(profile)
		sender := &bodilessSender{do: sendDelete}
		if _, err := sender.send(t.Context(), w, verdict{action: create}, observation{}); err != nil || s.asked != 0 {
			t.Errorf("without an object: %v, after %d requests", err, s.asked)
		}
		res, err := sender.send(t.Context(), w, replacingOld, observation{})
		if res != sendLogResult || err != errDown || c.long || s.delete != (DeleteRequest{Limit: replacingOld.timeLimit, ETag: etag}) {
			t.Errorf("%+v: %+v, %v, sent %+v, long: %t", profile, res, err, s.delete, c.long)
		}
	}
}

// A failedRead is a body whose every read fails.
type failedRead struct{ err error }

func (f failedRead) ReadAt([]byte, int64) (int, error) { return 0, f.err }

// A body may fail with the refusal of another call. That is not this write's refusal, and hides none.
func TestBodyErrorsAreNotRefusalsOfTheWrite(t *testing.T) {
	other, own := &Refusal{Reason: ErrStale}, &Refusal{Reason: ErrExists}
	for name, tt := range map[string]struct{ read, response, want error }{
		"the body's refusal":       {other, other, bodyError{other}},
		"the write's refusal":      {other, own, own},
		"no response":              {other, errDown, bodyError{other}},
		"a final response":         {other, ErrDenied, ErrDenied},
		"a final error of its own": {ErrDenied, ErrDenied, ErrDenied},
		"a success":                {other, nil, nil},
	} {
		b := &watchedBody{r: failedRead{tt.read}, size: 3}
		_, _ = b.ReadAt(make([]byte, 3), 0)
		if res, err := b.outcome(sendLogResult, tt.response); res != sendLogResult || err != tt.want {
			t.Errorf("%s: %+v, %#v", name, res, err)
		}
	}
}

// A body that is broken off or sealed stays so, whatever the token's state is later.
func TestSealedBodyIsNeverReadAgain(t *testing.T) {
	for _, reason := range []error{nil, ErrStale} {
		now := reason
		b := &watchedBody{r: strings.NewReader("abc"), size: 3, breakOff: func() error { return now }}
		_, _ = b.ReadAt(make([]byte, 1), 0)
		if _, err := b.ReadAt(make([]byte, 1), 1); (err == nil) != (reason == nil) {
			t.Errorf("%v: %v", reason, err)
		}
		res, err := b.outcome(sendLogResult, errDown)
		if res != sendLogResult || errors.Is(err, ErrNotSent) != (reason == nil) {
			t.Errorf("%v: %+v, %v", reason, res, err)
		}
		now = nil
		if n, err := b.ReadAt(make([]byte, 1), 2); n != 0 || err != errSealed {
			t.Errorf("%v: %d bytes, %v", reason, n, err)
		}
	}
}

// A PUT ends when its token is fenced out, but only after its first byte, and a success still counts.
func TestPutIsBrokenOffWhenItsTokenIsFencedOut(t *testing.T) {
	for response, want := range map[error]error{errDown: ErrStale, nil: nil} {
		read := 0
		w := begun(&stubStore{put: func(_ context.Context, r PutRequest) error {
			for i := range int64(3) {
				n, _ := r.Body.Reader().ReadAt(make([]byte, 1), i)
				read += n
			}
			return response
		}}, nil)
		w.protocol = &commitLog{fencedOut: ErrStale}
		if _, err := w.putOnce(t.Context(), replacingOld, PutRequest{Body: Bytes([]byte("abc"))}); err != want || read != 1 {
			t.Errorf("%v: %v, after %d bytes", response, err, read)
		}
	}
}

func TestPutCorrectsAnOutdatedMD5(t *testing.T) {
	w, s, _ := loggedSend()
	w.opts.KnownMD5 = "AAAAAAAAAAAAAAAAAAAAAA=="
	req := PutRequest{Body: Bytes(nil), Headers: Headers{Metadata: map[string]string{MD5Key: "BBBBBBBBBBBBBBBBBBBBBA=="}}}
	if _, err := w.putOnce(t.Context(), replacingOld, req); err != nil || s.put.Headers.Metadata[MD5Key] != w.opts.KnownMD5 {
		t.Errorf("%v, sent %v", err, s.put.Headers.Metadata)
	}
}
