package worker_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/worker"
)

// The handlers of this file follow the rules in docs/reference/events.md. TestHistories runs them.

func writeStatus(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	status := func(text string) error {
		ctx := context.WithoutCancel(ctx) // work may have timed out
		for range 3 {
			job, err := job.Fresh(ctx)
			if err != nil {
				return err
			}
			res, err := job.Put(ctx, "status/"+m.MessageId, guard.Bytes([]byte(text)), nil)
			if text != "DONE" || res.Outcome != worker.Kept {
				return err
			}
		}
		return errors.New("other deliveries keep writing the status")
	}
	if err := status("RUNNING"); err != nil {
		return err
	}
	if err := work(ctx); err != nil {
		return errors.Join(err, status("FAILED"))
	}
	return status("DONE")
}

func consumeInput(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	input, err := readInput(ctx, m.Body) // a redelivery may find nothing
	if err != nil {
		return err
	}
	if _, err := job.Put(ctx, "done/"+m.Body, guard.Bytes(input), nil); err != nil {
		return err
	}
	return deleteInput(ctx, m.Body)
}

func writeReport(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	if m.Attributes["SequenceNumber"] == "" {
		return errors.New("this handler requires a FIFO queue")
	}
	key := "latest/" + m.Attributes["MessageGroupId"] + ".txt"
	report := []byte("made from " + m.Body)
	_, err := job.Put(ctx, key, guard.Bytes(report), nil)
	return err
}

func writeIndex(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	if _, err := job.Put(ctx, "rows/"+m.MessageId, guard.Bytes([]byte(m.Body)), nil); err != nil {
		return err
	}
	job, err := job.Fresh(ctx)
	if err != nil {
		return err
	}
	rows, err := listRows(ctx) // your code
	if err != nil {
		return err
	}
	_, err = job.Put(ctx, "index.txt", guard.Bytes([]byte(rows)), nil)
	return err
}

func addToSet(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	_, err := job.Update(ctx, "seen.json", func(old []byte) ([]byte, error) {
		set := struct {
			Seen map[string]bool
		}{Seen: map[string]bool{}}
		if old != nil {
			if err := json.Unmarshal(old, &set); err != nil {
				return nil, err
			}
		}
		set.Seen[m.Body] = true
		return json.Marshal(set)
	}, nil)
	return err
}

func publishExport(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
	file := func(name string, b []byte) publish.File {
		return publish.File{Name: name, Open: func() (guard.Body, func() error, error) { return guard.Bytes(b), nil, nil }}
	}
	data := render(m.Body)
	sum := fmt.Appendf(nil, "%x", sha256.Sum256(data))
	_, err := job.Publish(ctx, "export", []publish.File{file("data.csv", data), file("data.sha256", sum)}, nil)
	return err
}
