package engine

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"io"
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// CarryMD5 sets o.KnownMD5 for a copy of src, an object in the Guard's bucket. It uses the source's
// ETag if that is an MD5, and otherwise the metadata [MD5Key], if o keeps that entry.
// CarryMD5 may read the bucket's settings, but not the store's profile. If the store's ETags may be
// random, as on MinIO with --no-compat, call [Guard.CheckStore] first.
func (g *Guard) CarryMD5(ctx context.Context, src Object, o *PutOptions) error {
	sum, err := (&call{g: g}).md5Of(ctx, src)
	if err != nil || sum == "" {
		return err
	}
	if fromETag := sum != src.Metadata[MD5Key]; fromETag || sum == o.Metadata[MD5Key] {
		o.KnownMD5 = sum
	}
	return nil
}

func (c *call) md5Of(ctx context.Context, o Object) (string, error) {
	sum, err := hex.DecodeString(strings.Trim(o.ETag, `"`))
	if err == nil && len(sum) == md5.Size && !isDirectoryBucket(c.g.store) && (o.SSE == "" || o.SSE == "AES256") {
		if _, err := c.g.bucketSettings(ctx, c); err != nil {
			return "", unsent(err)
		}
		if !c.g.etagFacts().allUnique && !c.g.isRandom(o.ETag) {
			return base64.StdEncoding.EncodeToString(sum), nil
		}
	}
	if text := o.Metadata[MD5Key]; isEncodedMD5(text) {
		return text, nil
	}
	return "", nil
}

// isRandom reports whether an ETag that has the form of an MD5 is a random UUID, according to the store's profile.
func (g *Guard) isRandom(etag string) bool { return g.hasRandomETags() && rules.LooksRandom(etag) }

// hasRandomETags reports whether the store's profile shows that ETags can be random without SSE-KMS. It does not
// request the profile: that may write to the bucket, and a copy must only read its source.
func (g *Guard) hasRandomETags() bool {
	p := g.profile.known.Load()
	// UniqueETags is false if the store test wrote only encrypted objects. SSE-S3 itself does not make ETags unique.
	return p != nil && (p.UniqueETags || p.ETagKinds["AES256"] == ETagUnique)
}

// isDirectoryBucket reports whether AWS gives the store's objects random ETags that look like MD5s. Only its
// profile says so, and a bucket that is just read has none.
func isDirectoryBucket(s Store) bool {
	return rules.IsDirectoryBucket(strings.TrimSuffix(s.URL(""), "/"))
}

// learnMD5 sets KnownMD5 to the MD5 of the write's body.
func (w *write) learnMD5(ctx context.Context) error {
	sum := md5.New()
	if err := hashBody(ctx, sum, w.body); err != nil {
		return bodyError{err}
	}
	w.opts.KnownMD5 = base64.StdEncoding.EncodeToString(sum.Sum(nil))
	return nil
}

// hashStream hashes what is read of s from now on, if the metadata has an MD5 that may be that of
// different content. Once s has ended, learn sets KnownMD5.
func (w *write) hashStream(s *stream) (learn func()) {
	if !w.opts.doubtsMD5() {
		return func() {}
	}
	sum := md5.New()
	s.r = sized{Reader: io.TeeReader(s.r, sum), size: s.size()}
	return func() { w.opts.KnownMD5 = base64.StdEncoding.EncodeToString(sum.Sum(nil)) }
}

// placeMD5 sets the entry MD5Key in the final metadata of an object. The entry is the known MD5, or
// else the given one. It takes only the room that everything else has left.
func (w *write) placeMD5(metadata map[string]string, inParts bool) {
	sum, has := metadata[MD5Key]
	if has && !isEncodedMD5(sum) {
		return // the program uses the name for something else
	}
	if (has || inParts) && isEncodedMD5(w.opts.KnownMD5) {
		sum = w.opts.KnownMD5
	}
	delete(metadata, MD5Key)
	size := len(metadataPrefix) + len(MD5Key) + len(sum)
	for name, value := range metadata {
		size += len(metadataPrefix) + len(name) + len(value)
	}
	if sum != "" && size <= MaxMetadata {
		metadata[MD5Key] = sum
	}
}
