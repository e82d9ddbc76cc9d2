package probe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

const cleanTime = 30 * time.Second

// clean removes everything that the run wrote. It has its own timeout, since the caller's
// context may have ended. Leftovers produce a warning with their location.
func (p *probe) clean(ctx context.Context) {
	begin := time.Now()
	c := Check{Property: "cleanup", Why: "the probe leaves nothing behind", Wanted: "all removed", Verdict: Pass}
	left := len(p.keys)
	if !p.left.landed {
		return
	}
	if ctx.Err() != nil && p.opts.Interrupted != nil {
		p.opts.Interrupted(p.Store.URL(p.root))
	}
	p.awaitRetention()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTime)
	defer cancel()
	ctx, _ = repeatOnly(ctx, throttled) // so that an outage does not hold it up, and no control is written
	p.Store.Drain(ctx)                  // a write that is still in flight would be applied after its key was removed
	clear(p.left.unanswered)
	var err error
	switch {
	case p.stays:
		c.Verdict = Info
		c.Got = fmt.Sprintf("%d versions stay under %s until their retention ends", len(p.left.versions), p.Store.URL(p.root))
		err = p.hide(ctx)
	case p.S3 != nil:
		err = p.cleanS3(ctx)
	case p.Remove != nil:
		err = each(p.keys, func(key string) error {
			if err := p.Remove(ctx, key); !errors.Is(err, engine.ErrNotFound) {
				return err
			}
			return nil
		})
	default:
		c.Verdict = Info
		c.Got = "this store has no way to remove objects: they stay under " + p.Store.URL(p.root)
	}
	unlisted, unsure := errors.AsType[*unlistedError](err)
	switch {
	case denied(err):
		c.Verdict = Warn
		c.Got = fmt.Sprintf("not allowed to delete (%s): someone with permission can remove what is left under %s", words(err), p.Store.URL(p.root))
	case unsure:
		c.Verdict = Warn
		c.Got = fmt.Sprintf("the known objects were removed; can't list %s to check for more: %s", p.Store.URL(p.root), words(unlisted.err))
	case err != nil:
		c.Verdict = Warn
		c.Got = fmt.Sprintf("some are left under %s: %v", p.Store.URL(p.root), words(err))
	case c.Got == "":
		c.Got = fmt.Sprintf("%d keys removed", left)
	}
	c.Duration = time.Since(begin)
	p.checked(c)
}

// each calls f for every item, eight at a time, and joins the errors.
func each[T any](all []T, f func(T) error) error {
	var (
		mu   sync.Mutex
		errs []error
		wg   sync.WaitGroup
		next = make(chan T)
	)
	for range 8 {
		wg.Go(func() {
			for v := range next {
				if err := f(v); err != nil {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
			}
		})
	}
	for _, v := range all {
		next <- v
	}
	close(next)
	wg.Wait()
	return errors.Join(errs...)
}

func (p *probe) cleanS3(ctx context.Context) error {
	err := p.abortUploads(ctx)
	// A request that was in flight when the run was interrupted may be applied after
	// its key was removed. So delete each key at least once, then list and delete
	// until the listing is empty.
	if !p.keepsVersions() { // otherwise each delete would only leave a marker
		err = errors.Join(err, p.deleteKeys(ctx))
	}
	return errors.Join(err, p.cleanVersions(ctx), p.cleanPending(ctx))
}

// hide leaves a marker over each object that can't be removed.
func (p *probe) hide(ctx context.Context) error {
	return errors.Join(p.abortUploads(ctx), p.deleteKeys(ctx), p.cleanPending(ctx))
}

func (p *probe) deleteKeys(ctx context.Context) error {
	return each(p.keys, func(key string) error { return p.remove(ctx, version{key: key}) })
}

func (p *probe) remove(ctx context.Context, v version) error {
	_, err := p.S3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &p.Bucket, Key: &v.key, VersionId: v.id}, once)
	if judge(err) == refused {
		return nil
	}
	return err
}

func (p *probe) abortUploads(ctx context.Context) error {
	return each(p.left.uploads, func(u upload) error { return p.abort(ctx, u) })
}

func (p *probe) abort(ctx context.Context, u upload) error {
	_, err := call(ctx, p, stages, p.S3.AbortMultipartUpload, &s3.AbortMultipartUploadInput{Bucket: &p.Bucket, Key: &u.key, UploadId: &u.id})
	if judge(err) == refused { // completed, or aborted already
		return nil
	}
	return err
}

// cleanVersions removes the listed versions. If listing fails, it removes the versions
// named in the store's responses.
func (p *probe) cleanVersions(ctx context.Context) error {
	remove := func(v version) error { return p.remove(ctx, v) }
	for range 100 {
		out, err := call(ctx, p, reads, p.S3.ListObjectVersions, &s3.ListObjectVersionsInput{Bucket: &p.Bucket, Prefix: &p.root})
		if err != nil {
			derr := each(slices.Clone(p.left.versions), remove)
			if !p.keepsVersions() && slices.Contains([]answer{unsupported, rejected, none}, judge(err)) && ctx.Err() == nil {
				return derr // every key was removed by name
			}
			return errors.Join(derr, &unlistedError{err})
		}
		var vs []version
		for _, v := range out.Versions {
			vs = append(vs, version{aws.ToString(v.Key), v.VersionId})
		}
		for _, d := range out.DeleteMarkers {
			vs = append(vs, version{aws.ToString(d.Key), d.VersionId})
		}
		if len(vs) == 0 {
			return nil
		}
		if err := each(vs, remove); err != nil {
			return err
		}
	}
	return errors.New("the listing of leftovers does not end")
}

// cleanPending aborts the uploads whose create request got no response. Each is listed
// by its whole key: MinIO lists none by a shorter prefix.
func (p *probe) cleanPending(ctx context.Context) error {
	for _, key := range p.left.pending {
		out, err := call(ctx, p, reads, p.S3.ListMultipartUploads, &s3.ListMultipartUploadsInput{Bucket: &p.Bucket, Prefix: &key})
		if err != nil {
			return &unlistedError{err}
		}
		for _, u := range out.Uploads {
			if k := aws.ToString(u.Key); k == key {
				err = errors.Join(err, p.abort(ctx, upload{k, aws.ToString(u.UploadId)}))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// An unlistedError means that the leftovers could not be listed, so more may remain. It
// does not unwrap to its cause, which must not be mistaken for a denied delete.
type unlistedError struct{ err error }

func (e *unlistedError) Error() string { return "the leftovers can't be listed: " + words(e.err) }
