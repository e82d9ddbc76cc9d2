//go:build unix

package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/endpoint"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// startSignals lets a bubble start a job. The first use of os/signal starts goroutines, which must not belong to a bubble.
func startSignals() {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGUSR1)
	signal.Stop(caught)
}

// tripsBeforeJob returns how many round trips a run makes in a row before its job starts. at is as for [meter.client].
func (j tableJob) tripsBeforeJob(at *string, args ...string) int {
	j.Helper()
	listener, _ := bubble.Listen()
	replaceDuring(j.T, &endpoint.OpenListener, func(context.Context, string, bool) (net.Listener, string, error) { return listener, bubble.URL, nil })
	started := filepath.Join(j.TempDir(), "started")
	begun := time.Now()
	var trips atomic.Int64
	j.via.Arrives = func(r *http.Request) {
		if _, err := os.Stat(started); err != nil {
			trips.Store(int64(time.Since(begun) / bubble.RoundTrip))
			j.Log(trips.Load(), r.Method, r.URL.Path, r.URL.Query().Get("prefix"), r.Header.Get("X-Amz-Target"))
		}
	}
	j.store = (&meter{T: j.T, minio: j.minio, via: j.via}).client(at)
	j.succeeds(slices.Concat([]string{"run"}, args, []string{"--", "touch", started})...)
	return int(trips.Load())
}

// With -v, this test lists the requests of each round trip, and prints the figures in docs/internals/performance.md.
func TestRoundTripsOfRunWithSeveralURLs(t *testing.T) {
	tier.Second(t)
	m := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	dynalite := serverstest.Dynalite(t, nil)
	for _, bucket := range []string{"events", "reports"} {
		if _, err := serverstest.S3Client(m).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket}); err != nil {
			t.Fatal(err)
		}
		proven.At(t, m, bucket, m.URL)
	}
	if _, _, err := issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(dynalite), "s3fence"); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": m.AccessKey, "AWS_SECRET_ACCESS_KEY": m.SecretKey, "AWS_REGION": m.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": m.URL, "AWS_ENDPOINT_URL_DYNAMODB": dynalite.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	startSignals()

	inTable := []string{"--issuer=dynamodb://s3fence"}
	for name, tt := range map[string]struct {
		at    *string
		flags []string
	}{"aws-bucket": {}, "aws-table": {nil, inTable}, "minio-bucket": {&m.URL, nil}, "minio-table": {&m.URL, inTable}} {
		t.Run(name, func(t *testing.T) {
			outside := bubble.Outside(t)
			now := time.Now()
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Minute) // a bubble must end empty
				time.Sleep(time.Until(now))   // MinIO checks the date of a signature
				j := tableJob{t, m, dynalite, bubble.Client{Outside: outside}, t.Output(), nil, nil}
				with := func(prefixes ...string) (args []string) {
					for _, prefix := range prefixes {
						args = append(args, fmt.Sprintf("s3://%s/%s/", prefix, name))
					}
					return append(args, tt.flags...)
				}
				j.tripsBeforeJob(tt.at, with("events/other", "reports/other")...) // the buckets are in use
				for _, scopes := range []string{"new", "existing"} {
					one := j.tripsBeforeJob(tt.at, with("events/alone")...)
					three := j.tripsBeforeJob(tt.at, with("events/sales", "events/summary", "reports/totals")...)
					t.Logf("%s scopes: %d round trips with one URL, and %d with three", scopes, one, three)
					if 2*three > 3*one {
						t.Errorf("%s scopes: three URLs take more than 1.5 times as long as one", scopes)
					}
				}
			})
		})
	}
}
