package gateway_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

const salesContext = "eyJ0ZWFtIjoic2FsZXMifQ==" // {"team":"sales"}

// A contextDemandingStore has a KMS key whose policy demands salesContext.
type contextDemandingStore struct {
	engine.Store
	encrypted, staged atomic.Int64
}

func (s *contextDemandingStore) check(key, sse, sseContext string) error {
	if sse == "" && sseContext == "" {
		return nil
	}
	if sse != "aws:kms" || sseContext != salesContext {
		return fmt.Errorf("%w: %s with %q and the context %q", engine.ErrDenied, key, sse, sseContext)
	}
	if engine.IsOwn(key) {
		s.staged.Add(1)
	} else {
		s.encrypted.Add(1)
	}
	return nil
}

func (s *contextDemandingStore) Put(ctx context.Context, key string, r engine.PutRequest) (engine.PutResult, error) {
	if err := s.check(key, r.SSE, r.SSEKMSContext); err != nil {
		return engine.PutResult{}, err
	}
	return s.Store.Put(ctx, key, r)
}

func (s *contextDemandingStore) CreateUpload(ctx context.Context, key string, r engine.UploadRequest) (engine.Upload, error) {
	if err := s.check(key, r.SSE, r.SSEKMSContext); err != nil {
		return engine.Upload{}, err
	}
	return s.Store.CreateUpload(ctx, key, r)
}

// Settings are like those of AWS, where uploads are staged unless the profile allows otherwise.
func (s *contextDemandingStore) Settings(ctx context.Context) (engine.Settings, error) {
	settings, err := s.Store.Settings(ctx)
	settings.CompletesAfterChange = false
	return settings, err
}

func TestEveryWriteHasItsEncryptionContext(t *testing.T) {
	t.Parallel()
	for _, direct := range []bool{true, false} {
		w := localFixture(t)
		store := &contextDemandingStore{Store: w.store}
		w.store = store
		w.profile = func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, UniqueETags: true, CompletesAfterChange: direct}, nil
		}
		o := w.owner(t)
		put := func(key, body string) error {
			return ok(o.put(key, body, func(in *s3.PutObjectInput) {
				in.ServerSideEncryption = types.ServerSideEncryptionAwsKms
				in.SSEKMSEncryptionContext = new(salesContext)
			}))
		}
		encrypts := func(what string, err error) {
			t.Helper()
			if n := store.encrypted.Swap(0); err != nil || n != 1 {
				t.Errorf("%s, direct %t: %d requests had the context: %v", what, direct, n, err)
			}
		}
		encrypts("a folder marker", put("marker/", ""))
		for _, size := range []int{1, rules.MinRandomPartsSize, 9 << 20} {
			key := fmt.Sprint(size)
			body := strings.Repeat("x", size)
			encrypts("a PUT of "+key, put(key, body))
			encrypts("a copy of "+key, ok(o.CopyObject(t.Context(), &s3.CopyObjectInput{
				Bucket: o.bucket, Key: new("copy" + key), CopySource: new(w.bucket + "/" + key),
				ServerSideEncryption: types.ServerSideEncryptionAwsKms, SSEKMSEncryptionContext: new(salesContext),
			})))
			encrypts("an upload of "+key, o.inOnePart("upload"+key, body, func(in *s3.CreateMultipartUploadInput) {
				in.ServerSideEncryption = types.ServerSideEncryptionAwsKms
				in.SSEKMSEncryptionContext = new(salesContext)
			}))
		}
		if staged := store.staged.Load(); (staged == 0) != direct {
			t.Errorf("direct %t: %d staged objects had the context", direct, staged)
		}
	}
}
