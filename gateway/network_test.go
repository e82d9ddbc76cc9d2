package gateway_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/faultproxy"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// reach lets the world's owners reach m through a proxy, until the test ends. A Guard tries for
// minutes to release its permit, and by then the proxy's port may be another test's.
func (w *world) reach(t *testing.T, m *servers.Server, network *faultproxy.Proxy) {
	var ended atomic.Bool
	t.Cleanup(func() { ended.Store(true) })
	options := serverstest.S3Client(serverstest.At(m, network.URL())).Options()
	options.HTTPClient = awshttp.NewBuildableClient().WithDialerOptions(func(d *net.Dialer) {
		d.Control = func(string, string, syscall.RawConn) error {
			if ended.Load() {
				return errors.New("the test has ended")
			}
			return nil
		}
	})
	client := s3.New(options)
	w.store = s3store.New(client, w.bucket, nil)
	w.forward = s3store.NewForwarder(client, w.bucket, nil)
}

// An endingStore is minio-go's store until its test ends, for the reason that [world.reach] gives.
// minio-go's PUT also reads os.Stdout, which the examples replace once the tests have ended.
type endingStore struct {
	*s3store.MinIOStore
	mu    sync.RWMutex
	ended bool
}

func untilTestEnds(t *testing.T, store *s3store.MinIOStore) *endingStore {
	s := &endingStore{MinIOStore: store}
	t.Cleanup(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ended = true
	})
	return s
}

func (s *endingStore) Put(ctx context.Context, key string, r guard.PutRequest) (guard.PutResult, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ended {
		return guard.PutResult{}, guard.ErrDenied
	}
	return s.MinIOStore.Put(ctx, key, r)
}

func (s *endingStore) Get(ctx context.Context, key string, o guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.ended {
		return guard.Object{}, nil, guard.ErrDenied
	}
	return s.MinIOStore.Get(ctx, key, o)
}
