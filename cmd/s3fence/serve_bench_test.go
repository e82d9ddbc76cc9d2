package gateway_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// A target is where a client sends its requests: MinIO, or a gateway in front of it.
type target struct {
	*servers.Server
	client *s3.Client
	bucket string
}

// benchmark runs one client against the store and through a gateway, by turns, and reports
// the median of the ratios. docs/gateway.md has the command and the results.
func benchmark(b *testing.B, w *world, do func(at target, key string)) {
	m, o := serverstest.SharedMinIO(b), w.owner(b)
	through := &servers.Server{URL: o.url, AccessKey: o.key.Access, SecretKey: o.key.Secret, Region: m.Region}
	targets := [2]target{{m, serverstest.S3Client(m), w.bucket}, {through, serverstest.S3Client(through), w.bucket}}
	var ratios []float64
	for i := 0; b.Loop(); i++ {
		var took [2]time.Duration
		for _, n := range []int{i % 2, 1 - i%2} {
			key, began := fmt.Sprint(i, "-", n), time.Now()
			do(targets[n], key)
			took[n] = time.Since(began)
			if err := w.store.Delete(b.Context(), key); err != nil {
				b.Fatal(err)
			}
		}
		ratios = append(ratios, float64(took[1])/float64(took[0]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "x-direct")
}

// BenchmarkLarge moves 1 GiB with the AWS CLI.
func BenchmarkLarge(b *testing.B) {
	m := serverstest.SharedMinIO(b)
	program, err := servers.Client("aws")
	if err != nil {
		b.Fatal(err)
	}
	file := filepath.Join(b.TempDir(), "file")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 1<<30)); err != nil {
		b.Fatal(err)
	}
	cli := func(b *testing.B, at target, args ...string) {
		cmd := exec.CommandContext(b.Context(), program, append(args, "--endpoint-url", at.URL, "--region", at.Region)...)
		cmd.Env = append(os.Environ(), "AWS_ACCESS_KEY_ID="+at.AccessKey, "AWS_SECRET_ACCESS_KEY="+at.SecretKey, "AWS_SESSION_TOKEN=")
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
	}
	ordinary := minioWorld(b, m, openLocal(b), true)
	for name, w := range map[string]*world{"parts, staged": ordinary, "parts, KMS": kmsWorld(b, m)} {
		b.Run(name, func(b *testing.B) {
			benchmark(b, w, func(at target, key string) { cli(b, at, "s3", "cp", "--quiet", file, "s3://"+at.bucket+"/"+key) })
		})
	}
	b.Run("one PUT", func(b *testing.B) {
		benchmark(b, ordinary, func(at target, key string) {
			cli(b, at, "s3api", "put-object", "--body", file, "--bucket", at.bucket, "--key", key)
		})
	})
	b.Run("download", func(b *testing.B) {
		url := "s3://" + ordinary.bucket + "/get"
		cli(b, target{Server: m}, "s3", "cp", "--quiet", file, url)
		benchmark(b, ordinary, func(at target, _ string) { cli(b, at, "s3", "cp", "--quiet", url, file+".got") })
	})
}

// BenchmarkSmallPuts writes 2,000 new keys with aws-sdk-go-v2, 16 at once.
func BenchmarkSmallPuts(b *testing.B) {
	body := make([]byte, 4<<10)
	benchmark(b, minioWorld(b, serverstest.SharedMinIO(b), openLocal(b), true), func(at target, key string) {
		inParallel(b, 16, 2000, func(n int) error {
			_, err := at.client.PutObject(b.Context(), &s3.PutObjectInput{Bucket: &at.bucket, Key: aws.String(fmt.Sprint(key, "s/", n)), Body: bytes.NewReader(body)})
			return err
		})
	})
}

// inParallel runs do for each number below n.
func inParallel(b *testing.B, atOnce, n int, do func(int) error) {
	var wg sync.WaitGroup
	room := make(chan struct{}, atOnce)
	for i := range n {
		room <- struct{}{}
		wg.Go(func() {
			defer func() { <-room }()
			if err := do(i); err != nil {
				b.Error(err)
			}
		})
	}
	wg.Wait()
}
