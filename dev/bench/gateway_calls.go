package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"
)

const (
	// callsAtOnce is how many requests a caller makes at once.
	callsAtOnce = 32
	// pagesListed is how often it lists a page, one after another.
	pagesListed = 10
)

// A caller makes one kind of S3 call after another, on objects of 4 KiB in a folder of its own.
type caller struct {
	*s3.Client
	bucket, folder  string
	objects, atOnce int
}

// calls are measured in this order, since each leaves the objects that the next one needs.
var calls = []struct {
	name string
	goal float64
	// make makes the call, and same sends the requests that the gateway sends for it.
	make, same func(caller, context.Context) error
}{
	{"puts of new keys", 1.2, caller.put, caller.sameCreate},
	{"replacements", 2, caller.put, caller.sameReplace},
	{"copies", 3, caller.copy, caller.sameCopy},
	{"a page of a listing", 1.5, caller.list, caller.list},
	{"a listing of 300 small folders outside the scope", 25, asCall(smallFolders.list), asCall(smallFolders.sameList)},
	{"a listing of 300 large folders outside the scope", 25, asCall(largeFolders.list), asCall(largeFolders.sameList)},
	{"single deletes", 2, caller.delete, caller.sameDelete},
	{"DeleteObjects of 1,000 keys", 3, caller.deleteAll, caller.sameDeleteAll},
}

func (c caller) key(kind string, i int) *string {
	return new(fmt.Sprintf("%s/%s/%06d", c.folder, kind, i))
}

func (c caller) each(ctx context.Context, do func(ctx context.Context, i int) error) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(c.atOnce)
	for i := range c.objects {
		all.Go(func() error { return do(ctx, i) })
	}
	return all.Wait()
}

func smallBody() []byte { return bytes.Repeat(fmt.Appendf(nil, "%016x", rand.Uint64()), 256) }

func (c caller) put(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error {
		_, err := c.PutObject(ctx, &s3.PutObjectInput{Bucket: &c.bucket, Key: c.key("put", i), Body: bytes.NewReader(smallBody())})
		return err
	})
}

func (c caller) copy(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error {
		_, err := c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &c.bucket, Key: c.key("copy", i), CopySource: new(c.bucket + "/" + *c.key("put", i))})
		return err
	})
}

func (c caller) list(ctx context.Context) error {
	for range pagesListed {
		page, err := c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &c.bucket, Prefix: new(c.folder + "/")})
		if err != nil {
			return err
		}
		if want := min(2*c.objects, 1000); len(page.Contents) != want {
			return fmt.Errorf("a page has %d keys, not %d", len(page.Contents), want)
		}
	}
	return nil
}

func (c caller) delete(ctx context.Context) error {
	return c.each(ctx, func(ctx context.Context, i int) error {
		_, err := c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &c.bucket, Key: c.key("put", i)})
		return err
	})
}

func (c caller) deleteAll(ctx context.Context) error {
	keys := make([]types.ObjectIdentifier, c.objects)
	for i := range keys {
		keys[i].Key = c.key("copy", i)
	}
	for batch := range slices.Chunk(keys, 1000) {
		out, err := c.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &c.bucket, Delete: &types.Delete{Objects: batch}})
		if err != nil {
			return err
		}
		if len(out.Deleted) != len(batch) {
			return fmt.Errorf("%d of %d keys were deleted", len(out.Deleted), len(batch))
		}
	}
	return nil
}

// The ways to make a call.
const (
	directly = iota
	throughServe
	bySameRequests
	callWays
)

// compareCalls makes each call in each way, in an exclusive scope, and writes the medians and their ratios.
func (r *runner) compareCalls(ctx context.Context, out io.Writer) error {
	if err := r.makeBucket(ctx); err != nil {
		return err
	}
	u := r.base
	if err := r.newToken(&u); err != nil {
		return err
	}
	for _, in := range []input{smallFolders, largeFolders} {
		if err := in.fill(ctx, caller{Client: r.client, bucket: u.bucket, objects: r.small, atOnce: callsAtOnce}); err != nil {
			return err
		}
	}
	took := make([][callWays][]time.Duration, len(calls))
	m, err := r.serving(ctx, u, "calls/", r.endpoint, func(gateway string) error {
		clients := [callWays]*s3.Client{
			directly:       newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, callsAtOnce),
			throughServe:   newClient(gateway, r.server.AccessKey, r.server.SecretKey, callsAtOnce),
			bySameRequests: presigning(newClient(r.endpoint, r.server.AccessKey, r.server.SecretKey, deletesAtOnce)),
		}
		for round := range r.runs {
			for i, call := range calls {
				for turn := range clients {
					way := (turn + round) % len(clients)
					send := call.make
					if way == bySameRequests {
						send = call.same
					}
					began := time.Now()
					if err := send(caller{clients[way], u.bucket, fmt.Sprintf("calls/%d-%d", round, way), r.small, callsAtOnce}, ctx); err != nil {
						return errors.Join(errors.New(call.name), err)
					}
					took[i][way] = append(took[i][way], time.Since(began))
				}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\nCalls through the gateway: %d objects of 4 KiB, %d requests at once, an exclusive scope\n\n", r.small, callsAtOnce)
	fmt.Fprintf(out, "| call | through the gateway, s | directly, s | ratio | goal | the same requests, s | ratio | goal |\n|---|---|---|---|---|---|---|---|\n")
	for i, call := range calls {
		median := func(way int) float64 { return slices.Sorted(slices.Values(took[i][way]))[r.runs/2].Seconds() }
		guarded := median(throughServe)
		fmt.Fprintf(out, "| %s | %.2f | %.2f | %.2f | %g | %.2f | %.2f | %g |\n", call.name, guarded,
			median(directly), guarded/median(directly), call.goal, median(bySameRequests), guarded/median(bySameRequests), nearSame)
	}
	fmt.Fprintf(out, "\nThe gateway took %.1f s of CPU, and at most %.0f MiB.\n", m.CPU, m.Peak)
	return nil
}
