package main

import (
	"fmt"
	"log/slog"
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

// withMinIOMeter runs test on the fake clock, with the bucket "events" of a MinIO.
func withMinIOMeter(t *testing.T, test func(m *meter)) {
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

func TestRoundTripsOfFolderMarkers(t *testing.T) {
	withMinIOMeter(t, func(m *meter) {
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
