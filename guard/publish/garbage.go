package publish

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// DefaultKeep is how long files stay after the manifest stops referring to them.
const DefaultKeep = 12 * time.Hour

// GarbageOptions configure a call to Garbage.
type GarbageOptions struct {
	// Keep is how long files stay for readers who have resolved an older manifest, by this
	// machine's clock and the store's. Default: [DefaultKeep]. Negative: files are not kept.
	Keep time.Duration
}

// Garbage is a file that no manifest refers to or ever will.
type Garbage struct {
	Key, URL string
	// Number is the token number of the publish that uploaded the file.
	Number       int64
	Size         int64
	LastModified time.Time
	// Kept is how much longer the file should be kept for readers, or 0 if it may be removed.
	Kept time.Duration

	// owner is the current token of the dataset's scope, if the scope is exclusive.
	owner guard.Token
}

// Garbage yields the unused files of a dataset: those that its manifest doesn't refer to and whose
// number is below the manifest's. Their owners have published something else since, or can't publish
// any more. Files with the manifest's number or a higher one are not garbage: their publish may be
// running, or may have committed although its response was lost. This stays true while Garbage runs,
// since the manifest's number never decreases. So the earlier sets of one token, such as those of a
// session, are not garbage until a newer token has published.
//
// A file may be removed when both it and the manifest are older than Keep, so readers that
// resolved the previous manifest had that long to read. Keep must therefore be shorter than
// the time between two publishes, or nothing is ever removed. An error from [Publisher.Resolve] or the
// listing ends the sequence.
//
// To delete a dataset in a shared scope, delete its manifest with a new token, even if the manifest is missing. That delete
// then counts as the manifest, while any file is left. The scope's issuer records the delete, so the Guard must have taken a
// token of the scope, or have [guard.Options.Issuer]. For any other missing manifest, the error is ErrNotFound.
//
// A different counter can take over the dataset with lower numbers, as the new scope of a copy or of the
// data of a scope that was left. A file from another counter is
// therefore never garbage, unless the manifest belongs to the exclusive scope that owns the dataset.
func (p *Publisher) Garbage(ctx context.Context, dataset string, opts *GarbageOptions) iter.Seq2[Garbage, error] {
	keep := DefaultKeep
	if opts != nil && opts.Keep != 0 {
		keep = max(opts.Keep, 0)
	}
	return func(yield func(Garbage, error) bool) {
		if err := p.garbage(ctx, dataset, keep, yield); err != nil {
			yield(Garbage{}, naming("look for garbage in", p.url(dataset), err))
		}
	}
}

func (p *Publisher) garbage(ctx context.Context, dataset string, keep time.Duration, yield func(Garbage, error) bool) error {
	m, err := p.manifestOrDelete(ctx, dataset)
	if err != nil {
		return err
	}
	owner, err := p.owner(ctx, m.Record.Scope, m.Record.Issuer, m.URL)
	if err != nil {
		return err
	}
	used := make(map[string]bool, len(m.Files))
	for _, f := range m.Files {
		used[f.Key(dataset)] = true
	}
	from := ""
	folders := counterCheck{g: p.g, manifest: *m.Record}
	return p.g.Retry(ctx, func(ctx context.Context) error {
		for l, err := range p.g.Store().List(ctx, engine.ListOptions{Prefix: dataPrefix(dataset), StartAfter: from}) {
			if err != nil {
				return err
			}
			path := l.Key[len(dataPrefix(dataset)):]
			number, _, ok := inFolder(path) // other prefixes may hold other datasets
			garbage := ok && number < m.Record.Number && !used[l.Key]
			if garbage && owner.IsZero() {
				folder, _, _ := strings.Cut(path, "/")
				if garbage, err = folders.ordered(ctx, l.Key, folder); err != nil {
					return err
				}
			}
			from = l.Key
			if !garbage {
				continue
			}
			age := min(time.Since(l.LastModified), time.Since(m.LastModified))
			if !yield(Garbage{l.Key, p.url(l.Key), number, l.Size, l.LastModified, max(keep-age, 0), owner}, nil) {
				return nil
			}
		}
		return nil
	})
}

// A counterCheck determines whether the numbers in a dataset's data prefixes can be compared with its
// manifest's number. Each prefix was written by one publish, so checking one of its files is enough.
type counterCheck struct {
	g        *engine.Guard
	manifest guard.Record

	folder string // the prefix that was checked last
	same   bool
}

// ordered reports whether the file at key exists, and has no record of another counter.
func (c *counterCheck) ordered(ctx context.Context, key, folder string) (bool, error) {
	if folder == c.folder {
		return c.same, nil
	}
	info, err := c.g.Stat(ctx, key)
	if errors.Is(err, guard.ErrNotFound) {
		return false, nil
	}
	if err != nil && !errors.Is(err, guard.ErrCorruptRecord) {
		return false, err
	}
	c.folder = folder
	c.same = sameCounter(info.Record, c.manifest)
	return c.same, nil
}

// sameCounter reports whether a file has no record, or one from the manifest's counter.
func sameCounter(file *guard.Record, manifest guard.Record) bool {
	return file == nil || (file.Scope == manifest.Scope && file.Issuer == manifest.Issuer)
}

// owner returns the token that owns the object at url, if scope is an exclusive one under the
// Guard's root, with this issuer id, and was not left. Otherwise it returns the zero Token. A shared scope
// has no owner: the number in its fence is a floor.
func (p *Publisher) owner(ctx context.Context, scope string, issuer guard.IssuerID, url string) (guard.Token, error) {
	s, err := p.g.ExclusiveScope(ctx, "", scope)
	if errors.Is(err, guard.ErrDenied) { // a shared scope's clean-up needs no access to its fence
		return guard.Token{}, nil
	}
	if err != nil || s == nil || s.Workers || s.Number == 0 || s.Issuer != issuer || engine.IsLeft(s.Claim()) || !s.Covers(url) {
		return guard.Token{}, err
	}
	tok, err := guard.NewToken(s.Issuer, scope, s.Number)
	if err != nil {
		return tok, err
	}
	return tok.Exclusive(p.g.Home())
}

// discardAsOwner removes a file under a permit. After a takeover the file is still garbage, so the
// delete is retried with the new owner's token.
func (p *Publisher) discardAsOwner(ctx context.Context, f Garbage) (requests int, err error) {
	for tok := f.owner; ; {
		res, err := p.g.Delete(ctx, tok, f.Key, &engine.DeleteOptions{Absent: true})
		requests += res.Requests
		if engine.ReasonOf(err) != guard.ErrStale {
			return requests, err
		}
		newer, rerr := p.owner(ctx, tok.Scope(), tok.Issuer(), res.URL)
		if rerr != nil || newer.Number() <= tok.Number() {
			return requests, errors.Join(err, rerr)
		}
		tok = newer
	}
}

// checkGarbageHere returns an error unless f, which was found in another bucket, is absent from this one or
// is garbage here too. A replica that lags behind may still use it.
func (p *Publisher) checkGarbageHere(ctx context.Context, dataset string, f Garbage) (exists bool, requests int, err error) {
	file, err := p.g.Stat(ctx, f.Key)
	if errors.Is(err, guard.ErrNotFound) {
		return false, file.Requests, nil
	}
	if err != nil {
		return false, file.Requests, err
	}
	m, err := p.manifestOrDelete(ctx, dataset)
	requests = file.Requests + m.Requests
	if err != nil && !errors.Is(err, guard.ErrNotFound) {
		return true, requests, naming("resolve", p.url(dataset), err)
	}
	older := m.Record != nil && f.Number < m.Record.Number && sameCounter(file.Record, *m.Record)
	if !older || slices.ContainsFunc(m.Files, func(s SetFile) bool { return s.Key(dataset) == f.Key }) {
		return true, requests, invalid("%s is garbage, but %s may be in use: discard a file with the Publisher that found it", f.URL, file.URL)
	}
	return true, requests, nil
}

// Discard removes a file that [Publisher.Garbage] has yielded, even one with Kept set, and
// returns how many requests it took. If the file's URL is in another bucket, Discard first reads this bucket's
// manifest, and returns [guard.ErrInvalid] unless the file is garbage here too.
//
// Discard sends a plain delete, and needs no token. Nothing records the delete: the key contains the number
// and the write id of its only publish, so no other publish writes it. If a stale owner writes it
// again, no manifest accepts its number any more, and the file is garbage again. So removed files leave
// nothing behind. If the bucket keeps versions, the bytes stay under a delete marker until a lifecycle
// rule removes them. Errors come from the store or the context.
//
// In an exclusive scope under the Guard's root, Discard deletes under a permit with the current owner's
// token, so it does not fence out that owner. Call [guard.Guard.Release] after the last file.
func (p *Publisher) Discard(ctx context.Context, f Garbage) (requests int, err error) {
	number, id, ok := DataKey(f.Key)
	if !ok || number != f.Number {
		return 0, invalid("%q is not garbage", f.Key)
	}
	if f.URL != "" && f.URL != p.url(f.Key) {
		dataset, _, _ := strings.Cut(f.Key, dataPrefix("")+setFolder(number, id))
		var exists bool
		if exists, requests, err = p.checkGarbageHere(ctx, dataset, f); err != nil || !exists {
			return requests, err
		}
	}
	if !f.owner.IsZero() {
		n, err := p.discardAsOwner(ctx, f)
		return requests + n, err
	}
	err = p.g.Retry(ctx, func(ctx context.Context) error {
		requests++
		err := p.g.Store().Delete(ctx, f.Key)
		if errors.Is(err, guard.ErrDenied) {
			err = fmt.Errorf("%w; a writer's policy may leave deletes to the administrator", err)
		}
		return err
	})
	if err != nil {
		return requests, naming("delete", f.URL, err)
	}
	return requests, nil
}
