// Worker is a Lambda function for an SQS FIFO queue, run here on the embedded store
// and issuer, with no AWS account and no server:
//
//	go run ./examples/worker
//
// A queue delivers each message at least once. The example delivers one message three
// times concurrently, an older one again after a newer one, and one whose work produces
// nothing on redelivery. It shows the outcome of each delivery and what the object holds
// afterwards. Then it delivers 300 identical messages, which all write the same content.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/aws/aws-lambda-go/events"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "s3fence-worker-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	local, err := localstack.Open(dir, &localstack.Options{MD5ETags: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, local.Close()) }()

	// On AWS these are s3store.New(client, "reports", nil).Guard(nil) and
	// issuer.OpenDynamoDB, and the last line is lambda.Start(handler). See docs/workers/go.md.
	// With MD5ETags and this profile, the embedded store behaves like a bucket without KMS.
	g := guard.New(local.Store("reports"), &guard.Options{Profile: s3store.AWSProfile("reports")})
	w := worker.New(g, local, "reports", &worker.Options{Logger: slog.New(slog.DiscardHandler)})
	const group = "today"
	const key = group + ".txt"

	// The handler is the only code specific to a function. This one turns the message
	// into its group's report.
	out := io.Writer(os.Stdout)
	handler := w.SQS(func(ctx context.Context, job *worker.Job, m events.SQSMessage) error {
		if m.Attributes["SequenceNumber"] == "" {
			return errors.New("this handler requires a FIFO queue")
		}
		res, err := job.Put(ctx, m.Attributes["MessageGroupId"]+".txt", guard.Bytes([]byte(m.Body)), nil)
		if err == nil {
			fmt.Fprintf(out, "  message %s, token %d: %s\n", m.MessageId, job.Token().Number(), res.Outcome)
		}
		return err
	})

	deliver := func(id, body string, times int) error {
		m := events.SQSMessage{MessageId: id, Body: body, Attributes: map[string]string{"MessageGroupId": group, "SequenceNumber": id}}
		var wg sync.WaitGroup
		failed := make(chan error, times)
		for range times {
			wg.Go(func() {
				resp, err := handler(ctx, events.SQSEvent{Records: []events.SQSMessage{m}})
				if len(resp.BatchItemFailures) > 0 {
					err = fmt.Errorf("message %s failed", id)
				}
				if err != nil {
					failed <- err
				}
			})
		}
		wg.Wait()
		select {
		case err := <-failed:
			return err
		default:
		}
		_, r, err := g.Get(ctx, key, nil)
		if err != nil {
			return err
		}
		defer r.Close()
		holds, err := io.ReadAll(r)
		fmt.Fprintf(out, "  %s holds %q\n\n", key, holds)
		return err
	}
	for _, step := range []struct {
		says, id, body string
		times          int
	}{
		{"Message A is delivered three times at once: one write.", "A", "report for Monday", 3},
		{"Message A again, and its work produces nothing: the good report stays.", "A", "", 1},
		{"Message B is newer.", "B", "report for Tuesday", 1},
		{"Message A once more, late: B's report stays.", "A", "report for Monday", 1},
	} {
		fmt.Println(step.says)
		if err := deliver(step.id, step.body, step.times); err != nil {
			return err
		}
	}

	fmt.Println("300 messages in a row make the same report.")
	out = io.Discard
	for n := range 300 {
		if err := deliver(fmt.Sprint("C", n), "report for Wednesday", 1); err != nil {
			return err
		}
	}
	fmt.Println("  none has failed")
	return nil
}
