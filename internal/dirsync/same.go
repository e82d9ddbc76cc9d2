package dirsync

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// sameBytes is [engine.Guard.Compare] for a listed object of body's size. It needs no request if the
// ETag is the body's MD5, or the hash of that MD5, as for a multipart upload with one part.
func sameBytes(ctx context.Context, g *engine.Guard, listed engine.Info, body engine.Body) (info engine.Info, same, known bool, err error) {
	if etag, onePart := strings.CutSuffix(s3text.Unquote(listed.ETag), "-1"); len(etag) == 2*md5.Size {
		h := md5.New()
		// With a limit, io.Copy takes a buffer that is no larger than a small file.
		if _, err := io.Copy(h, io.LimitReader(cancellable{ctx, body.Reader()}, body.Size())); err != nil {
			return listed, false, false, err
		}
		sum := [md5.Size]byte(h.Sum(nil))
		if onePart {
			sum = md5.Sum(sum[:])
		}
		if strings.EqualFold(hex.EncodeToString(sum[:]), etag) {
			return listed, true, true, nil
		}
	}
	info, same, known, err = g.Compare(ctx, listed.Key, body)
	if tombstone.Is(info.Record) {
		return info, false, true, err
	}
	return info, same, known, err
}

// readsAs downloads an object, and reports whether its content is identical to body.
func readsAs(ctx context.Context, g *engine.Guard, object engine.Info, body engine.Body) (bool, error) {
	got, r, err := g.Get(ctx, object.Key, &engine.GetOptions{Resume: true})
	if err != nil {
		return false, err
	}
	defer r.Close()
	if !s3text.SameETag(got.ETag, object.ETag) {
		return false, nil
	}
	theirs := sha256.New()
	ours := sha256.New()
	if _, err = io.Copy(theirs, r); err == nil {
		_, err = io.Copy(ours, cancellable{ctx, body.Reader()})
	}
	return err == nil && bytes.Equal(theirs.Sum(nil), ours.Sum(nil)), err
}

// A cancellable is a reader that fails once its context is done.
type cancellable struct {
	ctx context.Context
	r   io.Reader
}

// Read implements io.Reader.
func (c cancellable) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
