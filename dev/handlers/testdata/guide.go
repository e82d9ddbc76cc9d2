package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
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
	case "guide service":
		serviceMain()
	case "guide fifo":
		lambda.Start(w.SQS(handleFIFO))
	case "guide fresh":
		lambda.Start(w.SQS(handleFresh))
	case "guide update":
		lambda.Start(w.SQS(handleUpdate))
	case "guide sequence":
		lambda.Start(w.SQS(func(ctx context.Context, job *s3fence.Job, m events.SQSMessage) error {
			_, err := job.Put(ctx, "out/today", s3fence.Bytes([]byte("fixed "+m.Body)), &s3fence.PutOptions{Sequence: 2})
			return err
		}))
	case "guide stream":
		lambda.Start(w.Kafka(saveRecord))
	case "guide replay":
		w, err := s3fence.NewWorker(client, "s3://"+bucket+"/out/", &s3fence.WorkerOptions{Replay: "rounding-fix"})
		if err != nil {
			log.Fatal(err)
		}
		lambda.Start(w.Kafka(saveRecord))
	}
}

// listenFor gives the service a free port. It prints that address, and later that the server has begun to shut down.
func listenFor(server *http.Server) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server.RegisterOnShutdown(func() { fmt.Println("stopping") })
	fmt.Println(l.Addr())
	return l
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
