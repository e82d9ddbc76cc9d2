package s3store

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/sdkcall"
)

// Put writes an object, as specified by [engine.Store], in one PUT with a CRC that the
// store checks and keeps, unless the client's RequestChecksumCalculation is "when
// required". Metadata needs lower-case keys; a value that no header can carry is
// [engine.ErrRejected] and not sent. A store may return metadata outside ASCII encoded, as
// RFC 2047 describes. It is sent to AWS in that form, as far as 2 KB allow.
func (s *awsAdapter) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.opts.fill(&req.Headers, &req.SSE, &req.SSEKMSKeyID)
	return s.sendPut(ctx, key, req, s.putObject)
}

func (s *awsAdapter) putObject(ctx context.Context, key string, req engine.PutRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkPut(ctx, key, req); err != nil {
		return engine.PutResult{}, err
	}
	md5, err := s.contentMD5(ctx, opPut, key, req.Body)
	if err != nil {
		return engine.PutResult{}, err
	}
	h := req.Headers
	in := &s3.PutObjectInput{
		Bucket:                  &s.name,
		Key:                     &key,
		Body:                    bodyReader{req.Body.Reader()},
		ContentLength:           aws.Int64(req.Body.Size()),
		ContentType:             optional(h.ContentType),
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
		ChecksumAlgorithm:       types.ChecksumAlgorithm(s.algorithm("CRC32C", putsNeedCRC64)),
		ContentMD5:              optional(md5),
		RequestPayer:            s.payer(),
	}
	if req.Condition.Absent() {
		in.IfNoneMatch = aws.String("*")
	} else {
		in.IfMatch = aws.String(req.Condition.ETag())
	}
	if err := s.checkLimits(ctx, opPut, key, req.Condition.Limit()); err != nil {
		return engine.PutResult{}, err
	}
	c := s.newLimitedCall(ctx, req.Condition.Limit(), form)
	sum := &summed{body: req.Body, algorithm: &in.ChecksumAlgorithm}
	out, err := s.client.PutObject(ctx, in, c.options, expires(h.Expires), signFolded, func(o *s3.Options) {
		if o.RequestChecksumCalculation == aws.RequestChecksumCalculationWhenRequired {
			in.ChecksumAlgorithm = ""
		}
	}, sum.first, sdkcall.Protect)
	if sum.err != nil {
		return engine.PutResult{}, s.notSent(opPut, key, sum.err)
	}
	if err == nil && aws.ToString(out.ETag) == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.failLimited(ctx, opPut, key, err, c, features(req))
		return engine.PutResult{}, err
	}
	return engine.PutResult{
		ETag: *out.ETag, VersionID: aws.ToString(out.VersionId), Date: answerDate(out.ResultMetadata), SSE: string(out.ServerSideEncryption),
	}, nil
}

// inputMetadata returns the metadata for one call's input, as a map that middleware may change.
func (s *awsAdapter) inputMetadata(ctx context.Context, h engine.Headers) map[string]string {
	metadata := make(map[string]string, len(h.Metadata))
	maps.Copy(metadata, encodedMetadata(ctx, s, h.Metadata))
	return metadata
}

// A summed body is read once before it is sent, for its checksum and, over plain HTTP, for the
// hash that is signed. Over TLS the SDK would send the checksum in a trailer instead. A trailer
// can't be signed with a time limit, and it follows the body as one chunk, which MinIO rejects
// above 16 MiB.
type summed struct {
	body engine.Body
	// algorithm points to the input's algorithm, "" for no checksum.
	algorithm *types.ChecksumAlgorithm

	checksum engine.Checksum
	err      error // from reading the body
}

// first is the option for the call that sends the body.
func (s *summed) first(o *s3.Options) {
	algorithm := string(*s.algorithm)
	*s.algorithm = ""
	noDefaultChecksum(o)
	payloadHash(func(ctx context.Context, r *smithyhttp.Request) (string, error) {
		known := hex.EncodeToString(s.body.SHA256())
		if r.IsHTTPS() { // TLS and the checksum protect the body
			known = unsignedPayload
		}
		if algorithm == "" && known != "" {
			return known, nil
		}
		var hash string
		if s.checksum, hash, s.err = sums(ctx, s.body, algorithm, known == ""); s.checksum.Value != "" {
			r.Header.Set(checksumHeader(algorithm), s.checksum.Value)
		}
		return cmp.Or(known, hash), s.err
	})(o)
}

// payloadHash returns an option that signs requests with the hash from the given function.
func payloadHash(of func(context.Context, *smithyhttp.Request) (string, error)) func(*s3.Options) {
	return s3.WithAPIOptions(func(stack *middleware.Stack) error {
		return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("s3fencePayload",
			func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (
				middleware.FinalizeOutput, middleware.Metadata, error,
			) {
				if r, ok := in.Request.(*smithyhttp.Request); ok {
					hash, err := of(ctx, r)
					if err != nil {
						return middleware.FinalizeOutput{}, middleware.Metadata{}, err
					}
					ctx = v4.SetPayloadHash(ctx, hash)
				}
				return next.HandleFinalize(ctx, in)
			}), "ResolveEndpointV2", middleware.After)
	})
}

// expires sets the Expires header to a string; the SDK only takes a time. An empty string
// sets no header.
func expires(v string) func(*s3.Options) {
	return func(o *s3.Options) {
		if v != "" {
			o.APIOptions = append(slices.Clip(o.APIOptions), smithyhttp.SetHeaderValue("Expires", v))
		}
	}
}

func optional(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// tagging is the x-amz-tagging header: a query string.
func tagging(tags map[string]string) string {
	q := make(url.Values, len(tags))
	for k, v := range tags {
		q.Set(k, v)
	}
	return strings.ReplaceAll(q.Encode(), "+", "%20") // Ceph would keep a plus
}
