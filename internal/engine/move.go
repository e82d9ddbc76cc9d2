package engine

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"sync"
)

// MoveOptions configure a Move. The zero value of each field means its default.
type MoveOptions struct {
	// CopyOptions are those of the copy. Sequence and DryRun apply to the delete too.
	CopyOptions
	// From guards the bucket of the source. Default: the source is in the Guard's own bucket.
	From *Guard
}

// Move copies the object source to key, then deletes source, both under tok. It returns the
// results of [Guard.Copy] and [Guard.Delete]. The two writes are not atomic, but no bytes are
// lost: nothing is copied unless tok may delete source, and source is deleted only if it is still
// the object that was copied. Within a bucket, the copy keeps the source's KMS key unless opts
// names an encryption.
//
// If there is an error and copied has an Outcome, only the delete failed, and both objects exist. To
// finish such a move, repeat it with the same WriteID. That fails with [ErrReplayed] if source has
// different content by then. After a newer claim it fails with [ErrStale], and [Refusal.MayHaveApplied] is
// set if key holds the copy.
func (g *Guard) Move(ctx context.Context, tok Token, key, source string, opts *MoveOptions) (copied, deleted Result, err error) {
	var o MoveOptions
	if opts != nil {
		o = *opts
	}
	from := cmp.Or(o.From, g)
	var background sync.WaitGroup
	defer background.Wait()
	var info Info
	src := copyOrigin{CopyFrom: CopyFrom{Key: source}}
	if from != g {
		src.Store = from.store
	}
	if err = g.enterForMove(ctx, tok, key, from, source, o.DryRun, &background); err == nil {
		info, err = from.sourceOfMove(ctx, tok, &src, o.CopyOptions)
	}
	if err != nil {
		g.noteRepeat(ctx, tok, key, o.PutOptions, err)
		return copied, deleted, err
	}
	if from == g { // the KMS key may not be usable in another bucket
		o.keepKMSKey(info.Object)
	}
	src.ETag = info.ETag
	if OfWorkers(tok) { // the rehearsal may have waited for an interrupted write of the source
		err = src.refresh(ctx, g, o.CopyOptions)
	} else {
		err = src.accept(info.Object)
	}
	if err != nil {
		return Result{Key: key, URL: g.store.URL(key)}, deleted, naming("copy", info.URL, err)
	}
	if copied, err = g.writeCopy(ctx, tok, key, src, o.CopyOptions, false); err != nil {
		return copied, deleted, err
	}
	if copied.Outcome == AlreadyApplied && !o.WriteID.IsZero() {
		if err := g.checkCopied(ctx, key, from, info); err != nil {
			copied.Outcome = ""
			return copied, deleted, err
		}
	}
	deleted, err = from.Delete(ctx, tok, source, new(o.deleteOf(info.ETag)))
	return copied, deleted, err
}

// enterForMove refuses keys that can't be moved. In an exclusive scope it then does what [Guard.enterForCopy] does.
func (g *Guard) enterForMove(ctx context.Context, tok Token, key string, from *Guard, source string, dryRun bool, background *sync.WaitGroup) error {
	url := g.store.URL(key)
	sourceURL := from.store.URL(source)
	if err := cmp.Or(CheckKey(key), CheckKey(source)); err != nil {
		return naming("move", sourceURL, err)
	}
	if url == sourceURL {
		return invalid("%s and its copy are the same object", url)
	}
	if err := cmp.Or(g.CheckPath(ctx, key), from.CheckPath(ctx, source), g.checkDistinct(ctx, url, sourceURL)); err != nil {
		return err
	}
	if tok.Home() == "" || dryRun {
		return nil
	}
	// A source outside the scope is refused before the claim, which would fence out the current owner.
	if _, _, err := from.enterScope(ctx, tok, sourceURL, enterOptions{dryRun: true}); err != nil {
		return err
	}
	return g.enterForCopy(ctx, tok, key, background)
}

// sourceOfMove observes src, which is in the Guard's bucket. It refuses a source that tok may not delete, or whose
// annotations would be lost. In an exclusive scope, it also reads the source's tags.
func (g *Guard) sourceOfMove(ctx context.Context, tok Token, src *copyOrigin, o CopyOptions) (info Info, err error) {
	observe := func() (string, error) {
		var err error
		info, err = g.Stat(ctx, src.Key)
		return info.ETag, err
	}
	var annotated, rehearsed error
	read := func(etag string) {
		var reads sync.WaitGroup
		defer reads.Wait()
		reads.Go(func() { annotated = (&call{g: g}).unannotated(ctx, src.Key, "") })
		if !OfWorkers(tok) {
			reads.Go(func() { src.readTags(ctx, g, o) })
		}
		rehearsed = g.rehearseDelete(ctx, tok, src.Key, o.deleteOf(etag))
	}
	if err := whileObserving(o.SeenETag, observe, read); err != nil {
		return info, err
	}
	if ReasonOf(rehearsed) == "" { // the copy or the delete reports any other error
		rehearsed = nil
	}
	return info, cmp.Or(annotated, rehearsed)
}

// deleteOf returns the options of a move's delete, for a source with this ETag.
func (o CopyOptions) deleteOf(etag string) DeleteOptions {
	return DeleteOptions{Sequence: o.Sequence, IfETag: etag, DryRun: o.DryRun}
}

// checkCopied refuses to finish a repeated move unless the copy at key has the bytes of the
// source. A write id proves that a copy was made, but the source may have been rewritten since.
func (g *Guard) checkCopied(ctx context.Context, key string, from *Guard, source Info) error {
	c, err := g.Stat(ctx, key)
	if err != nil || c.ETag == source.ETag {
		return err
	}
	if c.Size == source.Size {
		theirs, err := from.digest(ctx, source)
		if err != nil {
			return err
		}
		if ours, err := g.digest(ctx, c); err != nil || ours == theirs {
			return err
		}
	}
	return fmt.Errorf("%w write id for %s: it holds that write, and %s has other bytes by now; both were kept", ErrReplayed, c.URL, source.URL)
}

// digest reads an object, which must not have changed, and returns its hash.
func (g *Guard) digest(ctx context.Context, o Info) (string, error) {
	got, r, err := g.Get(ctx, o.Key, &GetOptions{Resume: true})
	if err != nil {
		return "", err
	}
	defer r.Close()
	if got.ETag != o.ETag {
		return "", fmt.Errorf("%s changed while it was compared: %w", o.URL, ErrPreconditionFailed)
	}
	h := sha256.New()
	_, err = io.Copy(h, r)
	return string(h.Sum(nil)), err
}
