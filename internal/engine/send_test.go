package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Every option of a write reaches the request, in one PUT and in parts.
func TestSendOptions(t *testing.T) {
	h, tags := Headers{ContentType: "t"}, map[string]string{"a": "b"}
	w := &write{body: Bytes([]byte("x")), opts: PutOptions{Headers: h, Tags: tags, SSE: "aws:kms", SSEKMSKeyID: "id"}}
	if got := w.putRequest(); !reflect.DeepEqual(got, PutRequest{Body: w.body, Headers: h, Tags: tags, SSE: "aws:kms", SSEKMSKeyID: "id"}) {
		t.Errorf("%+v", got)
	}
	if got := w.uploadRequest(); !reflect.DeepEqual(got, UploadRequest{Headers: h, Tags: tags, SSE: "aws:kms", SSEKMSKeyID: "id", Checksum: "CRC32C"}) {
		t.Errorf("%+v", got)
	}
}

// The room that a refusal names is exactly what fits beside the record and the ledger.
func TestSendRoom(t *testing.T) {
	w := begun(&stubStore{put: func(_ context.Context, r PutRequest) error {
		if len(r.Headers.Metadata) != 3 {
			t.Errorf("sent %v", r.Headers.Metadata)
		}
		return nil
	}}, nil)
	v := verdict{action: create, ledger: &ledger{base: time.Unix(1_800_000_000, 0)}}
	const room = 1875
	for size, want := range map[int]string{room: "<nil>", room + 1: fmt.Sprintf("yours may take %d bytes", room)} {
		own := map[string]string{"a": strings.Repeat("x", size-len("x-amz-meta-a"))}
		_, err := w.putOnce(t.Context(), v, PutRequest{Headers: Headers{Metadata: own}})
		if !strings.Contains(fmt.Sprint(err), want) || len(own) != 1 {
			t.Errorf("%d bytes: %v; the caller's metadata has %d names", size, err, len(own))
		}
	}
}

// An eager source returns io.EOF together with its last bytes, as io.ReaderAt allows.
type eager struct{ fixedHashSource }

func (e eager) ReadAt(p []byte, off int64) (int, error) {
	return copy(p, e.fixedHashSource[off:]), io.EOF
}

// What is known about a failed PUT depends on how far its body was read.
func TestSendFailure(t *testing.T) {
	for name, tt := range map[string]struct {
		source io.ReaderAt
		reads  int // of 3 bytes
		answer error
		class  errorClass
		says   string
	}{
		"taken":         {fixedHashSource("abc"), 1, nil, unknown, "<nil>"},
		"refused early": {fixedHashSource("abc"), 1, ErrDenied, final, ErrDenied.Error()},
		"cut":           {fixedHashSource("abc"), 2, errDown, retryable, ErrNotSent.Error() + " whole: down"},
		"sent whole":    {fixedHashSource("abc"), 3, errDown, unknown, "down"},
		"body shrank":   {fixedHashSource("ab"), 3, errDown, final, "read the body: unexpected EOF: it became shorter while it was read"},
	} {
		var body Body
		var log strings.Builder
		w := begun(&stubStore{put: func(_ context.Context, r PutRequest) error {
			body = r.Body
			for i := range tt.reads {
				_, _ = body.Reader().ReadAt(make([]byte, 1), int64(i))
			}
			return tt.answer
		}}, &Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
		_, err := w.putOnce(t.Context(), verdict{action: create}, PutRequest{Body: ReaderAt(tt.source, 3)})
		if fmt.Sprint(err) != tt.says || classify(err) != tt.class {
			t.Errorf("%s: %v, of class %d", name, err, classify(err))
		}
		if n, err := body.Reader().Read(make([]byte, 1)); n != 0 || !errors.Is(err, errSealed) {
			t.Errorf("%s: the body can still be sent: %d, %v", name, n, err)
		}
		if body.SHA256() == nil || !strings.Contains(log.String(), `if_absent=true if_match="" limited=false`) {
			t.Errorf("%s: hash %x, log %s", name, body.SHA256(), &log)
		}
	}

	b := &watchedBody{r: eager{"abc"}, size: 3}
	_, _ = b.ReadAt(make([]byte, 3), 0)
	if unread, err := b.seal(); unread || err != nil {
		t.Errorf("EOF with the last bytes: %v, %v", unread, err)
	}
	b = &watchedBody{r: fixedHashSource("ab"), size: 3}
	if n, err := b.ReadAt(make([]byte, 3), 0); n != 2 || !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a short body: %d, %v", n, err)
	}
	_, _ = b.ReadAt(make([]byte, 1), 0)
	if _, err := b.seal(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a later read hides the failure: %v", err)
	}
}

// Only a request with a limit times out, and a success counts however late it is.
func TestSendPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := Limit{From: time.Now(), For: time.Second}
		for ends, v := range map[bool]verdict{true: {action: replace, timeLimit: limit}, false: {action: replace, optionalLimit: limit}} {
			_, err := begun(&stubStore{}, nil).protocol.commit(t.Context(), v, false, func(ctx context.Context, _ Condition) (PutResult, error) {
				if time.Sleep(time.Hour); (ctx.Err() != nil) != ends {
					t.Errorf("%+v: %v", v, ctx.Err())
				}
				return PutResult{}, nil
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}

// An error before the committing request never leaves the outcome unknown.
func TestSendNotYet(t *testing.T) {
	for want, err := range map[string]error{
		"<nil>":                             unsent(nil),
		ErrNotSent.Error() + ": part: down": notSentYet("part", errDown),
		ErrNotSent.Error() + ": down":       notSentYet("down", errDown),
		"part: " + ErrDenied.Error():        notSentYet("part", ErrDenied),
	} {
		if fmt.Sprint(err) != want {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

// Bytes that carry their write id do not need the bucket's settings.
func TestSendOwnBytes(t *testing.T) {
	s := &stubStore{}
	w := begun(s, nil)
	w.spec.uniqueBytes = true
	if kind, err := w.etagKind(t.Context(), etagFactors{}); kind != ETagUnique || err != nil || s.asked != 0 {
		t.Errorf("%s, %v after %d requests", kind, err, s.asked)
	}
}

// A recheck between the parts of an upload ends it if it is too late, or if the check fails.
func TestEngineRecheck(t *testing.T) {
	for name, tt := range map[string]struct {
		held                int64
		object, fence, want error
	}{
		"in time":       {4, nil, ErrNotFound, nil},
		"too late":      {6, nil, ErrNotFound, ErrStale},
		"object denied": {4, ErrDenied, ErrNotFound, ErrDenied},
		"fence denied":  {4, nil, ErrDenied, ErrDenied},
	} {
		s := &stubStore{}
		w := begun(s, nil)
		held := w.res.Record
		held.Number = tt.held
		s.head = func(key string) (Object, error) {
			if IsOwn(key) {
				return Object{}, tt.fence
			}
			return Object{ETag: "e", Headers: Headers{Metadata: map[string]string{RecordKey: held.String()}}}, tt.object
		}
		if err := w.recheck(t.Context()); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Whatever a sender decides, no large PUT goes under a permit.
func TestSendNoLargePutUnderPermit(t *testing.T) {
	for size, want := range map[int64]error{6<<20 - 1: nil, 6 << 20: ErrInvalid} {
		w := begun(&stubStore{put: func(context.Context, PutRequest) error { return nil }}, nil)
		_, err := w.putOnce(t.Context(), verdict{action: create, permitted: true}, PutRequest{Body: ReaderAt(strings.NewReader(""), size)})
		if !errors.Is(err, want) {
			t.Errorf("%d bytes: %v, want %v", size, err, want)
		}
	}
}

// Without a permit, one PUT may be large.
func TestSendLargePutWithoutPermit(t *testing.T) {
	var sent int64
	w := begun(&stubStore{put: func(_ context.Context, r PutRequest) error {
		sent = r.Body.Size()
		return nil
	}}, nil)
	_, err := w.putOnce(t.Context(), verdict{action: create}, PutRequest{Body: ReaderAt(strings.NewReader(""), 6<<20)})
	if err != nil || sent != 6<<20 {
		t.Errorf("%d bytes were sent: %v", sent, err)
	}
}
