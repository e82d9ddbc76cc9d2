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

// A request times out, but a success counts however late it is.
func TestSendPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := verdict{action: create, swap: &itemSwap{}, timeLimit: Limit{From: time.Now(), For: time.Second}}
		_, err := begunInScope(&stubStore{}).commit(t.Context(), v, false, func(ctx context.Context, _ Condition) (PutResult, error) {
			if time.Sleep(time.Hour); ctx.Err() == nil {
				t.Error("the request has no timeout")
			}
			return PutResult{}, nil
		})
		if err != nil {
			t.Error(err)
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

// A recheck between the parts of an upload ends it if it is too late, or if the check fails.
func TestEngineRecheck(t *testing.T) {
	for name, tt := range map[string]struct {
		held                int64
		object, table, want error
	}{
		"in time":       {4, nil, nil, nil},
		"too late":      {6, nil, nil, ErrStale},
		"object denied": {4, ErrDenied, nil, ErrDenied},
		"item denied":   {4, nil, ErrDenied, ErrDenied},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &stubStore{}
			w := begunInScope(s)
			w.table.(*MemTable).Around = func(context.Context, string, func()) error { return tt.table }
			held := w.res.Record
			held.Number = tt.held
			s.head = func(string) (Object, error) {
				return Object{ETag: "e", Date: time.Now(), Headers: Headers{Metadata: map[string]string{RecordKey: held.String()}}}, tt.object
			}
			if err := w.recheck(t.Context()); !errors.Is(err, tt.want) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// Whatever a sender decides, no PUT is large.
func TestSendNoLargePut(t *testing.T) {
	for size, want := range map[int64]error{6<<20 - 1: nil, 6 << 20: ErrInvalid} {
		w := begun(&stubStore{put: func(context.Context, PutRequest) error { return nil }}, nil)
		_, err := w.putOnce(t.Context(), verdict{action: create}, PutRequest{Body: ReaderAt(strings.NewReader(""), size)})
		if !errors.Is(err, want) {
			t.Errorf("%d bytes: %v, want %v", size, err, want)
		}
	}
}
