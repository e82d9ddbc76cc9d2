//go:build unix

package workerfight

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// A queue delivers each event until it is handled. It duplicates some, and delays some.
type queue struct {
	ready chan []byte
	// unhandled counts the events and their duplicates. An event counts from before its change.
	unhandled atomic.Int64

	mu  sync.Mutex
	rng *rand.Rand
}

func newQueue(rng *rand.Rand) *queue {
	return &queue{ready: make(chan []byte, 2*changesPerRound), rng: rng} // it has room for a whole round
}

// send takes an event that is already counted.
func (q *queue) send(event []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	copies := oneOf(q.rng, 1, 1, 1, 1, 2)
	q.unhandled.Add(int64(copies - 1))
	for range copies {
		time.AfterFunc(oneOf(q.rng, 0, 0, 0, upTo(q.rng, time.Second)), func() { q.ready <- event })
	}
}

// settle ends a delivery.
func (q *queue) settle(event []byte, handled bool) {
	if handled {
		q.unhandled.Add(-1)
	} else {
		q.ready <- event
	}
}

// webhook returns a URL that takes MinIO's notifications.
func (q *queue) webhook(t *testing.T) string {
	server := loopback.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		event, err := io.ReadAll(r.Body)
		if err == nil && r.Method == http.MethodPost {
			q.send(bytes.TrimSpace(event))
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// subscribe has MinIO post the changes of the inputs to the webhook.
func (f *fight) subscribe() {
	_, err := f.plain.PutBucketNotificationConfiguration(f.Context(), &s3.PutBucketNotificationConfigurationInput{
		Bucket: &f.Bucket,
		NotificationConfiguration: &types.NotificationConfiguration{QueueConfigurations: []types.QueueConfiguration{{
			QueueArn: new(servers.WebhookARN),
			Events:   []types.Event{"s3:ObjectCreated:*", "s3:ObjectRemoved:*"},
			Filter: &types.NotificationConfigurationFilter{Key: &types.S3KeyFilter{
				FilterRules: []types.FilterRule{{Name: types.FilterRuleNamePrefix, Value: new("in/")}},
			}},
		}}},
	})
	f.check(err)
}

// notification returns an event as AWS sends it.
func notification(bucket, key string, removed bool) []byte {
	name := "ObjectCreated:Put"
	if removed {
		name = "ObjectRemoved:DeleteMarkerCreated"
	}
	const record = `{"eventSource": "aws:s3", "eventName": %q, "s3": {"bucket": {"name": %q}, "object": {"key": %q}}}`
	return fmt.Appendf(nil, `{"Records": [`+record+`]}`, name, bucket, url.QueryEscape(key))
}
