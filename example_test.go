package s3fence_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// embedded opens a store in a temporary directory. A real program passes its *s3.Client to Own instead.
func embedded() (store *localstack.Local, remove func()) {
	dir, err := os.MkdirTemp("", "s3fence-example-")
	must(err)
	store, err = localstack.Open(dir, nil)
	must(err)
	return store, func() { must(errors.Join(store.Close(), os.RemoveAll(dir))) }
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func Example() {
	ctx := context.Background()
	store, remove := embedded()
	defer remove()

	owner, err := s3fence.Own(ctx, nil, "s3://bucket/reports/", &s3fence.Options{Embedded: store})
	must(err)
	_, err = owner.Client().PutObject(owner.Context(), &s3.PutObjectInput{
		Bucket: aws.String("bucket"), Key: aws.String("reports/today.csv"), Body: strings.NewReader("1,2,3\n"),
	})
	fmt.Println(owner.Finish(err))
	// Output: <nil>
}

// A job on AWS, with the usual credentials and region. For a store such as MinIO, also set
// BaseEndpoint and UsePathStyle in the client's [s3.Options].
func ExampleOwn() {
	run := func(ctx context.Context) error {
		cfg, err := config.LoadDefaultConfig(ctx)
		if err != nil {
			return err
		}
		owner, err := s3fence.Own(ctx, s3.NewFromConfig(cfg), "s3://bucket/reports/", nil)
		if err != nil {
			return err
		}
		defer owner.Close() // in case of a panic
		_, err = owner.Client().PutObject(owner.Context(), &s3.PutObjectInput{
			Bucket: aws.String("bucket"), Key: aws.String("reports/today.csv"), Body: strings.NewReader("1,2,3\n"),
		})
		return owner.Finish(err)
	}

	// An unhandled signal, or log.Fatal inside run, would skip Close and make the next owner wait.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if errors.Is(err, s3fence.ErrLeaseHeld) {
		log.Print("another run is still at work")
	} else if err != nil {
		log.Fatal(err)
	}
}

// A job hangs, and another job takes over. The first job's stale write is refused.
func ExampleOwn_takeOver() {
	ctx := context.Background()
	store, remove := embedded()
	defer remove()

	hung, err := s3fence.Own(ctx, nil, "s3://bucket/reports/", &s3fence.Options{Embedded: store})
	must(err)
	next, err := s3fence.Own(ctx, nil, "s3://bucket/reports/", &s3fence.Options{Embedded: store, TakeOver: true})
	must(err)

	_, err = hung.Session().Put(ctx, "reports/today.csv", guard.Bytes([]byte("late")), nil)
	fmt.Println("stale:", errors.Is(err, s3fence.ErrStale))
	<-hung.Context().Done()
	fmt.Println("deposed:", errors.Is(hung.Close(), s3fence.ErrLeaseLost))
	must(next.Close())
	// Output:
	// stale: true
	// deposed: true
}

// Each build supplies its own number, so an older build can't deploy after a newer one.
func ExampleOwn_number() {
	ctx := context.Background()
	store, remove := embedded()
	defer remove()

	for _, build := range []int64{42, 41} {
		owner, err := s3fence.Own(ctx, nil, "s3://www/", &s3fence.Options{Embedded: store, Number: guard.Number{Run: build}})
		if errors.Is(err, s3fence.ErrStale) {
			fmt.Println("build", build, "is superseded")
			continue
		}
		must(err)
		fmt.Println("build", build, "deploys")
		must(owner.Close())
	}
	// Output:
	// build 42 deploys
	// build 41 is superseded
}

// A named scope can own several prefixes, and keep its counter apart from the data. With
// DynamoDB, the issuer comes from [issuer.OpenDynamoDB].
func ExampleOwn_named() {
	ctx := context.Background()
	store, remove := embedded()
	defer remove()
	counters := issuer.NewS3(store.Store("counters"), "")
	_, err := issuer.InitExclusive(ctx, guard.New(store.Store("bucket"), nil), counters, "nightly", issuer.ExclusiveOptions{
		Owns: []string{"s3://bucket/reports/", "s3://bucket/totals/"},
	})
	must(err)

	owner, err := s3fence.Own(ctx, nil, "nightly", &s3fence.Options{Embedded: store, Issuer: counters})
	must(err)
	res, err := owner.Session().Put(ctx, "totals/today.csv", guard.Bytes([]byte("6\n")), nil)
	must(owner.Finish(err))
	fmt.Println(res.Outcome, res.URL, "with token", res.Record.Number)
	// Output: created s3://bucket/totals/today.csv with token 1
}
