package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"

	"github.com/s3fence/s3fence"
)

// startGuide runs a function whose scope is a URL.
func startGuide(name string) {
	w, err := s3fence.NewWorker(client, "s3://"+bucket+"/out/", nil)
	if err != nil {
		log.Fatal(err)
	}
	switch name {
	case "guide converter":
		guideMain()
	case "guide fifo":
		lambda.Start(w.SQS(handleFIFO))
	case "guide fresh":
		lambda.Start(w.SQS(handleFresh))
	case "guide update":
		lambda.Start(w.SQS(handleUpdate))
	case "guide sequence":
		lambda.Start(w.SQS(func(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
			key := "out/today"
			body := s3fence.Bytes([]byte("fixed " + m.Body))
			// docs/reference/events.md prints Sequence:
			return err
		}))
	case "guide stream":
		lambda.Start(w.Kafka(saveRecord))
	case "guide replay":
		// docs/reference/events.md prints Replay:
		if err != nil {
			log.Fatal(err)
		}
		lambda.Start(w.Kafka(saveRecord))
	}
}

func saveRecord(ctx context.Context, job *s3fence.Job, r events.KafkaRecord) error {
	_, err := job.Put(ctx, "out/today.txt", s3fence.Bytes([]byte(os.Getenv("HANDLER"))), nil)
	return err
}

func readOrder(_ context.Context, id string) ([]byte, error) {
	response, err := http.Get(os.Getenv("API") + "/" + id)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return io.ReadAll(response.Body)
	case http.StatusNotFound:
		return nil, nil
	}
	return nil, io.ErrUnexpectedEOF
}
