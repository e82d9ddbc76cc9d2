package s3store

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// CompleteUpload turns the upload into the object, as specified by [engine.Store]. A store
// may return 200 before the outcome is known, and put an error into the body. If its code rejects
// the condition, the parts or the upload id, it counts as that rejection. Any other such
// response, or a truncated one, leaves the outcome unknown.
func (s *awsAdapter) CompleteUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest) (engine.PutResult, error) {
	return s.sendComplete(ctx, up, req, s.completeUpload)
}

func (s *awsAdapter) completeUpload(ctx context.Context, up engine.Upload, req engine.CompleteRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkComplete(ctx, up, req); err != nil {
		return engine.PutResult{}, err
	}
	req.Checksum = wholeChecksum(up, req)
	parts := make([]types.CompletedPart, len(req.Parts))
	for i, p := range req.Parts {
		parts[i] = types.CompletedPart{PartNumber: aws.Int32(int32(p.Number)), ETag: &req.Parts[i].ETag}
		switch p.Checksum.Algorithm {
		case "CRC32":
			parts[i].ChecksumCRC32 = &req.Parts[i].Checksum.Value
		case "CRC32C":
			parts[i].ChecksumCRC32C = &req.Parts[i].Checksum.Value
		case "CRC64NVME":
			parts[i].ChecksumCRC64NVME = &req.Parts[i].Checksum.Value
		case "SHA1":
			parts[i].ChecksumSHA1 = &req.Parts[i].Checksum.Value
		case "SHA256":
			parts[i].ChecksumSHA256 = &req.Parts[i].Checksum.Value
		}
	}
	in := &s3.CompleteMultipartUploadInput{
		Bucket: &s.name, Key: &up.Key, UploadId: &up.ID, RequestPayer: s.payer(),
		MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	}
	if req.Checksum.Value != "" {
		in.ChecksumType = types.ChecksumTypeFullObject
		switch req.Checksum.Algorithm {
		case "CRC32":
			in.ChecksumCRC32 = &req.Checksum.Value
		case "CRC32C":
			in.ChecksumCRC32C = &req.Checksum.Value
		case "CRC64NVME":
			in.ChecksumCRC64NVME = &req.Checksum.Value
		}
	}
	if req.Condition.Absent() {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = aws.String(req.Condition.ETag())
	}
	if err := s.checkLimits(ctx, opComplete, up.Key, req.Condition.Limit()); err != nil {
		return engine.PutResult{}, err
	}
	c := s.newLimitedCall(ctx, req.Condition.Limit(), form)
	out, err := s.client.CompleteMultipartUpload(ctx, in, c.options, s3.WithAPIOptions(sdkerr.RestoreCompletionStatus), sdkcall.Protect)
	if err == nil && aws.ToString(out.ETag) == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.failLimited(ctx, opComplete, up.Key, err, c, completeFeatures(req))
		return engine.PutResult{}, err
	}
	return engine.PutResult{
		ETag: *out.ETag, VersionID: aws.ToString(out.VersionId), Date: answerDate(out.ResultMetadata), SSE: string(out.ServerSideEncryption),
	}, nil
}
