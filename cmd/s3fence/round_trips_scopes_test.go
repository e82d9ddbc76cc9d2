package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
)

const manyScopes = 100

// With -v, this test lists the requests of each round trip.
func TestRoundTripsOfManyScopes(t *testing.T) {
	tier.Second(t)
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	dynalite := serverstest.Dynalite(t, nil)
	if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("many")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, m, "many", m.URL)
	createManyScopes(t, serverstest.S3Client(m), serverstest.DynamoDBClient(dynalite))
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": m.URL, "AWS_ENDPOINT_URL_DYNAMODB": dynalite.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}

	for _, tt := range []struct {
		command string
		onAWS   bool
		most    int
		says    string
	}{
		{"audit s3://many", false, 20, "0 violations, 0 warnings"},
		{"audit s3://many", true, 20, "0 violations, 0 warnings"},
		{"audit s3://many/out/", true, 20, "0 violations, 0 warnings"},
		{"status s3://many", false, 30, "100 scopes"},
		{"status s3://many", true, 30, "100 scopes"},
		{"token reconcile --all --dryrun --scan s3://many", false, 30, "0 to reconcile, 101 in order"},
		// The scan has a HEAD for each of 400 objects.
		{"token reconcile --all --dryrun --scan s3://many", true, 50, "0 to reconcile, 101 in order"},
		{"token reconcile --all --dryrun --root s3://many", true, 32, "0 to reconcile, 101 in order"},
	} {
		t.Run(fmt.Sprintf("%s, on AWS: %t", tt.command, tt.onAWS), func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // a bubble must end empty
				time.Sleep(time.Until(now))   // MinIO checks the date of a signature
				var out strings.Builder
				trips := tripLog{begun: time.Now(), requests: make(map[int]map[string]int)}
				j := tableJob{T: t, minio: m, table: dynalite, via: bubble.Client{Outside: outside, Arrives: trips.note}, stdout: &out}
				if tt.onAWS {
					j.store = s3.New((&meter{minio: m, via: j.via}).client(nil).Options(), withoutListedMetadata)
				}
				code := j.run(strings.Fields(tt.command)...)
				n := trips.now()
				trips.print(t)
				if code != 0 || !strings.Contains(out.String(), tt.says) {
					t.Errorf("exit code %d\n%s", code, out.String()[max(0, out.Len()-300):])
				}
				if n > tt.most {
					t.Errorf("%d round trips in a row, want at most %d", n, tt.most)
				}
			})
		})
	}
}

// createManyScopes gives each scope an object. Half of the scopes are named, and half of each kind have their counter in the table.
func createManyScopes(t *testing.T, client *s3.Client, tables *dynamodb.Client) {
	table, _, err := issuer.InitDynamoDB(t.Context(), tables, "s3fence")
	if err != nil {
		t.Fatal(err)
	}
	bucket, err := site.Remote(client, "many", nil)
	if err != nil {
		t.Fatal(err)
	}
	bucket.Endpoint = site.AWS // a pointer admits the endpoint where it was written, and those in the profile
	at := site.New(site.Site{
		Bucket:  func(context.Context, string) (site.Bucket, error) { return bucket, nil },
		Table:   func(context.Context) (issuer.ExclusiveIssuer, error) { return table, nil },
		Options: engine.Options{Logger: slog.New(slog.DiscardHandler)},
	})
	// The first check of a store takes further round trips.
	if err := engine.New(bucket.Store, nil).CheckStore(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	index := engine.NewFenceIndex() // or each new scope would read the fences of all others
	create := func(ctx context.Context, _, i int) (err error) {
		g := vouched.Guard(bucket.Store, &engine.Options{FenceIndex: index, Owner: engine.Owner{User: "cron"}})
		name := fmt.Sprintf("job%03d", i)
		prefix := "out/" + name + "/"
		at := at
		iss := issuer.ExclusiveIssuer(scope.Counter(bucket.Store))
		if i%2 == 1 {
			at.Chosen = "dynamodb://s3fence"
			iss = table
		}
		if i%4 < 2 {
			_, err = issuer.InitExclusive(ctx, g, iss, name, issuer.ExclusiveOptions{Owns: []string{bucket.Store.URL(prefix)}})
		} else {
			var s scope.Scope
			if s, err = scope.Use(ctx, g, bucket.Store.URL(prefix), scope.UseOptions{Site: &at}); err == nil {
				name = s.Name
				iss, err = at.For(name).Issuer(ctx)
			}
		}
		if err != nil {
			return err
		}
		tok, err := iss.Issue(ctx, name)
		if err == nil {
			_, err = g.Put(ctx, tok, prefix+"k", engine.Bytes(nil), nil)
		}
		return errors.Join(err, g.Release(ctx))
	}
	var numbers []int
	for i := range manyScopes {
		numbers = append(numbers, i)
	}
	for failed, err := range pool.Run(t.Context(), pool.Start, pool.Items(slices.Values(numbers)), func() bool { return true }, create) {
		if err := errors.Join(failed, err); err != nil {
			t.Fatal(err)
		}
	}
}

// withoutListedMetadata drops the parameter with which a listing asks MinIO for metadata.
func withoutListedMetadata(o *s3.Options) {
	drop := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		url := in.Request.(*smithyhttp.Request).URL
		url.RawQuery = strings.TrimSuffix(url.RawQuery, "&metadata=true")
		return next.HandleFinalize(ctx, in)
	}
	o.APIOptions = append(o.APIOptions, func(stack *middleware.Stack) error {
		return stack.Finalize.Add(middleware.FinalizeMiddlewareFunc("withoutListedMetadata", drop), middleware.Before)
	})
}

// A tripLog counts the requests of each round trip, by their kind.
type tripLog struct {
	begun    time.Time
	mu       sync.Mutex
	requests map[int]map[string]int
}

func (l *tripLog) now() int { return int(time.Since(l.begun) / bubble.RoundTrip) }

func (l *tripLog) note(r *http.Request) {
	kind := r.Method + " object"
	if own := ownFolder.FindStringSubmatch(r.URL.Path); own != nil {
		kind = r.Method + " " + own[1]
	} else if _, call, ok := strings.Cut(r.Header.Get("X-Amz-Target"), "."); ok {
		kind = call
	} else if !strings.Contains(r.URL.Path, "/out/") {
		kind = r.Method + " bucket"
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests[l.now()] == nil {
		l.requests[l.now()] = make(map[string]int)
	}
	l.requests[l.now()][kind]++
}

func (l *tripLog) print(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, trip := range slices.Sorted(maps.Keys(l.requests)) {
		t.Log(trip, l.requests[trip])
	}
}
