package s3store

import (
	"context"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// CompleteUpload turns the upload into the object, as specified by [engine.Store]. A store
// may return 200 before the outcome is known, and put an error into the body. If its code rejects
// the condition, the parts or the upload id, it counts as that rejection. Any other such
// response, or a truncated one, leaves the outcome unknown. The result's SSE stays empty:
// minio-go does not return it.
func (s *minioAdapter) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	return s.sendComplete(ctx, up, req, s.completeUpload)
}

func (s *minioAdapter) completeUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkComplete(ctx, up, req); err != nil {
		return engine.PutResult{}, err
	}
	req.Checksum = wholeChecksum(up, req)
	c, err := s.readyFor(ctx, opComplete, up.Key, req.Condition.Limit(), form)
	if err != nil {
		return engine.PutResult{}, err
	}
	parts := make([]minio.CompletePart, len(req.Parts))
	for i, p := range req.Parts {
		parts[i] = minio.CompletePart{PartNumber: p.Number, ETag: s3text.Unquote(p.ETag)}
		switch p.Checksum.Algorithm {
		case "CRC32":
			parts[i].ChecksumCRC32 = p.Checksum.Value
		case "CRC32C":
			parts[i].ChecksumCRC32C = p.Checksum.Value
		case "CRC64NVME":
			parts[i].ChecksumCRC64NVME = p.Checksum.Value
		case "SHA1":
			parts[i].ChecksumSHA1 = p.Checksum.Value
		case "SHA256":
			parts[i].ChecksumSHA256 = p.Checksum.Value
		}
	}
	h := setHeaders{}
	if req.Checksum.Value != "" {
		h[checksumHeader(req.Checksum.Algorithm)] = req.Checksum.Value
		h["x-amz-checksum-type"] = "FULL_OBJECT"
	}
	if s.opts.RequestPayer {
		h[requestPayer] = "requester"
	}
	opts := minio.PutObjectOptions{ServerSideEncryption: h}
	setCondition(&opts, req.Condition)
	var info minio.UploadInfo
	err = s.once(ctx, c, func(ctx context.Context) (err error) {
		ctx, cancel := c.withCancel(ctx)
		defer cancel()
		info, err = s.core.CompleteMultipartUpload(ctx, s.name, up.Key, up.ID, parts, opts)
		return withCompletionStatus(err)
	})
	if err == nil && info.ETag == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.failLimited(ctx, opComplete, up.Key, err, c, completeFeatures(req))
		return engine.PutResult{}, err
	}
	return engine.PutResult{ETag: s3text.Quote(info.ETag), VersionID: info.VersionID, Date: c.date}, nil
}

// withCompletionStatus gives a rejection inside a 200 its usual status. minio-go reports it without one.
func withCompletionStatus(err error) error {
	resp := minio.ToErrorResponse(err)
	status, rejected := sdkerr.CompletionStatus(resp.Code)
	if !rejected || resp.StatusCode > http.StatusOK {
		return err
	}
	resp.StatusCode = status
	return resp
}
