package s3store

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// setHeaders sets headers for which minio-go has no option. It poses as an encryption setting,
// the only option that may write headers.
type setHeaders map[string]string

// Type implements encrypt.ServerSide.
func (s setHeaders) Type() encrypt.Type { return encrypt.S3 }

// Marshal implements encrypt.ServerSide.
func (s setHeaders) Marshal(h http.Header) {
	for k, v := range s {
		h.Set(k, v)
	}
}

// contextReader ends when its context does, since hashing a large body takes a while.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// headerOptions returns the options of a write for everything except the bytes, and a
// map for setting more headers.
func (s *minioAdapter) headerOptions(
	ctx context.Context, h engine.Headers, sse, sseKey, sseContext string, tagged map[string]string,
) (minio.PutObjectOptions, setHeaders) {
	extra := setHeaders{}
	opts := minio.PutObjectOptions{
		ContentType:             h.ContentType,
		ContentEncoding:         h.ContentEncoding,
		ContentDisposition:      h.ContentDisposition,
		ContentLanguage:         h.ContentLanguage,
		CacheControl:            h.CacheControl,
		WebsiteRedirectLocation: h.WebsiteRedirect,
		StorageClass:            h.StorageClass,
		UserMetadata:            make(map[string]string, len(h.Metadata)),
		ServerSideEncryption:    extra,
	}
	for k, v := range encodedMetadata(ctx, s, h.Metadata) {
		// Add the prefix, since minio-go treats a key such as content-type as the header
		// of that name.
		opts.UserMetadata["x-amz-meta-"+k] = v
	}
	for k, v := range map[string]string{
		"Expires":                      h.Expires, // minio-go only takes a time
		"x-amz-acl":                    h.ACL,
		"x-amz-server-side-encryption": sse,
		"x-amz-server-side-encryption-aws-kms-key-id": sseKey,
		"x-amz-server-side-encryption-context":        sseContext,
		// Avoid UserTags: minio-go silently drops all of them if one is invalid.
		"x-amz-tagging": tagging(tagged),
	} {
		if v != "" {
			extra[k] = v
		}
	}
	if s.opts.RequestPayer {
		extra[requestPayer] = "requester"
	}
	return opts, extra
}

func setCondition(opts *minio.PutObjectOptions, c engine.Condition) {
	if c.Absent() {
		opts.SetMatchETagExcept("*")
	} else {
		opts.SetMatchETag(s3text.Unquote(c.ETag())) // minio-go adds the quotes
	}
}

// checkExpires refuses what minio-go could not read back: if Expires is not a time, HEAD
// and GET of the whole object fail.
func (s *minioAdapter) checkExpires(o op, key string, h engine.Headers) error {
	if h.Expires == "" {
		return nil
	}
	if _, err := time.Parse(http.TimeFormat, h.Expires); err != nil {
		return s.reject(o, key, fmt.Errorf("expires %q: minio-go can only read objects whose Expires has the form %s", h.Expires, http.TimeFormat))
	}
	return nil
}

// sums computes the checksums of a body for the headers, and if signed is set also the hash
// for the signature.
//
// They are computed first instead of by minio-go's signing of each chunk: its reader for
// that has a data race in Close, and not every store decodes aws-chunked.
func sums(ctx context.Context, body engine.Body, algorithm string, signed bool) (sum engine.Checksum, payload string, err error) {
	crc := engine.Checksum{Algorithm: algorithm}.NewHash()
	sha := sha256.New()
	var ws []io.Writer
	if crc != nil {
		ws = append(ws, crc)
	}
	if signed {
		ws = append(ws, sha)
	}
	if _, err := copyTo(io.MultiWriter(ws...), contextReader{ctx, body.Reader()}); err != nil {
		return engine.Checksum{}, "", err
	}
	if crc != nil {
		sum = engine.Checksum{Algorithm: algorithm, Value: base64.StdEncoding.EncodeToString(crc.Sum(nil))}
	}
	if signed {
		payload = hex.EncodeToString(sha.Sum(nil))
	}
	return sum, payload, nil
}

// plain reports whether only the signature protects what is sent.
func (s *minioAdapter) plain() bool { return s.client.EndpointURL().Scheme != "https" }

// unseekable is a body that minio-go sends only once, whatever the client's MaxRetries,
// since it can't seek.
func unseekable(body engine.Body) io.Reader { return struct{ io.Reader }{body.Reader()} }

func checksumHeader(algorithm string) string { return "x-amz-checksum-" + strings.ToLower(algorithm) }

// Put writes an object, as specified by [engine.Store], in one PUT with a CRC that
// the store checks and keeps. Metadata needs lower-case keys; a value that no header
// can carry is [engine.ErrRejected] and not sent. The result's SSE stays empty:
// minio-go does not return it.
func (s *minioAdapter) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	s.opts.fill(&req.Headers, &req.SSE, &req.SSEKMSKeyID)
	return s.sendPut(ctx, key, req, s.putObject)
}

func (s *minioAdapter) putObject(ctx context.Context, key string, req engine.PutRequest, form *payloadForm) (engine.PutResult, error) {
	if err := s.checkPut(ctx, key, req); err != nil {
		return engine.PutResult{}, err
	}
	if err := s.checkExpires(opPut, key, req.Headers); err != nil {
		return engine.PutResult{}, err
	}
	c, err := s.readyFor(ctx, opPut, key, req.Condition.Limit(), form)
	if err != nil {
		return engine.PutResult{}, err
	}
	// Over TLS the CRC is enough.
	crc, payload, err := sums(ctx, req.Body, s.algorithm("CRC32C", putsNeedCRC64), s.plain())
	if err != nil {
		return engine.PutResult{}, s.notSent(opPut, key, err)
	}
	opts, _ := s.headerOptions(ctx, req.Headers, req.SSE, req.SSEKMSKeyID, req.SSEKMSContext, req.Tags)
	opts.DisableContentSha256 = true // do not sign each chunk
	// minio-go looks here for a checksum before it adds one of its own.
	opts.UserMetadata[checksumHeader(crc.Algorithm)] = crc.Value
	setCondition(&opts, req.Condition)
	putCtx, cancel := c.withCancel(ctx)
	defer cancel()
	info, err := s.core.PutObject(c.watch(putCtx), s.name, key, unseekable(req.Body), req.Body.Size(), "", payload, opts)
	if err == nil && info.ETag == "" {
		err = errNoETag
	}
	if err != nil {
		_, err = s.failLimited(ctx, opPut, key, err, c, features(req))
		return engine.PutResult{}, err
	}
	return engine.PutResult{ETag: s3text.Quote(info.ETag), VersionID: info.VersionID, Date: c.date}, nil
}
