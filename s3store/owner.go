package s3store

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/guard"
)

// An ownerClient adds the expected bucket owner to each request. It sets the inputs,
// since a client that wraps the SDK's may drop per-call options.
type ownerClient struct {
	client S3API
	owner  *string
}

var _ S3API = ownerClient{}

// HeadObject implements S3API.
func (c ownerClient) HeadObject(ctx context.Context, in *s3.HeadObjectInput, opts ...func(*s3.Options)) (*s3.HeadObjectOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.HeadObject(ctx, in, opts...)
}

// GetObject implements S3API.
func (c ownerClient) GetObject(ctx context.Context, in *s3.GetObjectInput, opts ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.GetObject(ctx, in, opts...)
}

// PutObject implements S3API.
func (c ownerClient) PutObject(ctx context.Context, in *s3.PutObjectInput, opts ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.PutObject(ctx, in, opts...)
}

// GetObjectTagging implements S3API.
func (c ownerClient) GetObjectTagging(ctx context.Context, in *s3.GetObjectTaggingInput, opts ...func(*s3.Options)) (*s3.GetObjectTaggingOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.GetObjectTagging(ctx, in, opts...)
}

// ListObjectsV2 implements S3API.
func (c ownerClient) ListObjectsV2(ctx context.Context, in *s3.ListObjectsV2Input, opts ...func(*s3.Options)) (*s3.ListObjectsV2Output, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.ListObjectsV2(ctx, in, opts...)
}

// ListObjectVersions implements S3API.
func (c ownerClient) ListObjectVersions(ctx context.Context, in *s3.ListObjectVersionsInput, opts ...func(*s3.Options)) (*s3.ListObjectVersionsOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.ListObjectVersions(ctx, in, opts...)
}

// CreateMultipartUpload implements S3API.
func (c ownerClient) CreateMultipartUpload(
	ctx context.Context, in *s3.CreateMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CreateMultipartUploadOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.CreateMultipartUpload(ctx, in, opts...)
}

// UploadPart implements S3API.
func (c ownerClient) UploadPart(ctx context.Context, in *s3.UploadPartInput, opts ...func(*s3.Options)) (*s3.UploadPartOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.UploadPart(ctx, in, opts...)
}

// UploadPartCopy implements S3API.
func (c ownerClient) UploadPartCopy(ctx context.Context, in *s3.UploadPartCopyInput, opts ...func(*s3.Options)) (*s3.UploadPartCopyOutput, error) {
	in.ExpectedBucketOwner = c.owner
	in.ExpectedSourceBucketOwner = c.owner
	return c.client.UploadPartCopy(ctx, in, opts...)
}

// CompleteMultipartUpload implements S3API.
func (c ownerClient) CompleteMultipartUpload(
	ctx context.Context, in *s3.CompleteMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.CompleteMultipartUploadOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.CompleteMultipartUpload(ctx, in, opts...)
}

// AbortMultipartUpload implements S3API.
func (c ownerClient) AbortMultipartUpload(
	ctx context.Context, in *s3.AbortMultipartUploadInput, opts ...func(*s3.Options),
) (*s3.AbortMultipartUploadOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.AbortMultipartUpload(ctx, in, opts...)
}

// ListMultipartUploads implements S3API.
func (c ownerClient) ListMultipartUploads(
	ctx context.Context, in *s3.ListMultipartUploadsInput, opts ...func(*s3.Options),
) (*s3.ListMultipartUploadsOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.ListMultipartUploads(ctx, in, opts...)
}

// DeleteObject implements S3API.
func (c ownerClient) DeleteObject(ctx context.Context, in *s3.DeleteObjectInput, opts ...func(*s3.Options)) (*s3.DeleteObjectOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.DeleteObject(ctx, in, opts...)
}

// GetBucketVersioning implements S3API.
func (c ownerClient) GetBucketVersioning(
	ctx context.Context, in *s3.GetBucketVersioningInput, opts ...func(*s3.Options),
) (*s3.GetBucketVersioningOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.GetBucketVersioning(ctx, in, opts...)
}

// GetBucketEncryption implements S3API.
func (c ownerClient) GetBucketEncryption(
	ctx context.Context, in *s3.GetBucketEncryptionInput, opts ...func(*s3.Options),
) (*s3.GetBucketEncryptionOutput, error) {
	in.ExpectedBucketOwner = c.owner
	return c.client.GetBucketEncryption(ctx, in, opts...)
}

// expectedOwner is the header for [Options.ExpectedBucketOwner], and expectedSourceOwner
// is its equivalent for a copy's source.
const (
	expectedOwner       = "X-Amz-Expected-Bucket-Owner"
	expectedSourceOwner = "X-Amz-Source-Expected-Bucket-Owner"
)

// owned adds the expected bucket owner to a request from minio-go, which has no option
// for it. It signs the request again with the same timestamp, since S3 rejects unsigned
// x-amz-* headers.
func owned(r *http.Request, creds aws.Credentials, owner string) (*http.Request, error) {
	out := r.Clone(r.Context())
	out.Header.Set(expectedOwner, owner)
	if out.Header.Get("X-Amz-Copy-Source") != "" {
		out.Header.Set(expectedSourceOwner, owner)
	}
	authorization := out.Header.Get("Authorization")
	if authorization == "" {
		return out, nil // anonymous
	}
	const what = "it can't carry the expected owner of the bucket"
	key, region, err := parseAuthorization(authorization)
	if err != nil {
		return nil, refusedFor(what, err)
	}
	if key != creds.AccessKeyID {
		return nil, otherKey()
	}
	payload := out.Header.Get(payloadHeader)
	if payload == "" || strings.HasPrefix(payload, "STREAMING-") {
		return nil, refusedFor(what, errors.New("its body is not signed as a whole"))
	}
	at := signedAt(out.Header)
	out.Header.Del("Authorization")
	sign := toSign(out)
	if err := signer().SignHTTP(r.Context(), creds, sign, payload, "s3", region, at); err != nil {
		return nil, &unsignable{guard.ErrNotSent, err}
	}
	out.Header.Set("Authorization", sign.Header.Get("Authorization"))
	return out, nil
}
