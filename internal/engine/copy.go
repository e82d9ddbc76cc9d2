package engine

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"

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
	return g.copyObject(ctx, tok, key, from, o, true)
}

// copyObject is [Guard.Copy]. Unless compare is set, the caller checks the content of a large copy that is
// already applied.
func (g *Guard) copyObject(ctx context.Context, tok Token, key string, from CopyFrom, o CopyOptions, compare bool) (Result, error) {
	src := copyOrigin{CopyFrom: from}
	err := CheckKey(from.Key)
	if err == nil && tok.Home() != "" && !o.DryRun { // a previous owner may still write the source
		if err = CheckKey(key); err == nil {
			_, _, err = g.enterScope(ctx, tok, g.store.URL(key), enterOptions{})
		}
	}
	if err == nil {
		return g.copyFrom(ctx, tok, key, src, o, compare)
	}
	if g.noteRepeat(ctx, tok, key, o.PutOptions, err) {
		// The token is stale, so this writes nothing. It fails if the source has changed since the first call.
		if res, err := g.copyFrom(ctx, tok, key, src, o, compare); err == nil {
			return res, nil
		}
	}
	return Result{Key: key, URL: g.store.URL(key)}, naming("copy", src.url(g), err)
}

// copyFrom reads the source, and writes the copy.
func (g *Guard) copyFrom(ctx context.Context, tok Token, key string, src copyOrigin, o CopyOptions, compare bool) (Result, error) {
	fail := func(err error) (Result, error) {
		return Result{Key: key, URL: g.store.URL(key)}, naming("copy", src.url(g), err)
	}
	err := src.observe(ctx, g)
	if err != nil {
		return fail(err)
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
		if o.Tags, err = src.tags(ctx, g); err != nil {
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
