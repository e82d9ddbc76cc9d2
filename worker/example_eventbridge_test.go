package worker_test

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

// EventBridge delivers a bucket's events in a different format, so the handler converts each one to an
// S3 record.
func ExampleWorker_BeginS3_eventBridge() {
	local, remove := embedded()
	defer remove()
	g := guard.New(local.Store("thumbnails"), nil)
	w := worker.New(g, local, "thumbnails", nil)

	handler := func(ctx context.Context, e events.EventBridgeEvent) error {
		var detail struct {
			Bucket struct{ Name string }
			Object struct {
				Key, ETag, Sequencer string
				Version              string `json:"version-id"`
			}
			Reason   string
			Deletion string `json:"deletion-type"`
		}
		if err := json.Unmarshal(e.Detail, &detail); err != nil {
			return err
		}
		record := events.S3EventRecord{EventSource: "aws:s3"}
		record.S3.Bucket.Name = detail.Bucket.Name
		record.S3.Object = events.S3Object{Key: detail.Object.Key, ETag: detail.Object.ETag, Sequencer: detail.Object.Sequencer}
		if detail.Reason == "Lifecycle Expiration" && detail.Deletion == "Permanently Deleted" && detail.Object.Version == "" {
			record.EventName = "LifecycleExpiration:Delete" // it can repeat the upload's sequencer
		}
		if worker.S3Own(record) {
			return nil
		}
		job, err := w.BeginS3(ctx, record)
		if err != nil {
			return err
		}
		res, err := job.Put(ctx, detail.Object.Key, guard.Bytes([]byte("a thumbnail")), nil)
		fmt.Println(detail.Object.Sequencer, res.Outcome)
		return err
	}

	for _, object := range []string{
		`{"key": ".s3fence/profile.json", "sequencer": "0062E99A88DC407450"}`,
		`{"key": "cat.jpg", "etag": "e", "sequencer": "0062E99A88DC407462"}`,
		`{"key": "cat.jpg", "etag": "e", "sequencer": "0062E99A88DC407461"}`,
		// The Lambda console's sample event has a higher sequencer than real events. Never send it for a
		// real key.
		`{"key": "cat.jpg", "etag": "e", "sequencer": "0A1B2C3D4E5F678901"}`,
		`{"key": "cat.jpg", "etag": "e", "sequencer": "0062E99A88DC407463"}`,
	} {
		detail := `{"bucket": {"name": "photos"}, "object": ` + object + `}`
		if err := handler(context.Background(), events.EventBridgeEvent{Detail: []byte(detail)}); err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// 0062E99A88DC407462 created
	// 0062E99A88DC407461 superseded
	// 0A1B2C3D4E5F678901 replaced
	// 0062E99A88DC407463 superseded
}
