// Upload follows the section "Take tokens yourself" of docs/reference/go.md. Its arguments are a file and a key.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := upload(ctx, os.Args[1], os.Args[2])
	stop()
	if errors.Is(err, guard.ErrStale) {
		log.Print("a newer upload came first")
	} else if err != nil {
		log.Fatal(err)
	}
}

func upload(ctx context.Context, file, key string) error {
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return err
	}
	table, err := issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), "s3fence")
	if err != nil {
		return err
	}
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = o.BaseEndpoint != nil })
	g := s3store.New(client, "bucket", nil).Guard(nil)
	defer g.Release(ctx) // in an exclusive scope, the next run would otherwise wait for minutes

	token, err := g.Issue(ctx, table, "uploads")
	if err != nil {
		return err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, err = g.Put(ctx, token, key, guard.Bytes(data), nil)
	return err
}
