// Library makes one call of the Go library, for bench -trips. It uses only the public packages, so that it also builds
// against a release. calls.py does the same for Python.
//
//	go-call NAME
//
// It takes its input from the variables of the benchmark's scripts, and tells the proxy when the call begins and ends.
package main

import (
	"context"
	"log"
	"maps"
	"net/http"
	"os"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/config" //nolint:depguard // this is a program of its own
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// The keys of $K and $P, and the prefix under $W that a counted call writes.
const objectKey, treePrefix, outputPrefix = "data/report", "data/tree/", "out/new/"

var (
	ctx       = context.Background()
	bucket    = os.Getenv("B")
	exclusive = os.Getenv("S")
	shared    = os.Getenv("W")
	n         = must(strconv.Atoi(os.Getenv("N")))
	content   = must(os.ReadFile(os.Getenv("FILE")))
	body      = guard.Bytes(content)

	settings = must(config.LoadDefaultConfig(ctx))
	client   = s3.NewFromConfig(settings, func(o *s3.Options) { o.UsePathStyle = true })
	store    = s3store.New(client, bucket, nil)
	g        = store.Guard(nil)
	inBucket = issuer.NewS3(store, "")
)

func main() {
	calls := make(map[string]func())
	for _, more := range []map[string]func(){ownerCalls, guardCalls, issuerCalls, treeCalls, workerCalls} {
		maps.Copy(calls, more)
	}
	if len(os.Args) != 2 || calls[os.Args[1]] == nil {
		log.Fatal("usage: go-call NAME")
	}
	calls[os.Args[1]]()
	check(g.Release(ctx))
}

// counted makes the call whose round trips count.
func counted(call func()) {
	mark("begin")
	call()
	mark("end")
}

func mark(name string) {
	res, err := http.Get(os.Getenv("BENCH_PROXY") + "/-/" + name)
	check(err)
	check(res.Body.Close())
}

func openTable() *issuer.DynamoDB {
	return must(issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(settings), "s3fence"))
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func expect[T comparable](got, want T) {
	if got != want {
		log.Fatalf("got %v, want %v", got, want)
	}
}
