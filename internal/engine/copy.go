package engine

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// CopyOptions configure a Copy. The zero value of each field means its default.
type CopyOptions struct {
	// PutOptions are as for [Guard.Put]. Headers and Tags apply only if they replace the source's.
	PutOptions
	// ReplaceHeaders gives the copy the options' Headers, including the metadata. ReplaceTags
	// does the same for Tags. Default: keep the source's. Within a bucket, a copy that keeps the headers also
	// keeps the source's KMS key, unless SSE is set.
	ReplaceHeaders, ReplaceTags bool
	// SeenETag is the source's ETag as the caller has read it earlier, even before the claim. The source is observed
	// again in any case. If it still has that ETag, the copy saves a round trip. Default: none.
	SeenETag string
}

// keepKMSKey gives the copy the KMS key of src, unless o names an encryption.
func (o *CopyOptions) keepKMSKey(src Object) {
	if o.SSE == "" && rules.IsKMS(src.SSE) {
		o.SSE = src.SSE
		o.SSEKMSKeyID = src.SSEKMSKeyID
	}
}

// Copy writes the bytes of another object to key, as [Guard.Put] does: with the fence record of tok, under
// a condition. Objects of 6 MiB or more are copied server-side, in parts. The bytes of smaller objects,
// and those from another bucket, go through this process. The copy is pinned to one source ETag: if the
// source is replaced meanwhile, the error is [ErrPreconditionFailed]. If the source is a tombstone, the
// error is [ErrNotFound]. The source need not be fenced. Its annotations are not copied.
//
// A repeated Copy of 6 MiB or more with the same WriteID downloads nothing to compare the content. It fails
// with [ErrReplayed] only if the size, a stored checksum or an MD5 shows that the source now differs from the copy.
// If a newer owner has claimed an exclusive scope, and the source has changed or is gone, a repeated Copy fails with
// [ErrStale], and [Refusal.MayHaveApplied] is set.
//
// Errors are those of [Guard.Put], and those of reading the source.
func (g *Guard) Copy(ctx context.Context, tok Token, key string, from CopyFrom, opts *CopyOptions) (Result, error) {
	var o CopyOptions
	if opts != nil {
		o = *opts
	}
	src := copyOrigin{CopyFrom: from}
	var background sync.WaitGroup
	defer background.Wait()
	err := CheckKey(from.Key)
	if err == nil && tok.Home() != "" && !o.DryRun {
		if err = CheckKey(key); err == nil {
			err = g.enterForCopy(ctx, tok, key, &background)
		}
	}
	if err == nil {
		return g.copyFrom(ctx, tok, key, src, o)
	}
	if g.noteRepeat(ctx, tok, key, o.PutOptions, err) {
		// The token is stale, so this writes nothing. It fails if the source has changed since the first call.
		if res, err := g.copyFrom(ctx, tok, key, src, o); err == nil {
			return res, nil
		}
	}
	return Result{Key: key, URL: g.store.URL(key)}, naming("copy", src.url(g), err)
}

// enterForCopy claims the exclusive scope of tok for a copy to key, and waits for the previous owner, which may still
// write the source. The caller waits for background before it returns.
func (g *Guard) enterForCopy(ctx context.Context, tok Token, key string, background *sync.WaitGroup) error {
	url := g.store.URL(key)
	_, _, _, err := g.enterWith(ctx, tok, url, enterOptions{withPermit: true, background: background})
	if r := refusalOf(err); r != nil && r.Reason == ErrStale {
		r.Key = key
		r.URL = url
		g.nameOwner(ctx, tok, r)
	}
	return err
}

// whileObserving calls observe, which returns an object's ETag, and read, which is about the object with that ETag.
// read must follow a response that has shown the ETag, so that a later conditional request reveals a replacement during
// the read. If seen is such an ETag, both calls run concurrently, and read is repeated only if the ETag has changed.
func whileObserving(seen string, observe func() (etag string, err error), read func(etag string)) error {
	var early sync.WaitGroup
	if seen != "" {
		early.Go(func() { read(seen) })
	}
	etag, err := observe()
	early.Wait()
	if err == nil && (seen == "" || !sameETag(seen, etag)) {
		read(etag)
	}
	return err
}

// refresh observes the origin, and reads its tags.
func (o *copyOrigin) refresh(ctx context.Context, g *Guard, opts CopyOptions) error {
	observe := func() (string, error) {
		err := o.observe(ctx, g)
		return o.object.ETag, err
	}
	return whileObserving(opts.SeenETag, observe, func(string) { o.readTags(ctx, g, opts) })
}

// copyFrom reads the source, and writes the copy.
func (g *Guard) copyFrom(ctx context.Context, tok Token, key string, src copyOrigin, o CopyOptions) (Result, error) {
	if err := src.refresh(ctx, g, o); err != nil {
		return Result{Key: key, URL: g.store.URL(key)}, naming("copy", src.url(g), err)
	}
	return g.writeCopy(ctx, tok, key, src, o, true)
}

// writeCopy writes the copy of src, which has been observed, and whose tags have been read. Unless compare is set, the
// caller checks the content of a large copy that is already applied.
func (g *Guard) writeCopy(ctx context.Context, tok Token, key string, src copyOrigin, o CopyOptions, compare bool) (_ Result, err error) {
	fail := func(err error) (Result, error) {
		return Result{Key: key, URL: g.store.URL(key)}, naming("copy", src.url(g), err)
	}
	staged := IsOwn(src.Key) // a staged object's storage class was not chosen, nor its metadata verified
	if !o.ReplaceHeaders {
		class := o.StorageClass
		if !staged {
			class = cmp.Or(class, storageClassOf(src.object))
		}
		acl := o.ACL
		o.Headers = src.headers()
		o.StorageClass = class
		o.ACL = acl
		if src.Store == nil && !staged { // the KMS key may not be usable in another bucket
			o.keepKMSKey(src.object)
		}
	}
	if !o.ReplaceTags {
		if o.Tags, err = src.keptTags(); err != nil {
			return fail(err)
		}
	}
	if o.KnownMD5 == "" && src.object.Size >= rules.MinRandomPartsSize && !staged {
		src.guard(g).CarryMD5(src.object, &o.PutOptions)
		// Only the destination's profile is available, but the source is usually on the same store.
		if o.KnownMD5 != "" && o.KnownMD5 != src.object.Metadata[MD5Key] && rules.LooksRandom(src.object.ETag) {
			_ = g.CheckStore(ctx, false) // reads the profile; the write reports one that is unusable
			if g.isRandom(src.object.ETag) {
				o.KnownMD5 = ""
			}
		}
	}
	k := putSpec(o.PutOptions)
	if compare {
		k.provenOther = func(ctx context.Context, c *call, obj Object) (bool, error) {
			return src.differs(ctx, c, key, obj, o.KnownMD5)
		}
	}
	if src.Store == nil && src.object.Size >= rules.MinRandomPartsSize {
		k.sender = &copySender{origin: &src}
		return g.write(ctx, tok, key, k, Body{}, o.PutOptions)
	}
	r, err := src.open(ctx, g)
	if err != nil {
		return fail(err)
	}
	defer r.Close()
	if src.object.Size >= rules.MinRandomPartsSize {
		body := ownStream{Reader: &exactReader{r: r, size: src.object.Size}}
		return g.putStream(ctx, tok, key, k, body, o.PutOptions)
	}
	b, err := io.ReadAll(io.LimitReader(r, rules.MinRandomPartsSize))
	if err == nil && int64(len(b)) != src.object.Size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fail(err)
	}
	if !staged { // even a small copy may have to be sent as a part
		sum := md5.Sum(b)
		o.KnownMD5 = base64.StdEncoding.EncodeToString(sum[:])
	}
	return g.Put(ctx, tok, key, Bytes(b), &o.PutOptions)
}

// readTags reads the origin's tags for [copyOrigin.keptTags], unless opts replaces them. It may run concurrently
// with [copyOrigin.observe].
func (o *copyOrigin) readTags(ctx context.Context, g *Guard, opts CopyOptions) {
	if opts.ReplaceTags {
		return
	}
	store := o.Store
	if store == nil {
		store = g.store
	}
	c := call{g: g}
	for {
		o.tags, o.tagsErr = store.Tags(ctx, o.Key, o.VersionID)
		if o.tagsErr == nil || errors.Is(o.tagsErr, ErrUnsupported) || errors.Is(o.tagsErr, ErrDenied) || classify(o.tagsErr) == moved {
			return
		}
		if err := c.pause(ctx, o.tagsErr); err != nil {
			o.tagsErr = notSentYet("read the tags", err)
			return
		}
	}
}

// keptTags returns the tags that were read, or none if the store does not support tags.
func (o *copyOrigin) keptTags() (map[string]string, error) {
	err := o.tagsErr
	switch {
	case err == nil, errors.Is(err, ErrUnsupported):
		return o.tags, nil
	case !errors.Is(err, ErrDenied):
		return nil, err
	case o.object.TagCount > 0:
		err = fmt.Errorf("the source has tags, and a copy needs s3:GetObjectTagging to keep them: %w", err)
	default:
		err = fmt.Errorf("%w: %w", ErrTagsDenied, err)
	}
	return nil, notSentYet("read the tags", err)
}
