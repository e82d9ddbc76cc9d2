package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// deletion returns the options for deleting the source of a move.
func (o copyFlags) deletion(etag string, dryRun bool) *guard.DeleteOptions {
	return &guard.DeleteOptions{Sequence: o.Sequence, IfETag: etag, DryRun: dryRun, SSE: o.SSE, SSEKMSKeyID: o.SSEKMSKeyID}
}

// hasKMS reports whether an object is encrypted with a KMS key.
func hasKMS(o guard.Info) bool { return strings.HasPrefix(o.SSE, "aws:kms") }

// warnEncryption warns if a copy has lost the KMS key of its source.
func warnEncryption(ctx context.Context, a *app, to *guard.Guard, key string, source guard.Info) {
	if !hasKMS(source) {
		return
	}
	if c, err := to.Stat(ctx, key); err == nil && (c.SSE != source.SSE || c.SSEKMSKeyID != source.SSEKMSKeyID) {
		a.log.WarnContext(ctx, "the copy has its bucket's encryption, not its source's; --sse and --sse-kms-key-id choose it",
			"url", c.URL, "source_sse", source.SSE, "source_key", source.SSEKMSKeyID)
	}
}

// checkMoved refuses to finish a repeated move unless the copy has the bytes of the source. A
// write id proves that a copy was made, but the source may have been rewritten since.
func checkMoved(ctx context.Context, from, to *guard.Guard, source guard.Info, key string) error {
	c, err := to.Stat(ctx, key)
	if err != nil || c.ETag == source.ETag {
		return err
	}
	if c.Size == source.Size {
		theirs, err := digest(ctx, from, source)
		if err != nil {
			return err
		}
		if ours, err := digest(ctx, to, c); err != nil || ours == theirs {
			return err
		}
	}
	return fmt.Errorf("%w write id for %s: it holds that write, and %s has other bytes by now; both were kept: to move these bytes, leave out --write-id",
		guard.ErrReplayed, c.URL, source.URL)
}

// digest reads an object, which must not have changed, and returns its hash.
func digest(ctx context.Context, g *guard.Guard, o guard.Info) (string, error) {
	got, r, err := g.Get(ctx, o.Key, &guard.GetOptions{Resume: true})
	if err != nil {
		return "", err
	}
	defer r.Close()
	if got.ETag != o.ETag {
		return "", fmt.Errorf("%s changed while it was compared: %w", o.URL, guard.ErrPreconditionFailed)
	}
	h := sha256.New()
	_, err = io.Copy(h, r)
	return string(h.Sum(nil)), err
}

// removeMoved deletes the source if it has not changed since the copy.
func removeMoved(ctx context.Context, a *app, g *guard.Guard, tok guard.Token, at location, etag string, o copyFlags) error {
	res, err := g.Delete(ctx, tok, at.key, o.deletion(etag, o.DryRun))
	err = a.interrupted(ctx, at.bucket, at.key, &res, err)
	if err != nil {
		err = fmt.Errorf("the copy was made, but deleting %s failed: %w", at.url, err)
	}
	return a.sayWrite(writeJSON{Op: "rm", URL: at.url, DryRun: o.DryRun}, heldToken{}, res, err)
}
