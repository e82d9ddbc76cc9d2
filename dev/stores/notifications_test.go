//go:build linux

package stores

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/worker"
)

// Ceph's sequencers give no order. A worker must still tell its notifications apart, and recognise each one when it is delivered again.
func TestCephNotifications(t *testing.T) {
	t.Parallel()
	b := startCeph(t).newBucket(t)
	next := b.subscribe(t)
	w, _ := embeddedWorker(t)
	deliver := func(e events.S3Event, want engine.Outcome) {
		handler := w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
			res, err := job.Put(ctx, "out", engine.Bytes([]byte(r.S3.Object.Sequencer)), nil)
			if res.Outcome != want {
				t.Errorf("%s from %s at %s, with the sequencer %s: %s, want %s", r.EventName, r.EventSource, r.EventTime, r.S3.Object.Sequencer, res.Outcome, want)
			}
			return err
		})
		check(t, handler(t.Context(), e))
	}

	var previous events.S3Event
	for i := range 24 {
		client := b.through(i).s3
		var err error
		if i%6 == 5 {
			_, err = client.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &b.name, Key: new("in")})
		} else {
			_, err = client.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: new("in"), Body: strings.NewReader(fmt.Sprint(i))})
		}
		check(t, err)
		e := next()
		if i == 0 {
			deliver(e, engine.Created)
		} else {
			deliver(e, engine.Replaced)
			deliver(previous, worker.Superseded)
		}
		previous = e
	}
}

// S3Changes needs no order: the output follows the input, even if each earlier notification is first delivered after the later one.
func TestCephChanges(t *testing.T) {
	t.Parallel()
	b := startCeph(t).newBucket(t)
	next := b.subscribe(t)
	w, g := embeddedWorker(t)
	handler := w.S3Changes(b.url("in/"), func(ctx context.Context, job *worker.Job, _, key string) error {
		text, _ := b.get(t, key)
		_, err := job.Put(ctx, "out", engine.Bytes([]byte(text)), nil)
		return err
	})
	change := func(node int, text string) []byte {
		_, err := b.through(node).s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: &b.name, Key: new("in/c++ 1"), Body: strings.NewReader(text)})
		check(t, err)
		payload, err := json.Marshal(next())
		check(t, err)
		return payload
	}
	for i := range 4 {
		want := fmt.Sprint("later ", i)
		earlier, later := change(i, "earlier"), change(i+1, want)
		for _, payload := range [][]byte{later, earlier} {
			_, err := handler.Invoke(t.Context(), payload)
			check(t, err)
			_, body, err := g.Get(t.Context(), "out", nil)
			check(t, err)
			got, err := io.ReadAll(body)
			check(t, errors.Join(err, body.Close()))
			if string(got) != want {
				t.Errorf("the output is %q, want %q", got, want)
			}
		}
	}
}

// embeddedWorker returns a worker whose outputs are on the embedded store, and its Guard.
func embeddedWorker(t *testing.T) (*worker.Worker, *guard.Guard) {
	outputs, err := localstack.Open(t.TempDir(), nil)
	check(t, err)
	t.Cleanup(func() { check(t, outputs.Close()) })
	g := front.Guard(engine.New(front.Unseal(outputs.Store("outputs")), nil))
	return worker.New(g, outputs, "scope", &worker.Options{Logger: slog.New(slog.DiscardHandler)}), g
}

// subscribe has Ceph send the bucket's notifications to the test. It returns a function that waits for the next.
func (b bucket) subscribe(t *testing.T) func() events.S3Event {
	bodies := make(chan []byte, 100)
	endpoint := loopback.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // half a body is not JSON
		bodies <- body
	}))
	t.Cleanup(endpoint.Close)
	topic := types.TopicConfiguration{
		Id: new("changes"), TopicArn: new(b.createTopic(t, endpoint.URL)), Events: []types.Event{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"},
	}
	for node := range b.store.urls { // each gateway caches the bucket's settings
		_, err := b.through(node).s3.PutBucketNotificationConfiguration(t.Context(), &s3.PutBucketNotificationConfigurationInput{
			Bucket: &b.name, NotificationConfiguration: &types.NotificationConfiguration{TopicConfigurations: []types.TopicConfiguration{topic}},
		})
		check(t, err)
	}
	return func() (e events.S3Event) {
		select {
		case body := <-bodies:
			check(t, json.Unmarshal(body, &e))
		case <-time.After(stuck):
		}
		if len(e.Records) != 1 {
			t.Fatalf("Ceph has sent %d records for one change", len(e.Records))
		}
		return e
	}
}

// createTopic makes a topic that posts to the endpoint, and returns its ARN.
func (b bucket) createTopic(t *testing.T, endpoint string) string {
	form := url.Values{
		"Action": {"CreateTopic"}, "Name": {"changes"}, "Attributes.entry.1.key": {"push-endpoint"}, "Attributes.entry.1.value": {endpoint},
	}.Encode()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.endpoint, strings.NewReader(form))
	check(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	keys := aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: b.store.secret}
	check(t, v4.NewSigner().SignHTTP(t.Context(), keys, req, fmt.Sprintf("%x", sha256.Sum256([]byte(form))), "sns", region, time.Now()))
	resp, err := http.DefaultClient.Do(req)
	check(t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	check(t, err)
	return find(t, `<TopicArn>(.+)</TopicArn>`, string(answer))
}
