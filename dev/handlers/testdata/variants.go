package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/worker"
)

// startVariant runs the variant of the converter that VARIANT names. It returns for "queue", which
// the guide prints.
func startVariant(w *worker.Worker, client *s3.Client) {
	switch os.Getenv("VARIANT") {
	case "", "direct":
		lambda.Start(w.S3(handler(client)))
	case "bus":
		lambda.Start(w.EventBridge(func(ctx context.Context, job *worker.Job, e events.EventBridgeEvent) error {
			var record events.S3EventRecord
			if err := json.Unmarshal(e.Detail, &record.S3); err != nil {
				return err
			}
			return handler(client)(ctx, job, record)
		}))
	case "outputs":
		lambda.Start(w.S3(func(ctx context.Context, job *worker.Job, r events.S3EventRecord) error {
			outputs := map[string][]byte{"out/thumbnail": []byte("same"), "out/folder/": nil, "out/name": []byte(r.S3.Object.URLDecodedKey)}
			var errs []error
			for key, data := range outputs {
				_, err := job.Put(ctx, key, guard.Bytes(data), nil)
				errs = append(errs, err)
			}
			return errors.Join(errs...)
		}))
	}
}
