package s3store_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
)

// A slowStore is a server in a bubble. It reads each request whole, and answers when the test says so.
type slowStore struct {
	arrived chan string // the method of each request
	answer  chan int    // the status for the request that waits
	hungUp  atomic.Bool
}

func (s *slowStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		s.hungUp.Store(true)
		return
	}
	s.arrived <- r.Method
	select {
	case <-r.Context().Done():
		s.hungUp.Store(true)
	case status := <-s.answer:
		w.Header().Set("ETag", `"new"`)
		w.WriteHeader(status)
		if status == http.StatusOK && r.Method == http.MethodPost {
			fmt.Fprint(w, `<CompleteMultipartUploadResult><Bucket>bucket</Bucket><ETag>"new"</ETag></CompleteMultipartUploadResult>`)
		}
	}
}

// hungUpAfter lets time pass, and reports whether a client has disconnected by then.
func (s *slowStore) hungUpAfter(d time.Duration) bool {
	time.Sleep(d)
	synctest.Wait()
	return s.hungUp.Load()
}

// onSlowStore runs a test with each SDK.
func onSlowStore(t *testing.T, name string, test func(*testing.T, *slowStore, engine.Store)) {
	for _, sdk := range sdks {
		t.Run(name+"/"+sdk.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := &slowStore{arrived: make(chan string, 10), answer: make(chan int)}
				transport := &http.Transport{DialContext: bubble.Serve(t, server)}
				test(t, server, sdk.open(client{url: bubble.URL, transport: transport, retries: 1}, t))
			})
		})
	}
}

// abandon starts a write, and lets its deadline pass a second later, while the server has it. The write must
// return at that moment, and must not claim that nothing has changed.
func (s *slowStore) abandon(t *testing.T, write func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	begun := time.Now()
	err := write(ctx)
	if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, engine.ErrNotSent) || time.Since(begun) != time.Second {
		t.Fatalf("after %s: %v", time.Since(begun), err)
	}
	<-s.arrived
}

var heldUpload = engine.Upload{Key: "k", ID: "upload"}

func completeHeld(ctx context.Context, s engine.Store, l engine.Limit) error {
	_, err := s.CompleteUpload(ctx, heldUpload, engine.CompleteRequest{Condition: engine.IfMatch(`"old"`).Within(l), Parts: []engine.Part{{Number: 1, ETag: `"part"`, Size: 1}}})
	return err
}

// changingMethods are those that change an object. The deletes without a time limit ignore l.
var changingMethods = map[string]func(ctx context.Context, s engine.Store, l engine.Limit) error{
	"Put": func(ctx context.Context, s engine.Store, l engine.Limit) error {
		_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfMatch(`"old"`).Within(l), Body: engine.Bytes(make([]byte, 1<<20))})
		return err
	},
	"CompleteUpload": completeHeld,
	"DeleteWithin": func(ctx context.Context, s engine.Store, _ engine.Limit) error {
		_, err := s.DeleteWithin(ctx, "k", engine.DeleteRequest{Limit: longAgo})
		return err
	},
	"Delete": func(ctx context.Context, s engine.Store, _ engine.Limit) error { return s.Delete(ctx, "k") },
	"DeleteVersion": func(ctx context.Context, s engine.Store, _ engine.Limit) error {
		return s.DeleteVersion(ctx, "k", "version")
	},
}

func TestEveryMethodIsKnownToChangeObjectsOrNot(t *testing.T) {
	harmless := strings.Fields("Head Get List Tags Annotated Grants Uploads Settings NotificationRules Profile Endpoint OnAWS Traits URL Drain Outlasts " +
		"CreateUpload UploadPart StreamPart CopyPart AbortUpload")
	for m := range reflect.TypeFor[engine.Store]().Methods() {
		if changingMethods[m.Name] == nil && !slices.Contains(harmless, m.Name) {
			t.Errorf("if %s can change an object, send it through linger.go, and add it to changingMethods", m.Name)
		}
	}
}

func TestSentWriteIsLeftToFinish(t *testing.T) {
	for name, write := range changingMethods {
		onSlowStore(t, name, func(t *testing.T, server *slowStore, s engine.Store) {
			server.abandon(t, func(ctx context.Context) error { return write(ctx, s, engine.Limit{}) })
			if server.hungUpAfter(58 * time.Second) {
				t.Fatal("the client has hung up")
			}
			server.answer <- http.StatusOK
		})
	}
}

func TestLeftWriteEnds(t *testing.T) {
	for _, name := range []string{"Put", "CompleteUpload"} {
		// The next owner's wait relies on the end of a time-limited request, a minute after its start.
		for l, remaining := range map[engine.Limit]time.Duration{longAgo: 59 * time.Second, {}: time.Minute} {
			onSlowStore(t, fmt.Sprint(name, "/", remaining), func(t *testing.T, server *slowStore, s engine.Store) {
				server.abandon(t, func(ctx context.Context) error { return changingMethods[name](ctx, s, l) })
				if server.hungUpAfter(remaining-time.Millisecond) || !server.hungUpAfter(time.Millisecond) {
					t.Errorf("the request has not ended after %s", remaining)
				}
			})
		}
	}
	onSlowStore(t, "at its own timeout", func(t *testing.T, server *slowStore, s engine.Store) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := completeHeld(ctx, s, longAgo); !errors.Is(err, context.DeadlineExceeded) || !server.hungUpAfter(0) {
			t.Errorf("the request goes on: %v", err)
		}
	})
}

// A lastBytes is a body of zeros that calls reached before it is read to its end for the second time.
// The first reading is for its checksum.
type lastBytes struct {
	size    int64
	ends    atomic.Int32
	reached func()
}

func (b *lastBytes) ReadAt(p []byte, off int64) (int, error) {
	if off+int64(len(p)) == b.size && b.ends.Add(1) == 2 {
		b.reached()
	}
	clear(p)
	return len(p), nil
}

func TestUnfinishedBodyIsCut(t *testing.T) {
	onSlowStore(t, "put", func(t *testing.T, server *slowStore, s engine.Store) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		body := &lastBytes{size: 1 << 20, reached: cancel}
		_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.ReaderAt(body, body.size)})
		if !errors.Is(err, context.Canceled) || !server.hungUpAfter(0) || len(server.arrived) > 0 {
			t.Errorf("the store has got %d whole requests: %v", len(server.arrived), err)
		}
	})
}

func TestAbortReportsWhatFollowsALeftCompletion(t *testing.T) {
	for name, c := range map[string]struct {
		answers []int // to the completion, and then to the abort
		want    error
	}{
		"completed": {[]int{http.StatusOK}, engine.ErrNoUpload},
		"aborted":   {[]int{http.StatusPreconditionFailed, http.StatusNoContent}, nil},
		"denied":    {[]int{http.StatusPreconditionFailed, http.StatusForbidden}, engine.ErrDenied},
	} {
		onSlowStore(t, name, func(t *testing.T, server *slowStore, s engine.Store) {
			server.abandon(t, func(ctx context.Context) error { return completeHeld(ctx, s, longAgo) })
			result := make(chan error, 1)
			go func() { result <- s.AbortUpload(t.Context(), heldUpload) }()
			for _, status := range c.answers {
				time.Sleep(2 * time.Second)
				if len(result) > 0 {
					t.Errorf("the abort has returned before the answer %d", status)
				}
				server.answer <- status
			}
			if err := <-result; !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestAbortStaysPutOffForALeftCompletion(t *testing.T) {
	for status, aborts := range map[int]int{http.StatusOK: 0, http.StatusPreconditionFailed: 1} {
		onSlowStore(t, fmt.Sprint(status), func(t *testing.T, server *slowStore, s engine.Store) {
			server.abandon(t, func(ctx context.Context) error { return completeHeld(ctx, s, longAgo) })
			for _, timeout := range []time.Duration{time.Second, time.Hour} {
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				begun := time.Now()
				err := s.AbortUpload(ctx, heldUpload)
				ended := errors.Is(err, context.DeadlineExceeded)
				if !errors.Is(err, engine.ErrConflict) || ended != (ctx.Err() != nil) || time.Since(begun) != min(timeout, 3*time.Second) {
					t.Errorf("after %s of %s: %v", time.Since(begun), timeout, err)
				}
				cancel()
			}
			if server.hungUpAfter(30*time.Second) || len(server.arrived) > 0 {
				t.Fatalf("the client has hung up, or %d aborts have come before the answer", len(server.arrived))
			}
			server.answer <- status
			synctest.Wait()
			if len(server.arrived) != aborts {
				t.Fatalf("%d aborts have come after the answer", len(server.arrived))
			}
			for range aborts {
				server.answer <- http.StatusNoContent
			}
		})
	}
}

func TestReleaseWaitsForLeftWrites(t *testing.T) {
	releases := func(t *testing.T, s engine.Store, want time.Duration) {
		t.Helper()
		begun := time.Now()
		if err := engine.New(s, nil).Release(t.Context()); err != nil || time.Since(begun) != want {
			t.Errorf("Release has taken %s, want %s: %v", time.Since(begun), want, err)
		}
	}
	onSlowStore(t, "until the answer", func(t *testing.T, server *slowStore, s engine.Store) {
		server.abandon(t, func(ctx context.Context) error { return s.Delete(ctx, "k") })
		time.AfterFunc(time.Second, func() { server.answer <- http.StatusNoContent })
		releases(t, s, time.Second)
	})
	onSlowStore(t, "three seconds in all", func(t *testing.T, server *slowStore, s engine.Store) {
		for range 2 {
			server.abandon(t, func(ctx context.Context) error { return s.Delete(ctx, "k") })
		}
		releases(t, s, 3*time.Second)
		releases(t, s, 0)
		if server.hungUpAfter(0) {
			t.Error("Release has hung up")
		}
	})
}
