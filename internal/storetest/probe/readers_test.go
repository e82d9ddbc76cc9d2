package probe_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/probe"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A starving store lets a write in only when nobody has read for a moment, like a MinIO cluster.
type starving struct {
	*liar
	reads atomic.Int64
}

func (s *starving) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	s.reads.Add(1)
	return s.liar.Head(ctx, key, opts)
}

func (s *starving) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.reads.Add(1)
	return s.liar.Get(ctx, key, opts)
}

func (s *starving) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	for range 100 {
		before := s.reads.Load()
		time.Sleep(20 * latency)
		if s.reads.Load() == before {
			return s.liar.Put(ctx, key, req)
		}
	}
	return engine.PutResult{}, errors.New("the lock was never free")
}

func TestReadersLetTheWriterIn(t *testing.T) {
	bubble(t, "quick", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: &starving{liar: l}, Remove: l.remove}, &probe.Options{Quick: true})
		if err != nil || r.Verdict != probe.Pass {
			t.Errorf("verdict %q: %v", r.Verdict, err)
		}
	})
}

// A tearing store has slow writes, and shows no metadata in the last moment of each.
type tearing struct {
	*liar
	torn sync.Map
}

func (s *tearing) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := s.liar.Head(ctx, key, opts)
	if _, torn := s.torn.Load(key); torn {
		obj.Metadata = nil
	}
	return obj, err
}

func (s *tearing) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	time.Sleep(200 * latency)
	s.torn.Store(key, true)
	defer s.torn.Delete(key)
	time.Sleep(latency)
	return s.liar.Put(ctx, key, req)
}

func TestReadersStayForASlowWrite(t *testing.T) {
	bubble(t, "quick", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: &tearing{liar: l}, Remove: l.remove}, &probe.Options{Quick: true})
		if c := got(r, "head-not-torn"); err != nil || c.Verdict != probe.Fail {
			t.Errorf("%+v: %v", c, err)
		}
	})
}

// A tear is rare, so the store test of a first use looks for it as often on a slow store as on a fast one.
func TestFirstUseMakesAllOverwrites(t *testing.T) {
	bubble(t, "slow", func(t *testing.T) {
		l := newLiar(lies{gap: 20 * latency})
		r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, &probe.Options{Quick: true, TimeLimited: true})
		if c := got(r, "head-not-torn"); err != nil || !strings.HasSuffix(c.Got, "during 100 overwrites") {
			t.Errorf("%+v: %v", c, err)
		}
	})
}

// MinIO's lock is found if a proxy hides either the lock or MinIO.
func TestReadersOnMinIO(t *testing.T) {
	const property = "writes-pass-readers"
	for name, c := range map[string]struct {
		buffers, disguises bool
		says               string
	}{
		"downloads are buffered": {buffers: true, says: "MinIO keeps a write waiting"},
		"its headers are gone":   {disguises: true, says: "a write was kept waiting"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			direct := serverstest.S3Client(serverstest.SharedMinIO(t))
			b := bucket(t, direct)
			client := s3.New(direct.Options(), func(o *s3.Options) {
				o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
					resp, err := direct.Options().HTTPClient.Do(r)
					if err != nil {
						return nil, err
					}
					if c.disguises {
						resp.Header.Del("x-minio-error-code")
					}
					if c.buffers {
						defer resp.Body.Close()
						var body []byte
						body, err = io.ReadAll(resp.Body)
						resp.Body = io.NopCloser(bytes.NewReader(body))
					}
					return resp, err
				})
			})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r, err := probe.Run(ctx, probe.Target{Store: front.Unseal(s3store.New(client, b, nil)), S3: client, Bucket: b}, &probe.Options{
				Quick: true,
				Checked: func(c probe.Check) {
					if c.Property == property {
						cancel()
					}
				},
			})
			check := got(r, property)
			profile := r.Profile("here", b)
			if !strings.Contains(check.Got, c.says) || profile.WritesPassReaders {
				t.Errorf("%+v, %v", check, err)
			}
			mustBeEmpty(t, direct, b)
		})
	}
}
