package worker_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

const removed = "ObjectRemoved:Delete"

// onAWS returns the notification of the nth change of a key. The sequencers differ in length.
func onAWS(name string, n int) events.S3EventRecord {
	r := events.S3EventRecord{EventSource: "aws:s3", EventName: name, EventTime: time.Unix(1_780_000_000+int64(n), 0)}
	r.S3.Bucket.Name = "in"
	r.S3.Object = events.S3Object{Key: "a+b", Sequencer: fmt.Sprintf("%X0000000000000000", 7*n)}
	if name == uploaded {
		r.S3.Object.ETag = fmt.Sprint("etag", n)
	}
	return r
}

// mirror writes an upload's ETag to the key "out", and deletes that key after a removal.
func mirror(ctx context.Context, j *worker.Job, r events.S3EventRecord) (err error) {
	if r.EventName == removed || r.EventName == expired {
		_, err = j.Delete(ctx, "out", nil)
	} else {
		_, err = j.Put(ctx, "out", engine.Bytes([]byte(r.S3.Object.ETag)), nil)
	}
	return err
}

func failing(context.Context, *worker.Job, events.S3EventRecord) error { return errHandler }

func wantMirrored(t *testing.T, g *engine.Guard, want string) {
	t.Helper()
	got := "deleted"
	if _, err := g.Stat(t.Context(), "out"); !errors.Is(err, engine.ErrNotFound) {
		got = read(t, g, "out")
	}
	if got != want {
		t.Errorf("the output is %q, want %q", got, want)
	}
}

type s3Handler = func(context.Context, *worker.Job, events.S3EventRecord) error

// s3Routes are the ways in which a change of an object reaches a handler.
var s3Routes = map[string]func(context.Context, *worker.Worker, s3Handler, events.S3EventRecord) error{
	"S3": notify,
	"S3ViaSQS": func(ctx context.Context, w *worker.Worker, h s3Handler, r events.S3EventRecord) error {
		_, err := w.S3ViaSQS(h)(ctx, messagesOf(jsonOf(events.S3Event{Records: []events.S3EventRecord{r}})))
		return err
	},
	"EventBridge": func(ctx context.Context, w *worker.Worker, h s3Handler, r events.S3EventRecord) error {
		return w.EventBridge(func(ctx context.Context, j *worker.Job, _ events.EventBridgeEvent) error { return h(ctx, j, r) })(ctx, onBus(r))
	},
	"EventBridge and SQS": func(ctx context.Context, w *worker.Worker, h s3Handler, r events.S3EventRecord) error {
		_, err := w.S3ViaSQS(func(ctx context.Context, j *worker.Job, got events.S3EventRecord) error {
			if got.S3.Object.Key != r.S3.Object.Key || got.S3.Object.URLDecodedKey != "a b" {
				return fmt.Errorf("the record has the key %q", got.S3.Object.Key)
			}
			return h(ctx, j, got)
		})(ctx, messagesOf(jsonOf(onBus(r))))
		return err
	},
}

// onBus returns the EventBridge event for a notification.
func onBus(r events.S3EventRecord) events.EventBridgeEvent {
	detail := map[string]any{
		"bucket": map[string]string{"name": r.S3.Bucket.Name},
		"object": map[string]string{"key": "a b", "etag": r.S3.Object.ETag, "sequencer": r.S3.Object.Sequencer},
	}
	e := events.EventBridgeEvent{ID: worker.S3ID(r), Source: "aws.s3", DetailType: "Object Deleted", Time: r.EventTime}
	switch r.EventName {
	case uploaded:
		e.DetailType = "Object Created"
	case expired:
		maps.Copy(detail, map[string]any{"reason": "Lifecycle Expiration", "deletion-type": "Permanently Deleted"})
	}
	e.Detail = []byte(jsonOf(detail))
	return e
}

func notify(ctx context.Context, w *worker.Worker, h s3Handler, r events.S3EventRecord) error {
	return w.S3(h)(ctx, events.S3Event{Records: []events.S3EventRecord{r}})
}

// The notifications get their tokens in any order, and write in any order. Then each is delivered again.
func TestLastChangeOfAnObjectWins(t *testing.T) {
	for route, deliver := range s3Routes {
		for want, changes := range map[string][]events.S3EventRecord{
			"etag3":   {onAWS(uploaded, 1), onAWS(removed, 2), onAWS(uploaded, 3)},
			"deleted": {onAWS(uploaded, 1), onAWS(uploaded, 3), onAWS(expired, 3)},
		} {
			t.Run(route+"/"+want, func(t *testing.T) {
				t.Parallel()
				for _, tokens := range permutations(len(changes)) {
					for _, writes := range permutations(len(changes)) {
						w, g, _ := open(t)
						for _, i := range tokens {
							failsWith(t, deliver(t.Context(), w, failing, changes[i]), errHandler, "")
						}
						for range 2 {
							for _, i := range writes {
								check(t, deliver(t.Context(), w, mirror, changes[i]))
							}
							wantMirrored(t, g, want)
						}
					}
				}
			})
		}
	}
}

// The older upload ends later, as an overtaken multipart upload does. Either event may get its token first.
func TestSequencerDecidesOverTheTime(t *testing.T) {
	for route, deliver := range s3Routes {
		for _, delay := range []time.Duration{time.Millisecond, time.Minute, 23 * time.Hour} {
			older := onAWS(uploaded, 1)
			newer := onAWS(uploaded, 2)
			older.EventTime = newer.EventTime.Add(delay)
			t.Run(fmt.Sprint(route, "/", delay), func(t *testing.T) {
				for _, order := range [][]events.S3EventRecord{{newer, older}, {older, newer}} {
					w, g, _ := open(t)
					failsWith(t, deliver(t.Context(), w, failing, newer), errHandler, "")
					for _, r := range order {
						check(t, deliver(t.Context(), w, mirror, r))
					}
					wantMirrored(t, g, "etag2")
				}
			})
		}
	}
}

// Each of these is first delivered after the upload with the third sequencer, and must replace its output.
func TestNotificationsThatOnlyTokensOrder(t *testing.T) {
	for name, change := range map[string]func(first, late *events.S3EventRecord){
		"a backfill":         func(_, r *events.S3EventRecord) { r.S3.Object.ETag = "" },
		"another key":        func(_, r *events.S3EventRecord) { r.S3.Object.Key = "other" },
		"another bucket":     func(_, r *events.S3EventRecord) { r.S3.Bucket.Name = "other" },
		"a restore":          func(_, r *events.S3EventRecord) { r.EventName = "ObjectRestore:Completed" },
		"a recreated bucket": func(_, r *events.S3EventRecord) { r.EventTime = r.EventTime.Add(25 * time.Hour) },
		"after the console's sample event": func(r, _ *events.S3EventRecord) {
			r.EventTime = time.Unix(0, 0)
			r.S3.Object.Sequencer = "0A1B2C3D4E5F678901"
		},
		"after a handmade removal": func(r, _ *events.S3EventRecord) {
			r.EventName = removed
			r.EventSource = ""
		},
		"after a backfill": func(r, _ *events.S3EventRecord) { r.S3.Object.ETag = "" },
		"MinIO": func(first, late *events.S3EventRecord) {
			first.EventSource = "minio:s3"
			late.EventSource = "minio:s3"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, g, _ := open(t)
			first := onAWS(uploaded, 3)
			late := onAWS(uploaded, 1)
			change(&first, &late)
			check(t, notify(t.Context(), w, mirror, first))
			check(t, notify(t.Context(), w, mirror, late))
			wantMirrored(t, g, late.S3.Object.ETag)
		})
	}
}

func TestFreshJobsIgnoreTheOrderOfNotifications(t *testing.T) {
	w, g, _ := open(t)
	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 3)))
	check(t, notify(t.Context(), w, func(ctx context.Context, j *worker.Job, r events.S3EventRecord) error {
		return mirror(ctx, fresh(t, j), r)
	}, onAWS(uploaded, 1)))
	wantMirrored(t, g, "etag1")
}

func TestBeginS3KeepsTheOrderWithoutFailing(t *testing.T) {
	w, g, _ := open(t)
	overtaken := beginS3(t, w, onAWS(uploaded, 3))
	put(t, beginS3(t, w, onAWS(uploaded, 2)), "out", "2", nil, engine.Created)
	put(t, beginS3(t, w, onAWS(uploaded, 1)), "out", "1", nil, worker.Superseded)
	deleteOutput(t, beginS3(t, w, onAWS(removed, 0)), worker.Superseded)
	put(t, overtaken, "out", "3", nil, worker.Superseded)
	wantMirrored(t, g, "2")
}

// A process has written the key, and another process has replaced that output.
func TestPositionOfAnotherProcess(t *testing.T) {
	w, g, l := open(t)
	other := newWorker(engine.New(g.Store(), nil), l, "scope", quiet)
	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 1)))
	check(t, notify(t.Context(), other, mirror, onAWS(uploaded, 3)))
	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 2)))
	wantMirrored(t, g, "etag3")

	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 5)))
	put(t, begin(t, other, "without a position"), "out", "other", nil, engine.Replaced)
	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 4)))
	wantMirrored(t, g, "etag4")

	// A copy without an ETag finds the output already applied, and must keep the stored position.
	check(t, notify(t.Context(), other, mirror, onAWS(uploaded, 7)))
	copied := onAWS(uploaded, 7)
	copied.S3.Object.ETag = ""
	put(t, beginS3(t, w, copied), "out", "etag7", nil, engine.AlreadyApplied)
	check(t, notify(t.Context(), w, mirror, onAWS(uploaded, 6)))
	wantMirrored(t, g, "etag7")
}

// A countingIssuer counts the tokens that it is asked for.
type countingIssuer struct {
	*localstack.Local
	asked atomic.Int64
}

func (c *countingIssuer) Issue(ctx context.Context, scope string) (engine.Token, error) {
	c.asked.Add(1)
	return c.Local.Issue(ctx, scope)
}

func (c *countingIssuer) IssueAfter(ctx context.Context, claim engine.Record) (engine.Token, error) {
	return c.Issue(ctx, claim.Scope)
}

func (c *countingIssuer) IssueFor(ctx context.Context, scope, event string) (engine.Token, error) {
	c.asked.Add(1)
	return c.Local.IssueFor(ctx, scope, event)
}

// MinIO's notifications have no position.
func TestPositionsCostNoRequests(t *testing.T) {
	for name, write := range jobWrites {
		count := func(source string) (requests []int) {
			_, g, l := open(t)
			iss := &countingIssuer{Local: l}
			w := newWorker(g, iss, "scope", quiet)
			put(t, begin(t, w, "first"), "warm-up", "text", nil, engine.Created)
			for _, n := range []int{1, 2, 2, 3} {
				r := onAWS(uploaded, n)
				r.EventSource = source
				check(t, notify(t.Context(), w, func(ctx context.Context, j *worker.Job, _ events.S3EventRecord) error {
					res, err := write(ctx, j, "out")
					requests = append(requests, res.Requests)
					return err
				}, r))
			}
			return append(requests, int(iss.asked.Load()))
		}
		if with, without := count("aws:s3"), count("minio:s3"); !slices.Equal(with, without) {
			t.Errorf("%s: the requests of each event, and the tokens: %v with positions, and %v without", name, with, without)
		}
	}
}
