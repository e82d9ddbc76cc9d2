package s3store

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

var errNoUploadID = errors.New("the store responded without an upload id")

// CreateUpload begins a multipart upload, as specified by [engine.Store]. It refuses
// what Put refuses, before it sends anything. With a Checksum, the object gets a
// full-object checksum with that algorithm, unless the client's
// RequestChecksumCalculation is "when required". Without one, requests carry no
// checksum, whatever the client's configuration, since either all requests of an upload
// must have one or none may.
func (s *awsAdapter) CreateUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	s.opts.fill(&req.Headers, &req.SSE, &req.SSEKMSKeyID)
	return retryOnQuirk(s.bucket, func() (engine.Upload, error) { return s.createUpload(ctx, key, req) })
}

func (s *awsAdapter) createUpload(ctx context.Context, key string, req engine.UploadRequest) (engine.Upload, error) {
	if err := s.checkUpload(ctx, key, req); err != nil {
		return engine.Upload{}, err
	}
	req.Checksum = s.algorithm(req.Checksum, uploadsNeedCRC64)
	h := req.Headers
	in := &s3.CreateMultipartUploadInput{
		Bucket:                  &s.name,
		Key:                     &key,
		ContentType:             new(cmp.Or(h.ContentType, "application/octet-stream")), // the SDK's default for a PUT
		ContentEncoding:         optional(h.ContentEncoding),
		ContentDisposition:      optional(h.ContentDisposition),
		ContentLanguage:         optional(h.ContentLanguage),
		CacheControl:            optional(h.CacheControl),
		WebsiteRedirectLocation: optional(h.WebsiteRedirect),
		StorageClass:            types.StorageClass(h.StorageClass),
		ACL:                     types.ObjectCannedACL(h.ACL),
		Metadata:                s.inputMetadata(ctx, h),
		ServerSideEncryption:    types.ServerSideEncryption(req.SSE),
		SSEKMSKeyId:             optional(req.SSEKMSKeyID),
		SSEKMSEncryptionContext: optional(req.SSEKMSContext),
		Tagging:                 optional(tagging(req.Tags)),
		ChecksumAlgorithm:       types.ChecksumAlgorithm(req.Checksum),
		RequestPayer:            s.payer(),
	}
	if req.Checksum != "" {
		in.ChecksumType = types.ChecksumTypeFullObject
	}
	c := s.newCall(ctx)
	out, err := s.client.CreateMultipartUpload(ctx, in, c.options, expires(h.Expires), signFolded, func(o *s3.Options) {
		if o.RequestChecksumCalculation == aws.RequestChecksumCalculationWhenRequired {
			req.Checksum = ""
			in.ChecksumAlgorithm = ""
			in.ChecksumType = ""
		}
	}, sdkcall.Protect)
	if err == nil && aws.ToString(out.UploadId) == "" {
		err = errNoUploadID
	}
	if err != nil {
		_, err = s.fail(opCreate, key, err, c, uploadFeatures(req))
		return engine.Upload{}, err
	}
	return engine.Upload{
		Key: key, ID: *out.UploadId, Checksum: req.Checksum,
		// Stores that do not know the checksum type still accept the algorithm.
		Composite: req.Checksum != "" && out.ChecksumType != types.ChecksumTypeFullObject,
	}, nil
}

// noDefaultChecksum stops the SDK from adding a checksum to an upload without one.
func noDefaultChecksum(o *s3.Options) {
	o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
}

// UploadPart sends one part, as specified by [engine.Store].
func (s *awsAdapter) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	return retryOnQuirk(s.bucket, func() (engine.Part, error) { return s.uploadPart(ctx, up, number, body) })
}

func (s *awsAdapter) uploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	if err := s.checkPart(ctx, opPart, up, number); err != nil {
		return engine.Part{}, err
	}
	digest, err := s.contentMD5(ctx, opPart, up.Key, body)
	if err != nil {
		return engine.Part{}, err
	}
	in := &s3.UploadPartInput{
		Bucket: &s.name, Key: &up.Key, UploadId: &up.ID, PartNumber: aws.Int32(int32(number)),
		Body: bodyReader{body.Reader()}, ContentLength: aws.Int64(body.Size()), ContentMD5: optional(digest),
		ChecksumAlgorithm: types.ChecksumAlgorithm(up.Checksum), RequestPayer: s.payer(),
	}
	c := s.newCall(ctx)
	sum := &summed{body: body, algorithm: &in.ChecksumAlgorithm}
	out, err := s.client.UploadPart(ctx, in, c.options, sum.first)
	if sum.err != nil {
		return engine.Part{}, s.notSent(opPart, up.Key, sum.err)
	}
	if err == nil && aws.ToString(out.ETag) == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.fail(opPart, up.Key, err, c, "multipart upload")
		return engine.Part{}, err
	}
	// Use the checksum of what was sent, whatever the store returns.
	if sums, ok := s3.GetComputedInputChecksumsMetadata(out.ResultMetadata); ok && sum.checksum.Value == "" {
		sum.checksum = partChecksum(up, sums.ComputedChecksums[up.Checksum])
	}
	return engine.Part{Number: number, ETag: *out.ETag, Size: body.Size(), Checksum: sum.checksum, SSE: string(out.ServerSideEncryption)}, nil
}

func partChecksum(up engine.Upload, value string) engine.Checksum {
	if up.Checksum == "" || value == "" {
		return engine.Checksum{}
	}
	return engine.Checksum{Algorithm: up.Checksum, Value: value}
}

// CopyPart copies a part from another object, as specified by [engine.Store]. A missing
// source is [engine.ErrNotFound]. The part's Size is the size of the source's range, or 0
// if the whole source was copied, since the response does not include it. MinIO can't
// copy into an upload that has a Checksum.
func (s *awsAdapter) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	if err := s.checkCopy(ctx, up, number, src); err != nil {
		return engine.Part{}, err
	}
	return s.sendPartCopy(ctx, s, src, func(ifMatch string) (engine.Part, string, error) { return s.copyPart(ctx, up, number, src, ifMatch) })
}

func (s *awsAdapter) copyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource, ifMatch string) (engine.Part, string, error) {
	in := &s3.UploadPartCopyInput{
		Bucket: &s.name, Key: &up.Key, UploadId: &up.ID, PartNumber: aws.Int32(int32(number)),
		CopySource: aws.String(s3text.CopySource(s.name, src.Key, src.VersionID)), CopySourceIfMatch: optional(ifMatch), RequestPayer: s.payer(),
	}
	if src.Size > 0 {
		in.CopySourceRange = aws.String(fmt.Sprintf("bytes=%d-%d", src.Offset, src.Offset+src.Size-1))
	}
	c := s.newCall(ctx)
	out, err := s.client.UploadPartCopy(ctx, in, c.options, sdkcall.Protect)
	if err == nil && (out.CopyPartResult == nil || aws.ToString(out.CopyPartResult.ETag) == "") {
		err = errNoETag
	}
	if err != nil {
		_, err = s.fail(opCopy, up.Key, err, c, "UploadPartCopy with x-amz-copy-source-if-match")
		return engine.Part{}, "", err
	}
	res := out.CopyPartResult
	value := aws.ToString(map[string]*string{
		"CRC32": res.ChecksumCRC32, "CRC32C": res.ChecksumCRC32C, "CRC64NVME": res.ChecksumCRC64NVME,
	}[up.Checksum])
	return engine.Part{Number: number, ETag: *res.ETag, Size: src.Size, Checksum: partChecksum(up, value)}, aws.ToString(out.CopySourceVersionId), nil
}

// AbortUpload discards an upload, as specified by [engine.Store].
func (s *awsAdapter) AbortUpload(ctx context.Context, up engine.Upload) error {
	if err := s.checkPart(ctx, opAbort, up, 1); err != nil {
		return err
	}
	return s.sendAbort(ctx, up, s.abort)
}

func (s *awsAdapter) abort(ctx context.Context, up engine.Upload) error {
	c := s.newCall(ctx)
	_, err := s.client.AbortMultipartUpload(ctx, &s3.AbortMultipartUploadInput{
		Bucket: &s.name, Key: &up.Key, UploadId: &up.ID, RequestPayer: s.payer(),
	}, c.options)
	if err != nil {
		_, err = s.fail(opAbort, up.Key, err, c, "multipart upload")
	}
	return err
}

// Uploads yields what the store lists, as specified by [engine.Store], in no
// particular order. Unless an upload's key equals the prefix, MinIO lists it only if
// it began after the server started.
func (s *awsAdapter) Uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return s.uploadsUnder(ctx, prefix, s.uploads)
}

// uploads yields what the store lists under one prefix.
func (s *awsAdapter) uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return func(yield func(engine.Upload, error) bool) {
		in := &s3.ListMultipartUploadsInput{
			Bucket: &s.name, Prefix: optional(prefix), EncodingType: types.EncodingTypeUrl, RequestPayer: s.payer(),
		}
		for {
			c := s.newCall(ctx)
			out, err := s.client.ListMultipartUploads(ctx, in, c.options)
			if err == nil && aws.ToString(out.Bucket) == "" {
				err = errNoListing
			}
			var next, id string
			if err == nil && aws.ToBool(out.IsTruncated) {
				next = decodeKey(out.EncodingType, out.NextKeyMarker)
				id = aws.ToString(out.NextUploadIdMarker)
				if next == aws.ToString(in.KeyMarker) && id == aws.ToString(in.UploadIdMarker) {
					err = errNoMarker
				}
			}
			if err != nil {
				_, err = s.fail(opUploads, prefix, err, c, "")
				yield(engine.Upload{}, err)
				return
			}
			for _, u := range out.Uploads {
				up := engine.Upload{
					Key: decodeKey(out.EncodingType, u.Key), ID: aws.ToString(u.UploadId), Initiated: aws.ToTime(u.Initiated),
				}
				err := s.checkContext(ctx, opUploads, prefix)
				if err != nil {
					up = engine.Upload{}
				}
				if !yield(up, err) || err != nil {
					return
				}
			}
			if !aws.ToBool(out.IsTruncated) {
				return
			}
			in.KeyMarker = &next
			in.UploadIdMarker = &id
		}
	}
}

// StreamPart sends one part from a reader that is read once, as specified by
// [engine.Store]. Its payload is signed if the reader knows its hash. Otherwise
// it is unsigned, since signing would read the bytes twice. Over TLS the connection
// protects them, and the MD5 is compared with the ETag if the ETag is an MD5.
//
// If the bucket requires Content-MD5, the store's first rejection is returned as
// [engine.ErrConflict], so that the caller sends the part again. From then on, StreamPart
// returns [engine.ErrUnsupported] without reading r.
func (s *awsAdapter) StreamPart(ctx context.Context, up engine.Upload, number int, r io.Reader, size int64) (engine.Part, error) {
	if err := s.checkPart(ctx, opPart, up, number); err != nil {
		return engine.Part{}, err
	}
	if s.has(needsMD5) {
		return engine.Part{}, fmt.Errorf("stream a part of %s: %w: the bucket needs its MD5 first", s.URL(up.Key), engine.ErrUnsupported)
	}
	body := &sentBody{r: io.LimitReader(r, size)}
	hash := unsignedPayload
	if known := engine.HashOf(r); known != nil {
		hash = hex.EncodeToString(known)
	} else if !s.opts.UniqueETags { // otherwise the ETag is not an MD5
		body.sum = md5.New()
	}
	c := s.newCall(ctx)
	out, err := s.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: &s.name, Key: &up.Key, UploadId: &up.ID, PartNumber: aws.Int32(int32(number)),
		Body: body, ContentLength: &size, RequestPayer: s.payer(),
	}, c.options, noDefaultChecksum, payloadHash(func(context.Context, *smithyhttp.Request) (string, error) { return hash, nil }))
	if err == nil && aws.ToString(out.ETag) == "" {
		err = errNoETag
	}
	if bad := body.failed(); bad != nil {
		return engine.Part{}, errors.Join(engine.ErrRejected, bad)
	}
	if err != nil {
		_, err = s.fail(opPart, up.Key, err, c, "multipart upload")
		if errors.As(err, new(quirkError)) {
			err = fmt.Errorf("%w: %v", engine.ErrConflict, err)
		}
		return engine.Part{}, err
	}
	if got := strings.Trim(*out.ETag, `"`); body.sum != nil && out.SSEKMSKeyId == nil && len(got) == 2*md5.Size && got != hex.EncodeToString(body.sum.Sum(nil)) {
		return engine.Part{}, fmt.Errorf("part %d of %s: %w: %w", number, s.URL(up.Key), engine.ErrConflict, engine.NotMD5Error{ETag: *out.ETag})
	}
	return engine.Part{Number: number, ETag: *out.ETag, Size: size, SSE: string(out.ServerSideEncryption)}, nil
}

// A sentBody hashes the bytes that are sent and records any read error.
type sentBody struct {
	r   io.Reader
	sum hash.Hash // nil if not needed
	mu  sync.Mutex
	err error
}

func (b *sentBody) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if b.sum != nil {
		b.sum.Write(p[:n])
	}
	if err != nil && err != io.EOF {
		b.mu.Lock()
		b.err = err
		b.mu.Unlock()
	}
	return n, err
}

func (b *sentBody) failed() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}
