package endpoint

import (
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/bounded"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Buckets opens the buckets of a gateway.
type Buckets struct {
	Open  func(ctx context.Context, name string) (site.Bucket, error)
	Guard func(ctx context.Context, name string) (*engine.Guard, error)
}

func forwarder(b site.Bucket, name string) http.RoundTripper {
	if b.Client == nil {
		return gateway.FromStore(front.Seal(b.Store))
	}
	return newPublicForwarder(b, name)
}

// Add adds a bucket to o, unless that has it.
func (bs Buckets) Add(ctx context.Context, o *gateway.Options, name string, readOnly bool) error {
	if _, ok := o.Buckets[name]; ok {
		return nil
	}
	if strings.HasSuffix(name, "--x-s3") || strings.HasSuffix(name, "--xa-s3") {
		return usage.Errorf("the gateway can't serve the directory bucket %s: use a general purpose bucket", name)
	}
	b, err := bs.Open(ctx, name)
	if err != nil {
		return err
	}
	g, err := bs.Guard(ctx, name)
	if err == nil {
		o.Buckets[name] = gateway.Bucket{Guard: (*guard.Guard)(g), Forward: forwarder(b, name), ReadOnly: readOnly}
	}
	return err
}

// AddReads adds the buckets of --read-bucket to o, which has those that are written.
func (bs Buckets) AddReads(ctx context.Context, o *gateway.Options, urls []string) error {
	buckets, err := ParseReads(urls)
	if err != nil {
		return err
	}
	for _, bucket := range buckets {
		if err := bs.Add(ctx, o, bucket, true); err != nil {
			return err
		}
	}
	return nil
}

// ParseReads returns the buckets that the URLs of --read-bucket name.
func ParseReads(urls []string) (buckets []string, err error) {
	for _, url := range urls {
		bucket, prefix, err := s3text.ParseURL(url)
		if err != nil {
			return nil, usage.Errorf("--read-bucket: %w", err)
		}
		if prefix != "" {
			return nil, usage.Errorf("--read-bucket %s has a prefix, but programs could read the whole bucket: name s3://%s", url, bucket)
		}
		buckets = append(buckets, bucket)
	}
	return buckets, nil
}

// maxOtherBuckets is how many buckets Others keeps open.
const maxOtherBuckets = 1024

// Others returns gateway.Options.OtherBucket, for programs that may read every bucket.
func (bs Buckets) Others() func(context.Context, string) (gateway.Bucket, error) {
	var mu sync.Mutex
	var open bounded.Map[string, gateway.Bucket]
	return func(ctx context.Context, name string) (gateway.Bucket, error) {
		mu.Lock()
		b, ok := open.Get(name)
		mu.Unlock()
		if ok {
			return b, nil
		}
		at, err := bs.Open(ctx, name)
		if err != nil {
			return b, err
		}
		b = gateway.Bucket{Guard: (*guard.Guard)(engine.New(at.Store, nil)), Forward: forwarder(at, name)}
		mu.Lock()
		defer mu.Unlock()
		open.Put(name, b, maxOtherBuckets)
		return b, nil
	}
}
