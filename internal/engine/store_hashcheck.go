package engine

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
)

// ChecksHashes tests whether the store rejects a part whose bytes don't match the SHA-256 from their source
// ([Hashed]). If it does, a caller that forwards parts with a hash signed by someone else need not compute
// that hash. The test takes up to five requests: it starts an upload under .s3fence/staging/, sends one-byte
// parts and aborts the upload. If a request fails in another way, it returns false and the error.
func (g *Guard) ChecksHashes(ctx context.Context) (bool, error) {
	id, err := g.NewWriteID()
	if err != nil {
		return false, err
	}
	up, err := g.store.CreateUpload(ctx, g.stagingKey(id), UploadRequest{})
	if err != nil {
		return false, fmt.Errorf("test whether the store checks hashes: %w", err)
	}
	defer func() {
		ctx, cancel := cleaningUp(ctx)
		defer cancel()
		if err := g.store.AbortUpload(ctx, up); err != nil {
			g.log.InfoContext(ctx, "an upload was left behind, for the bucket's lifecycle rule", "url", g.store.URL(up.Key), "error", err)
		}
	}()
	// Sending a correct part first shows that the wrong one is rejected because of its hash.
	if _, err := g.store.UploadPart(ctx, up, 1, ReaderAt(fixedHashSource("a"), 1)); err != nil {
		return false, fmt.Errorf("test whether the store checks hashes: %w", err)
	}
	if _, err := g.store.UploadPart(ctx, up, 1, ReaderAt(fixedHashSource("b"), 1)); !errors.Is(err, ErrRejected) {
		return false, err
	}
	if g.store.Traits().StreamsParts {
		if _, err := g.store.StreamPart(ctx, up, 1, struct {
			io.Reader
			Hashed
		}{strings.NewReader("b"), fixedHashSource("b")}, 1); !errors.Is(err, ErrRejected) {
			return false, err
		}
	}
	return true, nil
}

// fixedHashSource is a source that always reports the hash of "a".
type fixedHashSource string

// ReadAt implements io.ReaderAt.
func (s fixedHashSource) ReadAt(p []byte, off int64) (int, error) {
	return strings.NewReader(string(s)).ReadAt(p, off)
}

// SHA256 implements Hashed.
func (fixedHashSource) SHA256() []byte {
	sum := sha256.Sum256([]byte("a"))
	return sum[:]
}
