package probe

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

// left tracks what the run's writes may have left behind.
type left struct {
	mu sync.Mutex
	// landed reports whether any write was, or may have been, applied.
	landed bool
	// versions are the versions named in the store's responses.
	versions []version
	// uploads are the started uploads. pending holds the keys of uploads whose create
	// request got no response.
	uploads []upload
	pending []string
	// live are the keys that have an object, according to the store's responses, oldest first.
	live []string
	// unanswered has, for a key, the error of a write that may still be in flight. A repeat may have succeeded.
	unanswered map[string]error
	// doubts is set while a 404 for a live key is treated as an outage.
	doubts atomic.Bool
}

type upload struct{ key, id string }

type version struct {
	key string
	id  *string
}

// wrote records a write's response.
func (l *left) wrote(key, id string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.landed = l.landed || (!denied(err) && !errors.Is(err, engine.ErrNotSent) && !errors.Is(err, engine.ErrNoBucket))
	if id != "" {
		l.versions = append(l.versions, version{key, &id})
	}
}

// write is [persist] for a request that writes the object at key.
func write[T any](ctx context.Context, p *probe, key string, send func() (T, error)) (T, error) {
	return persist(ctx, p, commits, func() (T, error) {
		v, err := send()
		if inFlight(err) {
			p.left.mu.Lock()
			defer p.left.mu.Unlock()
			if p.left.unanswered == nil {
				p.left.unanswered = map[string]error{}
			}
			p.left.unanswered[key] = err
		}
		return v, err
	})
}

// settled returns an error if a write to key may still be in flight. A check must not delete such a
// key, since that write could create it again, through no fault of the store.
func (l *left) settled(key string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unanswered[key]
}

// A notedStore sends its requests through [persist], and records what they leave behind.
type notedStore struct {
	engine.Store
	p *probe
}

// Put implements engine.Store.
func (s notedStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	res, err := write(ctx, s.p, key, func() (engine.PutResult, error) { return s.Store.Put(ctx, key, req) })
	s.p.left.wrote(key, res.VersionID, err)
	if req.Condition.Absent() {
		err = needsNoObject(err)
	}
	return res, s.p.left.committed(key, req.Condition.Absent(), err)
}

// CreateUpload implements engine.Store.
func (s notedStore) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	up, err := persist(ctx, s.p, stages, func() (engine.Upload, error) {
		s.p.left.beginning(key)
		up, err := s.Store.CreateUpload(ctx, key, req)
		s.p.left.began(key, up.ID, err)
		return up, err
	})
	return up, needsNoObject(err)
}

// CompleteUpload implements engine.Store.
func (s notedStore) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	res, err := write(ctx, s.p, up.Key, func() (engine.PutResult, error) { return s.Store.CompleteUpload(ctx, up, req) })
	s.p.left.wrote(up.Key, res.VersionID, err)
	return res, s.p.left.committed(up.Key, req.Condition.Absent(), err)
}

// DeleteWithin implements engine.Store. A marker that it leaves is a version.
func (s notedStore) DeleteWithin(ctx context.Context, key string, req engine.DeleteRequest) (engine.PutResult, error) {
	if err := s.p.left.settled(key); err != nil {
		return engine.PutResult{}, err
	}
	res, err := persist(ctx, s.p, commits, func() (engine.PutResult, error) { return s.Store.DeleteWithin(ctx, key, req) })
	s.p.left.exists(key, false, err)
	s.p.left.wrote(key, res.VersionID, err)
	return res, err
}

// beginning records an upload before it starts.
func (l *left) beginning(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending = append(l.pending, key)
}

// began records the response to an upload's create request.
func (l *left) began(key, id string, err error) {
	l.wrote(key, "", err)
	if a := judge(err); (a == none && !denied(err)) || a == failed {
		return // the upload may exist
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.Index(l.pending, key)
	l.pending = slices.Delete(l.pending, i, i+1)
	if err == nil {
		l.uploads = append(l.uploads, upload{key, id})
	}
}

// A notedS3 is like notedStore, for requests that bypass the store.
type notedS3 struct {
	S3API
	p *probe
}

// PutObject implements S3API.
func (s notedS3) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := write(ctx, s.p, *in.Key, func() (*s3.PutObjectOutput, error) {
		if body, ok := in.Body.(*strings.Reader); ok {
			_, _ = body.Seek(0, io.SeekStart) // it can't fail
		}
		return s.S3API.PutObject(ctx, in, opts...)
	})
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.p.left.wrote(*in.Key, aws.ToString(id), err)
	return out, s.p.left.committed(*in.Key, in.IfMatch == nil, err)
}

// CopyObject implements S3API.
func (s notedS3) CopyObject(ctx context.Context, in *s3.CopyObjectInput, opts ...func(*s3.Options)) (*s3.CopyObjectOutput, error) {
	out, err := write(ctx, s.p, *in.Key, func() (*s3.CopyObjectOutput, error) { return s.S3API.CopyObject(ctx, in, opts...) })
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.p.left.wrote(*in.Key, aws.ToString(id), err)
	return out, err
}

// DeleteObject implements S3API. A marker that it leaves is a version.
func (s notedS3) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput, opts ...func(*s3.Options)) (*s3.DeleteObjectOutput, error) {
	if err := s.p.left.settled(*in.Key); err != nil && in.VersionId == nil {
		return nil, err
	}
	out, err := persist(ctx, s.p, commits, func() (*s3.DeleteObjectOutput, error) { return s.S3API.DeleteObject(ctx, in, opts...) })
	if err == nil && in.VersionId == nil {
		s.p.left.wrote(*in.Key, aws.ToString(out.VersionId), err)
	}
	s.p.left.exists(*in.Key, false, err)
	return out, s.p.left.checkedAgainstLiveKeys(*in.Key, err)
}

// CreateMultipartUpload implements S3API.
func (s notedS3) CreateMultipartUpload(
	ctx context.Context, in *s3.CreateMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CreateMultipartUploadOutput, error) {
	out, err := persist(ctx, s.p, stages, func() (*s3.CreateMultipartUploadOutput, error) {
		s.p.left.beginning(*in.Key)
		out, err := s.S3API.CreateMultipartUpload(ctx, new(*in), opts...) // middleware may assign to its fields
		id := ""
		if err == nil {
			id = aws.ToString(out.UploadId)
		}
		s.p.left.began(*in.Key, id, err)
		return out, err
	})
	return out, needsNoObject(err)
}

// CompleteMultipartUpload implements S3API.
func (s notedS3) CompleteMultipartUpload(
	ctx context.Context, in *s3.CompleteMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CompleteMultipartUploadOutput, error) {
	out, err := write(ctx, s.p, *in.Key, func() (*s3.CompleteMultipartUploadOutput, error) {
		return s.S3API.CompleteMultipartUpload(ctx, in, opts...)
	})
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.p.left.wrote(*in.Key, aws.ToString(id), err)
	return out, s.p.left.committed(*in.Key, in.IfMatch == nil, err)
}

// call sends one of the SDK's requests that leave nothing behind, through [persist].
func call[In, Out any](ctx context.Context, p *probe, e effect, op func(context.Context, In, ...func(*s3.Options)) (Out, error), in In) (Out, error) {
	return persist(ctx, p, e, func() (Out, error) { return op(ctx, in, once) })
}
