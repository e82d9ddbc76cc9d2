package s3store

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// CreateUpload begins a multipart upload, as specified by [engine.Store]. It refuses what
// Put refuses, before it sends anything. With a Checksum, the object gets a full-object
// checksum with that algorithm; without one, the parts have the SHA-256 of the signature.
func (s *minioAdapter) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	s.opts.fill(&req.Headers, &req.SSE, &req.SSEKMSKeyID)
	return retryOnQuirk(s.bucket, func() (engine.Upload, error) { return s.createUpload(ctx, key, req) })
}

func (s *minioAdapter) createUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	if err := s.checkUpload(ctx, key, req); err != nil {
		return engine.Upload{}, err
	}
	req.Checksum = s.algorithm(req.Checksum, uploadsNeedCRC64)
	if err := s.checkExpires(opCreate, key, req.Headers); err != nil {
		return engine.Upload{}, err
	}
	c, err := s.ready(ctx, opCreate, key)
	if err != nil {
		return engine.Upload{}, err
	}
	opts, extra := s.headerOptions(ctx, req.Headers, req.SSE, req.SSEKMSKeyID, req.SSEKMSContext, req.Tags)
	if req.Checksum != "" {
		extra["x-amz-checksum-algorithm"] = req.Checksum
		extra["x-amz-checksum-type"] = "FULL_OBJECT"
	}
	var id string
	err = s.once(ctx, c, func(ctx context.Context) (err error) {
		id, err = s.core.NewMultipartUpload(ctx, s.name, key, opts)
		return err
	})
	if err == nil && id == "" {
		err = errNoUploadID
	}
	if err != nil {
		_, err = s.fail(opCreate, key, err, c, uploadFeatures(req))
		return engine.Upload{}, err
	}
	return engine.Upload{Key: key, ID: id, Checksum: req.Checksum}, nil
}

// UploadPart sends one part, as specified by [engine.Store].
func (s *minioAdapter) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	return retryOnQuirk(s.bucket, func() (engine.Part, error) { return s.uploadPart(ctx, up, number, body) })
}

func (s *minioAdapter) uploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	if err := s.checkPart(ctx, opPart, up, number); err != nil {
		return engine.Part{}, err
	}
	c, err := s.ready(ctx, opPart, up.Key)
	if err != nil {
		return engine.Part{}, err
	}
	sum, payload, err := sums(ctx, body, up.Checksum, s.plain() || up.Checksum == "")
	if err != nil {
		return engine.Part{}, s.notSent(opPart, up.Key, err)
	}
	digest, err := s.contentMD5(ctx, opPart, up.Key, body)
	if err != nil {
		return engine.Part{}, err
	}
	h := http.Header{}
	if sum.Value != "" {
		h.Set(checksumHeader(sum.Algorithm), sum.Value)
	}
	if s.opts.RequestPayer {
		h.Set(requestPayer, "requester")
	}
	p, err := s.core.PutObjectPart(c.watch(ctx), s.name, up.Key, up.ID, number, unseekable(body), body.Size(),
		minio.PutObjectPartOptions{Md5Base64: digest, Sha256Hex: payload, CustomHeader: h, DisableContentSha256: true})
	if err == nil && p.ETag == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.fail(opPart, up.Key, err, c, "multipart upload")
		return engine.Part{}, err
	}
	return engine.Part{Number: number, ETag: s3text.Quote(p.ETag), Size: body.Size(), Checksum: sum, SSE: c.sse}, nil
}

// CopyPart copies a part from another object, as specified by [engine.Store]. A missing
// source is [engine.ErrNotFound]. The part's Size is the size of the source's range, or 0
// if the whole source was copied, since the response does not include it. MinIO can't
// copy into an upload that has a Checksum.
func (s *minioAdapter) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	if err := s.checkCopy(ctx, up, number, src); err != nil {
		return engine.Part{}, err
	}
	return s.sendPartCopy(ctx, s, src, func(ifMatch string) (engine.Part, string, error) { return s.copyPart(ctx, up, number, src, ifMatch) })
}

func (s *minioAdapter) copyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource, ifMatch string) (engine.Part, string, error) {
	c, err := s.ready(ctx, opCopy, up.Key)
	if err != nil {
		return engine.Part{}, "", err
	}
	h := map[string]string{"x-amz-copy-source": s3text.CopySource(s.name, src.Key, src.VersionID)} // minio-go's own header omits the version
	if ifMatch != "" {
		h["x-amz-copy-source-if-match"] = ifMatch
	}
	if s.opts.RequestPayer {
		h[requestPayer] = "requester"
	}
	size := src.Size
	if size == 0 {
		size = -1 // no range
	}
	var p minio.CompletePart
	err = s.once(ctx, c, func(ctx context.Context) (err error) {
		p, err = s.core.CopyObjectPart(ctx, s.name, src.Key, s.name, up.Key, up.ID, number, src.Offset, size, h)
		return err
	})
	if err == nil && p.ETag == "" { // for example an error in the body of a 200
		err = errNoETag
	}
	if err != nil {
		_, err = s.fail(opCopy, up.Key, err, c, "UploadPartCopy with x-amz-copy-source-if-match")
		return engine.Part{}, "", err
	}
	value := map[string]string{
		"CRC32": p.ChecksumCRC32, "CRC32C": p.ChecksumCRC32C, "CRC64NVME": p.ChecksumCRC64NVME,
	}[up.Checksum]
	return engine.Part{Number: number, ETag: s3text.Quote(p.ETag), Size: src.Size, Checksum: partChecksum(up, value)}, c.copied, nil
}

// AbortUpload discards an upload, as specified by [engine.Store].
func (s *minioAdapter) AbortUpload(ctx context.Context, up engine.Upload) error {
	if err := s.checkPart(ctx, opAbort, up, 1); err != nil {
		return err
	}
	return s.sendAbort(ctx, up, s.abort)
}

func (s *minioAdapter) abort(ctx context.Context, up engine.Upload) error {
	c, err := s.ready(ctx, opAbort, up.Key)
	if err != nil {
		return err
	}
	err = s.once(ctx, c, func(ctx context.Context) error {
		return s.core.AbortMultipartUpload(ctx, s.name, up.Key, up.ID)
	})
	if err != nil {
		return s.failUnpaid(opAbort, up.Key, err, c, "multipart upload")
	}
	return nil
}
