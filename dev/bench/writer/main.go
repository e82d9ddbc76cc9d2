// Writer times a token and a put, for bench -tokens. It uses only the public packages, so that it also builds against a release.
//
//	writer BUCKET SCOPE ISSUER TIMES
//
// ISSUER is "table" for the DynamoDB table named s3fence, "bucket" for a counter in the bucket, or "none" for plain PUTs.
// It writes keys under the prefix SCOPE/, and prints a line of JSON for each put.
package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config" //nolint:depguard // this is a program of its own
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

// A put is a line of the output.
type put struct {
	Replaces bool
	Took     time.Duration
	// Trips is the length of the longest chain of requests, each of which was sent after the response to the one before.
	Trips int
	// Requests are counted by S3's method or DynamoDB's operation.
	Requests map[string]int
}

// A counter notes the requests of the current put.
type counter struct {
	next aws.HTTPClient
	mu   sync.Mutex
	put  put
}

// Do implements [aws.HTTPClient].
func (c *counter) Do(r *http.Request) (*http.Response, error) {
	_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
	c.mu.Lock()
	c.put.Requests[cmp.Or(operation, r.Method)]++
	trip := c.put.Trips + 1
	c.mu.Unlock()

	res, err := c.next.Do(r)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put.Trips = max(c.put.Trips, trip)
	return res, err
}

// take returns what was counted, and begins the next put.
func (c *counter) take() put {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.put
	c.put = put{Requests: make(map[string]int)}
	return p
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: writer BUCKET SCOPE table|bucket|none TIMES")
	}
	ctx := context.Background()
	bucket, scope, times := os.Args[1], os.Args[2], must(strconv.Atoi(os.Args[4]))
	cfg := must(config.LoadDefaultConfig(ctx))
	requests := &counter{next: &http.Client{}}
	requests.take()
	cfg.HTTPClient = requests
	write := writer(ctx, cfg, bucket, scope, os.Args[3])

	body := make([]byte, 4<<10)
	prefix := scope + "/" + rand.Text()
	out := json.NewEncoder(os.Stdout)
	for n := range times + 1 {
		for _, replaces := range []bool{false, true} {
			copy(body, rand.Text())
			began := time.Now()
			check(write(fmt.Sprint(prefix, n), body))
			p := requests.take()
			p.Replaces, p.Took = replaces, time.Since(began)
			if n > 0 { // the first round opens the scope and the connections
				check(out.Encode(p))
			}
		}
	}
}

// writer returns a function that writes an object with a new token from the issuer.
func writer(ctx context.Context, cfg aws.Config, bucket, scope, from string) func(key string, body []byte) error {
	client := s3.NewFromConfig(cfg, func(o *s3.Options) { o.UsePathStyle = true })
	if from == "none" {
		return func(key string, body []byte) error {
			_, err := client.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(body)})
			return err
		}
	}

	store := s3store.New(client, bucket, nil)
	var iss guard.Issuer = issuer.NewS3(store, "")
	if from == "table" {
		iss = must(issuer.OpenDynamoDB(ctx, dynamodb.NewFromConfig(cfg), "s3fence"))
	}
	g := store.Guard(nil)
	return func(key string, body []byte) error {
		token, err := g.Issue(ctx, iss, scope)
		if err == nil {
			_, err = g.Put(ctx, token, key, guard.Bytes(body), nil)
		}
		return err
	}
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
