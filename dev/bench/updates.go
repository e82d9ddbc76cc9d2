package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/s3store"
	fenced "github.com/s3fence/s3fence/worker"
)

const entriesPerUpdater = 10

// An adder adds an entry to the set at key.
type adder func(ctx context.Context, key, entry string) error

// compareUpdates lets many workers add to one set, with plain If-Match and with Job.Update. It writes
// the median time of each, and their ratio.
func (r *runner) compareUpdates(ctx context.Context, table *issuer.DynamoDB, out io.Writer) error {
	updaters := 30
	if r.quick {
		updaters = 3
	}
	if err := r.share(ctx, table, "sets"); err != nil {
		return err
	}
	adders := make(map[string][]adder)
	for range updaters {
		client := newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, 2)
		w := fenced.New(s3store.New(client, r.base.bucket, nil).Guard(nil), table, "sets", nil)
		adders["plain"] = append(adders["plain"], r.plainAdder(client))
		adders["guarded"] = append(adders["guarded"], guardedAdder(w))
	}
	times := make(map[string][]time.Duration)
	for run := range r.runs {
		for kind, all := range adders {
			took, err := r.fillSet(ctx, fmt.Sprint("sets/", kind, run), all)
			if err != nil {
				return err
			}
			times[kind] = append(times[kind], took)
		}
	}
	plain := medianMillis(times["plain"])
	guarded := medianMillis(times["guarded"])
	fmt.Fprintf(out, "\n%d workers add %d entries to one set, without KMS\n\n", updaters, updaters*entriesPerUpdater)
	fmt.Fprintf(out, "| write | plain If-Match, ms | under the guard, ms | ratio |\n|---|---|---|---|\n")
	fmt.Fprintf(out, "| Update | %.0f | %.0f | %.2f |\n", plain, guarded, guarded/plain)
	return nil
}

// fillSet runs the adders side by side, and checks that no entry is lost.
func (r *runner) fillSet(ctx context.Context, key string, adders []adder) (time.Duration, error) {
	began := time.Now()
	errs := make([]error, len(adders))
	var running sync.WaitGroup
	for i, add := range adders {
		running.Go(func() {
			for n := 0; n < entriesPerUpdater && errs[i] == nil; n++ {
				errs[i] = add(ctx, key, fmt.Sprintf("entry %d-%d", i, n))
			}
		})
	}
	running.Wait()
	took := time.Since(began)
	set, _, err := r.readSet(ctx, r.client, key)
	if n := bytes.Count(set, []byte("entry")); err == nil && n != len(adders)*entriesPerUpdater {
		err = fmt.Errorf("%s has only %d entries", key, n)
	}
	return took, errors.Join(append(errs, err)...)
}

func guardedAdder(w *fenced.Worker) adder {
	return func(ctx context.Context, key, entry string) error {
		job, err := w.Begin(ctx, key+" "+entry)
		if err != nil {
			return err
		}
		_, err = job.Update(ctx, key, func(old []byte) ([]byte, error) { return withEntry(old, entry) }, nil)
		return err
	}
}

// plainAdder backs off as Job.Update does.
func (r *runner) plainAdder(client *s3.Client) adder {
	return func(ctx context.Context, key, entry string) error {
		for n := 1; ; n++ {
			old, etag, err := r.readSet(ctx, client, key)
			if err != nil {
				return err
			}
			body, err := withEntry(old, entry)
			if err != nil {
				return err
			}
			put := &s3.PutObjectInput{Bucket: &r.base.bucket, Key: &key, Body: bytes.NewReader(body), IfMatch: etag}
			if etag == nil {
				put.IfNoneMatch = new("*")
			}
			if _, err := client.PutObject(ctx, put); !hasStatus(err, http.StatusPreconditionFailed) {
				return err
			}
			time.Sleep(rand.N(50 * time.Millisecond << min(n, 5)))
		}
	}
}

// readSet returns nil for a missing set.
func (r *runner) readSet(ctx context.Context, client *s3.Client, key string) (body []byte, etag *string, err error) {
	obj, err := client.GetObject(ctx, &s3.GetObjectInput{Bucket: &r.base.bucket, Key: &key})
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	defer obj.Body.Close()
	body, err = io.ReadAll(obj.Body)
	return body, obj.ETag, err
}

func hasStatus(err error, status int) bool {
	answer, ok := errors.AsType[*awshttp.ResponseError](err)
	return ok && answer.HTTPStatusCode() == status
}

func withEntry(old []byte, entry string) ([]byte, error) {
	set := make(map[string]string)
	if old != nil {
		if err := json.Unmarshal(old, &set); err != nil {
			return nil, err
		}
	}
	set[entry] = ""
	return json.Marshal(set)
}
