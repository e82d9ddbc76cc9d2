package worker_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/worker"
)

func TestPutStream(t *testing.T) {
	for _, size := range []int{1, 9 << 20} {
		w, warnings := withoutKMS(t)
		for _, step := range []struct {
			event string
			want  engine.Outcome
		}{{"A", engine.Created}, {"A", worker.Kept}, {"B", engine.Replaced}, {"A", worker.Superseded}, {"C", engine.Replaced}} {
			job := begin(t, w, step.event)
			_, err := job.PutStream(t.Context(), "k", iotest.ErrReader(io.ErrClosedPipe), nil)
			failsWith(t, err, io.ErrClosedPipe, "")
			body := strings.NewReader(strings.Repeat("x", size))
			res, err := job.PutStream(t.Context(), "k", io.MultiReader(body), nil)
			if err != nil || res.Outcome != step.want || body.Len() > 0 || warnings.Len() > 0 {
				t.Errorf("event %s: %q, %v, with %d bytes unread; want %q\n%s", step.event, res.Outcome, err, body.Len(), step.want, warnings)
			}
		}
	}
}

// atEnd is an empty reader that calls a function.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// A record that is handled again has two tokens. What the first has left of the body is not written
// with the second.
func TestPutStreamReadsItsBodyOnce(t *testing.T) {
	consumers(t, func(c *consumer) {
		var earlier *worker.Job
		c.deliver(func(_ context.Context, j *worker.Job, _ string) error {
			earlier = j
			return nil
		}, numbered(2, 1)...)
		check(c.T, c.put(c.Context(), earlier, "1"))
		meanwhile := atEnd(func() { put(c.T, earlier, "stream", "1", nil, engine.Created) })
		handle := func(ctx context.Context, j *worker.Job, name string) error {
			if err := c.put(ctx, j, name); err != nil {
				return err
			}
			return c.note(j.PutStream(ctx, "stream", io.MultiReader(strings.NewReader(name), meanwhile), nil))
		}
		if c.try(numbered(2)[0], handle) {
			c.Error("the record was acknowledged")
		}
		c.holds("stream", "1")
		meanwhile = func() {}
		c.deliver(handle, numbered(2)...)
		c.holds("stream", "2")
	})
}

func TestBlockedBodyLeavesTimeToRespond(t *testing.T) {
	for _, timeout := range []time.Duration{300 * time.Millisecond, time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := withoutKMS(t)
			put(t, begin(t, w, `eventbridge "A"`), "kept", "x", nil, engine.Created)
			for _, key := range []string{"new", "kept", "marker/"} {
				pipe, _ := io.Pipe()
				defer pipe.Close()
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				defer cancel()
				err := w.EventBridge(func(ctx context.Context, j *worker.Job, _ events.EventBridgeEvent) error {
					_, err := j.PutStream(ctx, key, io.MultiReader(pipe), nil)
					return err
				})(ctx, events.EventBridgeEvent{ID: "A"})
				failsWith(t, err, context.DeadlineExceeded, "must not be reused")
				if deadline, _ := ctx.Deadline(); !time.Now().Before(deadline) {
					t.Errorf("%s: the handler missed its deadline of %v", key, timeout)
				}
			}
		})
	}
}

// Two writes of one key with the same sequence have one write id, so the second would pass for a redelivery of the first.
func TestWriteDuringAStreamOfItsKey(t *testing.T) {
	for name, second := range map[string]func(context.Context, *worker.Job) (guard.Result, error){
		"stream": func(ctx context.Context, j *worker.Job) (guard.Result, error) {
			return j.PutStream(ctx, "k", strings.NewReader("second"), nil)
		},
		"put": func(ctx context.Context, j *worker.Job) (guard.Result, error) {
			return j.Put(ctx, "k", guard.Bytes([]byte("second")), nil)
		},
		"delete": func(ctx context.Context, j *worker.Job) (guard.Result, error) { return j.Delete(ctx, "k", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, g, _ := open(t)
				job := begin(t, w, "A")
				r, pipe := io.Pipe()
				var streaming sync.WaitGroup
				streaming.Go(func() {
					if res, err := job.PutStream(t.Context(), "k", r, nil); err != nil || res.Outcome != guard.Created {
						t.Errorf("the first write: %q, %v", res.Outcome, err)
					}
				})
				_, err := io.WriteString(pipe, "first")
				check(t, err)
				time.AfterFunc(time.Hour, func() { pipe.Close() })

				soon, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := second(soon, job); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("with a deadline: %v", err)
				}
				if _, err := second(t.Context(), job); !errors.Is(err, guard.ErrInvalid) {
					t.Errorf("without a deadline: %v", err)
				}
				streaming.Wait()
				if got := read(t, g, "k"); got != "first" {
					t.Errorf("the key holds %q", got)
				}
			})
		})
	}
}
