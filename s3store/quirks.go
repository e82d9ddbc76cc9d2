package s3store

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A quirk is a rule of some buckets that requires a costlier form of a request. It is
// learned from the first rejection, so other buckets pay nothing for it.
type quirk uint32

const (
	// needsMD5: a body without a checksum needs Content-MD5, as under AWS's Object Lock.
	needsMD5 quirk = 1 << iota
	// putsNeedCRC64 and uploadsNeedCRC64: the only full-object checksum is CRC64NVME, as on R2.
	putsNeedCRC64
	uploadsNeedCRC64
	// noSourceCondition: x-amz-copy-source-if-match is rejected, as on R2, or ignored.
	noSourceCondition
	// needsUnsignedPayload: every presigned request is verified as UNSIGNED-PAYLOAD, as on MiniStack.
	// Unlike the others, it is learned by [withPayloadFallback].
	needsUnsignedPayload
	// mayNeedUnsignedPayload: a trial of that form was throttled, so the next presigned request repeats it.
	mayNeedUnsignedPayload
)

// limitCopySource appears in Profile.Limits if the store ignores x-amz-copy-source-if-match, as Ceph
// does for UploadPartCopy.
const limitCopySource = "copy-source-if-match"

func (b bucket) has(q quirk) bool { return quirk(b.quirks.Load())&q != 0 }

func (b bucket) learn(q quirk) { b.quirks.Or(uint32(q)) }

// testAndClear reports whether the bucket has q, and removes it.
func (b bucket) testAndClear(q quirk) bool { return quirk(b.quirks.And(^uint32(q)))&q != 0 }

// quirk returns the quirk that explains why a request was rejected, or 0.
func (a answer) quirk(o op) quirk {
	words := strings.ToLower(a.message)
	lacks := a.status == http.StatusNotImplemented
	switch {
	case a.status == http.StatusBadRequest && strings.Contains(words, "content-md5") && strings.Contains(words, "required"):
		return needsMD5
	case lacks && o == opPut && strings.Contains(words, "x-amz-checksum-crc32c"):
		return putsNeedCRC64
	case lacks && o == opCreate && strings.Contains(words, "x-amz-checksum-"):
		return uploadsNeedCRC64
	case lacks && o == opCopy && strings.Contains(words, "x-amz-copy-source-if-match"):
		return noSourceCondition
	}
	return 0
}

// A quirkError is a rejection that a quirk explains.
type quirkError struct {
	error
	quirk quirk
}

func (e quirkError) Unwrap() error { return e.error }

// retryOnQuirk sends a request. If the store's rejection reveals a new quirk, it sends the
// request again in the form that the quirk requires. The rejected request changed nothing,
// so the outcome is that of the last request.
func retryOnQuirk[T any](b bucket, send func() (T, error)) (T, error) {
	for {
		known := quirk(b.quirks.Load())
		v, err := send()
		if e, ok := errors.AsType[quirkError](err); !ok || known&e.quirk != 0 {
			return v, err
		}
	}
}

// withPayloadFallback sends a request that has a time limit. If the store rejects a signature that covers the
// hash of the body, it sends the request once more as UNSIGNED-PAYLOAD. A wrong secret gets the same
// rejection, so the quirk is learned only if the store accepts the second signature.
//
// The rejected request may use up a rate limit. If the caller's retry began with the hash again, its second
// request would always be throttled, so the retry begins with UNSIGNED-PAYLOAD.
func withPayloadFallback[T any](b bucket, send func(*payloadForm) (T, error)) (T, error) {
	form := &payloadForm{omitsHash: b.has(needsUnsignedPayload) || b.testAndClear(mayNeedUnsignedPayload)}
	v, err := send(form)
	if cause, ok := errors.AsType[*Cause](err); ok && cause.Code == "SignatureDoesNotMatch" && form.signedHash {
		form = &payloadForm{omitsHash: true}
		v, err = send(form)
	}
	switch {
	case form.omitsHash && authenticated(err):
		b.learn(needsUnsignedPayload)
	case form.omitsHash && errors.Is(err, engine.ErrThrottled):
		b.learn(mayNeedUnsignedPayload)
	}
	return v, err
}

// authenticated reports whether the outcome of a request shows that the store has accepted its signature.
func authenticated(err error) bool {
	aboutObject := []error{engine.ErrPreconditionFailed, engine.ErrConflict, engine.ErrNotFound, engine.ErrNoUpload}
	return err == nil || slices.ContainsFunc(aboutObject, func(e error) bool { return errors.Is(err, e) })
}

// algorithm returns the checksum algorithm to use in place of wanted in a bucket that may have q.
func (b bucket) algorithm(wanted string, q quirk) string {
	if wanted != "" && b.has(q) {
		return "CRC64NVME"
	}
	return wanted
}

// contentMD5 returns the Content-MD5 of body if the bucket needs one, and "" otherwise.
func (b bucket) contentMD5(ctx context.Context, o op, key string, body engine.Body) (string, error) {
	if !b.has(needsMD5) {
		return "", nil
	}
	sum, err := md5Of(contextReader{ctx, body.Reader()})
	if err != nil {
		return "", b.notSent(o, key, err)
	}
	return sum, nil
}

// md5Of returns the value of Content-MD5 for a body.
func md5Of(body io.Reader) (string, error) {
	sum := md5.New()
	_, err := copyTo(sum, body)
	return base64.StdEncoding.EncodeToString(sum.Sum(nil)), err
}

// A partCopier sends one UploadPartCopy. It also returns the version that was copied, if the store names it.
type partCopier func(ifMatch string) (part engine.Part, version string, err error)

// sendPartCopy copies a part on condition that its source has the given ETag. If the store can't check that, or
// rejects the ETag that the source has, a HEAD checks the source after an unconditional copy. SeaweedFS
// does that for some multipart objects, such as one with parts of 10 MiB.
func (b bucket) sendPartCopy(ctx context.Context, s engine.Store, src engine.CopySource, send partCopier) (engine.Part, error) {
	return retryOnQuirk(b, func() (engine.Part, error) {
		if b.has(noSourceCondition) {
			part, _, err := b.copyThenCheck(ctx, s, src, send)
			return part, err
		}
		part, _, rejection := send(src.ETag)
		if !errors.Is(rejection, engine.ErrPreconditionFailed) || s.OnAWS(ctx) {
			return part, rejection
		}
		before, err := b.checkSource(ctx, s, src)
		switch {
		case unknowable(err), errors.Is(err, engine.ErrPreconditionFailed):
			return engine.Part{}, rejection
		case err != nil:
			return engine.Part{}, err
		}
		// The rejection may have been correct, if another writer replaces the source and then restores its content.
		part, after, err := b.copyThenCheck(ctx, s, src, send)
		if err == nil && !sameWrite(before, after) {
			return engine.Part{}, rejection
		}
		return part, err
	})
}

// copyThenCheck copies a part without a condition, and returns what the source is afterwards.
func (b bucket) copyThenCheck(ctx context.Context, s engine.Store, src engine.CopySource, send partCopier) (engine.Part, engine.Object, error) {
	part, copied, err := send("")
	if err != nil {
		return engine.Part{}, engine.Object{}, err
	}
	now, err := b.checkSource(ctx, s, src)
	if err == nil && copied != "" && copied != cmp.Or(now.VersionID, "null") {
		err = b.checkCopiedVersion(ctx, s, src, copied)
	}
	if err != nil {
		return engine.Part{}, engine.Object{}, err
	}
	return part, now, nil
}

// checkCopiedVersion observes a version that was copied, but is no longer the newest. Another writer may have added it
// and deleted it again, or may have written identical content since.
func (b bucket) checkCopiedVersion(ctx context.Context, s engine.Store, src engine.CopySource, version string) error {
	src.VersionID = version
	_, err := b.checkSource(ctx, s, src)
	if unknowable(err) {
		return fmt.Errorf("copy a part of %s: %w: the store has copied another version, %s", b.URL(src.Key), engine.ErrPreconditionFailed, version)
	}
	return err
}

// checkSource observes the source of a copy, which must have its ETag.
func (b bucket) checkSource(ctx context.Context, s engine.Store, src engine.CopySource) (engine.Object, error) {
	now, err := s.Head(ctx, src.Key, engine.HeadOptions{VersionID: src.VersionID})
	if err == nil && !s3text.SameETag(now.ETag, src.ETag) {
		err = fmt.Errorf("copy a part of %s: %w: its ETag is %s, not %s", b.URL(src.Key), engine.ErrPreconditionFailed, now.ETag, src.ETag)
	}
	return now, err
}

// sameWrite reports whether two observations with equal ETags show no sign of a write between them.
func sameWrite(a, b engine.Object) bool {
	return a.VersionID == b.VersionID && a.LastModified.Equal(b.LastModified) && maps.Equal(a.Metadata, b.Metadata)
}
