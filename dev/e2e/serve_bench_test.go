//go:build linux

package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// docs/internals/performance.md has the result for staged parts. These benchmarks need 16 GiB in /dev/shm:
//
//	S3FENCE_SERVERS=minio TMPDIR=/dev/shm go test ./dev/e2e -run - -bench 'Serve|Exclusive|Memory' -benchtime 3x -timeout 2h

// A bench is a MinIO server with one bucket, and a 1 GiB file. Each benchmark has its own,
// so that its uploads are removed with it.
type bench struct {
	*testing.B
	store *servers.Server
	file  string
}

const benchBucket = "bench"

func newBench(b *testing.B) *bench {
	m := serverstest.MinIO(b, &servers.MinIOOptions{Compress: true})
	makeBuckets(b, m, benchBucket)
	saveProfileOn(b, m, benchBucket, 1, engine.Profile{Pass: true, TimeLimited: true, CompletesAfterChange: true, LimitedWrites: true})
	file := filepath.Join(b.TempDir(), "file")
	if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, 1<<30)); err != nil {
		b.Fatal(err)
	}
	return &bench{b, m, file}
}

// serve starts s3fence serve in front of the store.
func (b *bench) serve() (*servers.Server, *os.Process) {
	cmd := program(b, b.store, "serve", "--no-proof=false", "--listen", "127.0.0.1:0",
		"--token", ownerToken(b, b.store, benchBucket, 1).String(), "--sequence-file", b.file+".sequence", "s3://"+benchBucket)
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = cmd.Wait() }) // cancelling the context killed it
	s := &servers.Server{AccessKey: b.store.AccessKey, SecretKey: b.store.SecretKey, Region: b.store.Region}
	if _, err := fmt.Fscanf(out, "serving %s", &s.URL); err != nil {
		b.Fatal(err)
	}
	return s, cmd.Process
}

// cli runs the AWS CLI.
func (b *bench) cli(at *servers.Server, args ...string) error {
	path, err := servers.Client("aws")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(b.Context(), path, args...)
	cmd.Env = append(program(b, at).Env, "AWS_CONFIG_FILE="+b.file+".config")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (b *bench) upload(at *servers.Server, key string) error {
	return b.cli(at, "s3", "cp", "--quiet", b.file, "s3://"+benchBucket+"/"+key)
}

func (b *bench) onePut(at *servers.Server, key string) error {
	return b.cli(at, "s3api", "put-object", "--body", b.file, "--bucket", benchBucket, "--key", key)
}

func (b *bench) download(at *servers.Server, _ string) error {
	return b.cli(at, "s3", "cp", "--quiet", "s3://"+benchBucket+"/large", b.file)
}

// makeFolder creates 2,000 files of 4 KiB, and has the CLI send 16 at once.
func (b *bench) makeFolder() error {
	err := os.Mkdir(b.file+"s", 0o700)
	for n := 0; n < 2000 && err == nil; n++ {
		err = os.WriteFile(fmt.Sprint(b.file, "s/", n), make([]byte, 4<<10), 0o600)
	}
	return errors.Join(err, b.cli(b.store, "configure", "set", "s3.max_concurrent_requests", "16"))
}

func (b *bench) uploadFolder(at *servers.Server, key string) error {
	return b.cli(at, "s3", "cp", "--quiet", "--recursive", b.file+"s", "s3://"+benchBucket+"/"+key)
}

// smallPuts writes 2,000 keys of 4 KiB with aws-sdk-go-v2, 16 at once.
func (b *bench) smallPuts(at *servers.Server, key string) error {
	c, body := serverstest.S3Client(at), make([]byte, 4<<10)
	var all errgroup.Group
	all.SetLimit(16)
	for n := range 2000 {
		all.Go(func() error {
			_, err := c.PutObject(b.Context(), &s3.PutObjectInput{Bucket: new(benchBucket), Key: new(fmt.Sprint(key, "/", n)), Body: bytes.NewReader(body)})
			return err
		})
	}
	return all.Wait()
}

// compare runs do alternately against the store and through a proxy, and reports the median
// ratio.
func (b *bench) compare(proxy *servers.Server, do func(*bench, *servers.Server, string) error) {
	var ratios []float64
	for i := 0; b.Loop(); i++ {
		var took [2]time.Duration
		for _, n := range []int{i % 2, 1 - i%2} {
			began := time.Now()
			if err := do(b, []*servers.Server{b.store, proxy}[n], rand.Text()); err != nil {
				b.Fatal(err)
			}
			took[n] = time.Since(began)
		}
		ratios = append(ratios, float64(took[1])/float64(took[0]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "x-direct")
	b.Logf("ratios %.2f", ratios)
}

// BenchmarkServe measures the gateway, and versitygw as a proxy that guards nothing.
func BenchmarkServe(b *testing.B) {
	for _, w := range []struct {
		name   string
		do     func(*bench, *servers.Server, string) error
		before func(*bench) error
	}{
		{name: "parts", do: (*bench).upload},
		{name: "KMS", do: (*bench).upload, before: func(b *bench) error {
			return b.cli(b.store, "s3api", "put-bucket-encryption", "--bucket", benchBucket, "--server-side-encryption-configuration",
				`{"Rules":[{"ApplyServerSideEncryptionByDefault":{"SSEAlgorithm":"aws:kms","KMSMasterKeyID":"s3fence-key"}}]}`)
		}},
		{name: "PUT", do: (*bench).onePut},
		{name: "download", do: (*bench).download, before: func(b *bench) error { return b.upload(b.store, "large") }},
		{name: "small, CLI", do: (*bench).uploadFolder, before: (*bench).makeFolder},
		{name: "small, Go", do: (*bench).smallPuts},
	} {
		prepared := func(tb *testing.B) *bench {
			b := newBench(tb)
			if w.before != nil {
				if err := w.before(b); err != nil {
					b.Fatal(err)
				}
			}
			return b
		}
		b.Run(w.name+"/s3fence", func(tb *testing.B) {
			b := prepared(tb)
			proxy, _ := b.serve()
			b.compare(proxy, w.do)
		})
		b.Run(w.name+"/versitygw", func(tb *testing.B) {
			b := prepared(tb)
			m := b.store
			b.compare(serverstest.Versitygw(b, "s3", "--endpoint", m.URL, "--access", m.AccessKey, "--secret", m.SecretKey, "--use-path-style"), w.do)
		})
	}
}

// BenchmarkMemory reports the peak of serve under 16 uploads of 1 GiB at once, half of them
// in parts and half in one PUT.
func BenchmarkMemory(tb *testing.B) {
	b := newBench(tb)
	proxy, process := b.serve()
	for b.Loop() {
		var all errgroup.Group
		for range 8 {
			all.Go(func() error { return b.upload(proxy, rand.Text()+".zeros") })
			all.Go(func() error { return b.onePut(proxy, rand.Text()+".zeros") })
		}
		if err := all.Wait(); err != nil {
			b.Fatal(err)
		}
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", process.Pid))
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	if _, serr := fmt.Sscan(peak, &kib); serr != nil {
		b.Fatal(errors.Join(err, serr))
	}
	b.ReportMetric(kib/1024, "peak-MiB")
}
