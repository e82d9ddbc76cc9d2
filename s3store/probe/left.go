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

	"github.com/s3fence/s3fence/guard"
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
	l.landed = l.landed || (!denied(err) && !errors.Is(err, guard.ErrNotSent) && !errors.Is(err, guard.ErrNoBucket))
	if id != "" {
		l.versions = append(l.versions, version{key, &id})
	}
}

// A notedStore paces its writes, and records what they leave behind.
type notedStore struct {
	guard.Store
	left *left
}

// Put implements guard.Store.
func (s notedStore) Put(ctx context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	res, err := paced(ctx, func() (guard.PutResult, error) { return s.Store.Put(ctx, key, req) })
	s.left.wrote(key, res.VersionID, err)
	if req.Condition.Absent() {
		err = needsNoObject(err)
	}
	return res, s.left.committed(key, req.Condition.Absent(), err)
}

// CreateUpload implements guard.Store.
func (s notedStore) CreateUpload(ctx context.Context, key string, req guard.UploadRequest) (guard.Upload, error) {
	s.left.beginning(key)
	up, err := s.Store.CreateUpload(ctx, key, req)
	s.left.began(key, up.ID, err)
	return up, needsNoObject(err)
}

// CompleteUpload implements guard.Store.
func (s notedStore) CompleteUpload(ctx context.Context, up guard.Upload, req guard.CompleteRequest) (guard.PutResult, error) {
	res, err := paced(ctx, func() (guard.PutResult, error) { return s.Store.CompleteUpload(ctx, up, req) })
	s.left.wrote(up.Key, res.VersionID, err)
	return res, s.left.committed(up.Key, req.Condition.Absent(), err)
}

// DeleteWithin implements guard.LimitedDeleter. A marker that it leaves is a version.
func (s notedStore) DeleteWithin(ctx context.Context, key string, req guard.DeleteRequest) (guard.PutResult, error) {
	d, ok := s.Store.(guard.LimitedDeleter)
	if !ok {
		return guard.PutResult{}, errNoLimitedDeletes
	}
	res, err := paced(ctx, func() (guard.PutResult, error) { return d.DeleteWithin(ctx, key, req) })
	s.left.exists(key, false, err)
	s.left.wrote(key, res.VersionID, err)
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
	left *left
}

// PutObject implements S3API.
func (s notedS3) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	out, err := paced(ctx, func() (*s3.PutObjectOutput, error) {
		if body, ok := in.Body.(*strings.Reader); ok {
			_, _ = body.Seek(0, io.SeekStart) // it can't fail
		}
		return s.S3API.PutObject(ctx, in, opts...)
	})
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.left.wrote(*in.Key, aws.ToString(id), err)
	return out, s.left.committed(*in.Key, in.IfMatch == nil, err)
}

// CopyObject implements S3API.
func (s notedS3) CopyObject(ctx context.Context, in *s3.CopyObjectInput, opts ...func(*s3.Options)) (*s3.CopyObjectOutput, error) {
	out, err := paced(ctx, func() (*s3.CopyObjectOutput, error) { return s.S3API.CopyObject(ctx, in, opts...) })
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.left.wrote(*in.Key, aws.ToString(id), err)
	return out, err
}

// DeleteObject implements S3API. A marker that it leaves is a version.
func (s notedS3) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput, opts ...func(*s3.Options)) (*s3.DeleteObjectOutput, error) {
	out, err := paced(ctx, func() (*s3.DeleteObjectOutput, error) { return s.S3API.DeleteObject(ctx, in, opts...) })
	if err == nil && in.VersionId == nil {
		s.left.wrote(*in.Key, aws.ToString(out.VersionId), err)
	}
	s.left.exists(*in.Key, false, err)
	return out, s.left.doubted(*in.Key, err)
}

// CreateMultipartUpload implements S3API.
func (s notedS3) CreateMultipartUpload(ctx context.Context, in *s3.CreateMultipartUploadInput, opts ...func(*s3.Options)) (*s3.CreateMultipartUploadOutput, error) {
	s.left.beginning(*in.Key)
	out, err := s.S3API.CreateMultipartUpload(ctx, in, opts...)
	id := ""
	if err == nil {
		id = aws.ToString(out.UploadId)
	}
	s.left.began(*in.Key, id, err)
	return out, needsNoObject(err)
}

// CompleteMultipartUpload implements S3API.
func (s notedS3) CompleteMultipartUpload(ctx context.Context, in *s3.CompleteMultipartUploadInput, opts ...func(*s3.Options)) (*s3.CompleteMultipartUploadOutput, error) {
	out, err := paced(ctx, func() (*s3.CompleteMultipartUploadOutput, error) {
		return s.S3API.CompleteMultipartUpload(ctx, in, opts...)
	})
	var id *string
	if err == nil {
		id = out.VersionId
	}
	s.left.wrote(*in.Key, aws.ToString(id), err)
	return out, s.left.committed(*in.Key, in.IfMatch == nil, err)
}
