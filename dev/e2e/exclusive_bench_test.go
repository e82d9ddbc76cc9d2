//go:build linux

package e2e

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// BenchmarkExclusive measures serve in an exclusive scope, against the same client going directly.
func BenchmarkExclusive(tb *testing.B) {
	for _, w := range []struct {
		name string
		// before prepares a folder, the same way as do then reaches it. It is not timed.
		before, do func(*bench, *servers.Server, string) error
	}{
		{"parts", nil, (*bench).upload},
		{"deletes, CLI", (*bench).smallPuts, func(b *bench, at *servers.Server, key string) error {
			return b.cli(at, "s3", "rm", "--quiet", "--recursive", "s3://"+benchBucket+"/"+key)
		}},
		{"deletes, Go", (*bench).smallPuts, (*bench).smallDeletes},
		{"deletes, Go batches", (*bench).smallPuts, (*bench).batchDeletes},
		{"replace, CLI", (*bench).smallPuts, (*bench).uploadFolder},
		{"replace, Go", (*bench).smallPuts, (*bench).smallReplacements},
	} {
		tb.Run(w.name, func(tb *testing.B) {
			b := newBench(tb)
			if err := b.makeFolder(); err != nil {
				b.Fatal(err)
			}
			gateway, _ := b.serve()
			ways := []*servers.Server{b.store, gateway}
			var ratios []float64
			for i := 0; b.Loop(); i++ {
				var took [2]time.Duration
				for _, n := range []int{i % 2, 1 - i%2} {
					var err error
					key := rand.Text()
					if w.before != nil {
						err = w.before(b, ways[n], key)
					}
					began := time.Now()
					if err = errors.Join(err, w.do(b, ways[n], key)); err != nil {
						b.Fatal(err)
					}
					took[n] = time.Since(began)
				}
				ratios = append(ratios, float64(took[1])/float64(took[0]))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "x-direct")
			b.Logf("ratios %.2f", ratios)
		})
	}
}

// eachSmall calls do for the keys of smallPuts, 16 at once.
func eachSmall(folder string, do func(key *string) error) error {
	var all errgroup.Group
	all.SetLimit(16)
	for n := range 2000 {
		all.Go(func() error { return do(new(fmt.Sprint(folder, "/", n))) })
	}
	return all.Wait()
}

func (b *bench) smallDeletes(at *servers.Server, folder string) error {
	c := serverstest.S3Client(at)
	return eachSmall(folder, func(key *string) error {
		_, err := c.DeleteObject(b.Context(), &s3.DeleteObjectInput{Bucket: new(benchBucket), Key: key})
		return err
	})
}

func (b *bench) batchDeletes(at *servers.Server, folder string) error {
	var batch []types.ObjectIdentifier
	for n := range 2000 {
		batch = append(batch, types.ObjectIdentifier{Key: new(fmt.Sprint(folder, "/", n))})
	}
	for keys := range slices.Chunk(batch, 1000) {
		out, err := serverstest.S3Client(at).DeleteObjects(b.Context(), &s3.DeleteObjectsInput{Bucket: new(benchBucket), Delete: &types.Delete{Objects: keys}})
		if err != nil {
			return err
		}
		if len(out.Errors) > 0 {
			return errors.New(*out.Errors[0].Message)
		}
	}
	return nil
}

// smallReplacements replaces the keys of smallPuts. Through the gateway it makes plain PUTs. At the
// store it makes the requests that the guard needs: a HEAD, and a presigned PUT with If-Match.
func (b *bench) smallReplacements(at *servers.Server, folder string) error {
	if at != b.store {
		return b.smallPuts(at, folder)
	}
	c, body := serverstest.S3Client(at), make([]byte, 4<<10)
	presigner := s3.NewPresignClient(c)
	return eachSmall(folder, func(key *string) error {
		head, err := c.HeadObject(b.Context(), &s3.HeadObjectInput{Bucket: new(benchBucket), Key: key})
		if err != nil {
			return err
		}
		signed, err := presigner.PresignPutObject(b.Context(), &s3.PutObjectInput{Bucket: new(benchBucket), Key: key, IfMatch: head.ETag})
		if err != nil {
			return err
		}
		r, err := http.NewRequestWithContext(b.Context(), signed.Method, signed.URL, bytes.NewReader(body))
		if err != nil {
			return err
		}
		r.Header = signed.SignedHeader
		resp, err := c.Options().HTTPClient.Do(r)
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
		return errors.Join(err, resp.Body.Close())
	})
}
