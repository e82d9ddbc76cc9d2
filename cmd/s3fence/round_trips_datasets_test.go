package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/bubble"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// withDatasetMeter runs test on the fake clock, with the bucket "events" of a MinIO.
func withDatasetMeter(t *testing.T, test func(m *meter)) {
	tier.Second(t)
	minio := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	if _, err := serverstest.S3Client(minio).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new("events")}); err != nil {
		t.Fatal(err)
	}
	proven.At(t, minio, "events", minio.URL)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": minio.AccessKey, "AWS_SECRET_ACCESS_KEY": minio.SecretKey, "AWS_REGION": minio.Region, "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ENDPOINT_URL": minio.URL, "GOMEMLIMIT": "off",
	} {
		t.Setenv(name, value)
	}
	outside := bubble.Outside(t)
	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // a bubble must end empty
		time.Sleep(time.Until(now))   // MinIO checks the date of a signature
		m := &meter{T: t, minio: minio}
		m.via = bubble.Client{Outside: outside, Arrives: m.arrives}
		test(m)
	})
}

// tripsUnder runs a command as on AWS, and returns the round trips from its first request for a key under prefix to its
// last one. That leaves out the claim, which may wait for the next second.
func tripsUnder(m *meter, prefix string, args ...string) int {
	m.Helper()
	var mu sync.Mutex
	var first, last time.Time
	timed := &meter{T: m.T, minio: m.minio, via: m.via}
	timed.via.Arrives = func(r *http.Request) {
		m.arrives(r)
		mu.Lock()
		defer mu.Unlock()
		if strings.HasPrefix(r.URL.Path, "/events/"+prefix) {
			last = time.Now()
			first = cmp.Or(first, last)
		}
	}
	timed.command(nil, args...)
	mu.Lock()
	defer mu.Unlock()
	if first.IsZero() {
		m.Errorf("%q sent no request under %s", args, prefix)
	}
	return 1 + int(last.Sub(first)/meteredLatency)
}

// smallFiles returns a directory with n files.
func smallFiles(t *testing.T, n int) string {
	dir := t.TempDir()
	for i := range n {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte("content"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestRoundTripsOfPublishing(t *testing.T) {
	withDatasetMeter(t, func(m *meter) {
		const dataset = "s3://events/set"
		scope := "--scope=" + dataset + "/"
		time.Sleep(5 * time.Minute) // gc keeps files from the future, and MinIO's clock runs while the fake one stands still
		m.command(nil, "publish", scope, smallFiles(m.T, 1), dataset)
		cycle := func(files int, flags ...string) (publish, get, gc int) {
			publish = tripsUnder(m, "set/data/", append([]string{"publish", scope, smallFiles(m.T, files), dataset}, flags...)...)
			get = tripsUnder(m, "set/data/", append([]string{"publish", "get", dataset, m.TempDir()}, flags...)...)
			m.command(nil, "publish", scope, smallFiles(m.T, 1), dataset)
			gc = tripsUnder(m, "set/data/", append([]string{"publish", "gc", "--keep=0", dataset}, flags...)...)
			return publish, get, gc
		}
		publish, get, gc := cycle(100)
		m.atMost("round trips to publish 100 files", publish, 3)
		m.atMost("round trips to get them", get, 3)
		m.atMost("round trips to remove them", gc, 6)
		if publish, get, gc = cycle(10, "--concurrency=1"); min(publish, get, gc) < 10 {
			m.Errorf("10 files, one at a time, take %d, %d and %d round trips", publish, get, gc)
		}
	})
}

func TestRoundTripsOfAdopting(t *testing.T) {
	withDatasetMeter(t, func(m *meter) {
		const scope = "--scope=s3://events/old/"
		m.command(nil, "claim", scope)
		adopt := func(objects int, flags ...string) int {
			prefix := fmt.Sprintf("old/%d/", objects)
			var puts errgroup.Group
			for i := range objects {
				puts.Go(func() error { return putEvent(m.Context(), m.client(nil), fmt.Sprint(prefix, i)) })
			}
			if err := puts.Wait(); err != nil {
				m.Fatal(err)
			}
			return tripsUnder(m, prefix, append([]string{"adopt", "-r", scope, "s3://events/" + prefix}, flags...)...)
		}
		m.atMost("round trips to adopt 100 objects", adopt(100), 20)
		if trips := adopt(5, "--concurrency=1"); trips < 25 {
			m.Errorf("5 objects, one at a time, take %d round trips", trips)
		}
	})
}

func TestRoundTripsOfFolderMarkers(t *testing.T) {
	withDatasetMeter(t, func(m *meter) {
		o, err := s3fence.Own(m.Context(), m.client(nil), "s3://events/table/", &s3fence.Options{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			m.Fatal(err)
		}
		_, took := m.measure("", func() { err = markLikeArrow(o, "table/", 100) })
		if err := o.Finish(err); err != nil {
			m.Fatal(err)
		}
		m.atMost("round trips, of which 39 are needed without s3fence", int(took/meteredLatency), 56)
	})
}

// markLikeArrow sends the requests with which pyarrow's write_dataset creates the prefixes of its partitions.
func markLikeArrow(o *s3fence.Owner, table string, partitions int) error {
	const threads = 8
	bucket := new("events")
	var all errgroup.Group
	all.SetLimit(threads)
	for i := range partitions {
		all.Go(func() error {
			time.Sleep(time.Duration(i%threads) * meteredLatency / 100) // threads are never quite in step
			_, err := o.Client().HeadBucket(o.Context(), &s3.HeadBucketInput{Bucket: bucket})
			for _, key := range []string{table, fmt.Sprintf("%sp=%d/", table, i)} {
				if err == nil {
					_, err = o.Client().PutObject(o.Context(), &s3.PutObjectInput{Bucket: bucket, Key: &key, ContentType: new("application/x-directory")})
				}
			}
			return err
		})
	}
	return all.Wait()
}
