package s3fence_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/localstack"
)

// A service renders each order that has changed. On SIGTERM, it exits only after Do has returned, so that no
// interrupted write blocks a key.
func ExampleNewWorker_service() {
	dir, err := os.MkdirTemp("", "store")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer local.Close()
	w, err := s3fence.NewWorker(nil, "s3://bucket/out/", &s3fence.WorkerOptions{Embedded: local})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	for _, order := range []string{"7", "8", "7"} {
		if ctx.Err() != nil {
			break
		}
		err := w.Do(ctx, func(ctx context.Context, job *s3fence.Job) error {
			data := []byte("order " + order) // read your database here, after the token was taken
			res, err := job.Put(ctx, "out/"+order, s3fence.Bytes(data), nil)
			fmt.Println(res.Key, res.Outcome)
			return err
		})
		if err != nil {
			log.Printf("retry order %s: %v", order, err)
		}
	}
	// Output:
	// out/7 created
	// out/8 created
	// out/7 replaced
}
