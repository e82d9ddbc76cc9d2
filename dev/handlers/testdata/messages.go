package main

// These are the Go counterparts of the other handlers of the workers guide.

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence"
)

func handleFIFO(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
	if m.Attributes["SequenceNumber"] == "" {
		return errors.New("this handler requires a FIFO queue")
	}
	_, err := job.Put(ctx, "out/"+m.Attributes["MessageGroupId"], s3fence.Bytes([]byte(m.Body)), nil)
	return err
}

func handleFresh(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
	job, err := job.Fresh(ctx)
	if err != nil {
		return err
	}
	data, err := readOrder(ctx, m.Body)
	if err != nil {
		return err
	}
	if data == nil {
		_, err = job.Delete(ctx, "out/"+m.Body, nil)
	} else {
		_, err = job.Put(ctx, "out/"+m.Body, s3fence.Bytes(data), nil)
	}
	return err
}

func handleUpdate(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
	type order struct {
		ID      string
		Version int64
	}
	var sent order
	if err := json.Unmarshal([]byte(m.Body), &sent); err != nil {
		return err
	}
	_, err := job.Update(ctx, "out/"+sent.ID+".json", func(old []byte) ([]byte, error) {
		if old != nil {
			var stored order
			if err := json.Unmarshal(old, &stored); err != nil || stored.Version >= sent.Version {
				return old, err
			}
		}
		return []byte(m.Body), nil
	}, nil)
	return err
}
