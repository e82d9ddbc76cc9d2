package transfer

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/pool"
)

// SyncUpOptions configure a SyncUp. The zero value of each field means its default.
type SyncUpOptions struct {
	// UploadOptions are those of [Upload]. Journal must be nil: to continue an interrupted
	// mirror, run it again; files that were sent are then unchanged. Tombstones get the
	// encryption and the Sequence of Put.
	UploadOptions
	SyncOptions
}

// SyncUp makes the keys under prefix a mirror of src, all under tok: it uploads the files
// that are missing or different in the store. With Delete it then leaves tombstones for
// the objects that have no file, after all uploads succeeded.
//
// A file is unchanged if its object has the same size and is not older. This is a guess,
// as in aws-cli: SyncUp does not detect a file that was replaced by an older one of the
// same size, or that was changed while this machine's clock was behind the store's. Mirror
// detects both from the second run on, Checksum always.
//
// Only objects of tok's scope are deleted. Objects that are unfenced or belong to another
// scope are [Kept], and so are objects that were written after they were listed: the tombstone
// is conditional on the listed ETag. Whatever exists in the source but is not sent counts as
// present: an unreadable file, one that vanished meanwhile, a link that is not followed and
// whatever may be behind it, a socket, and files that the rules exclude. Objects whose keys
// end in a slash have no file and stay.
//
// It yields the result of each file and each deletion, as Upload does, with its errors. An
// error with the zero Result ends the sequence. It comes from the listing, or from
// [guard.Guard.CheckListed] if a file has become a folder, or is one of [ErrEmptySource],
// [ErrTooManyDeletions] and [ErrNotDeleted]. With DryRun, the outcomes are those of a real
// run.
//
// It takes one request per thousand listed objects, plus those for the writes. If the store's
// listing has no metadata (as in most stores), it takes one more for each object without a
// file, with Delete, and for each unchanged file of a few hundred bytes, to distinguish an
// object from a tombstone. Memory holds the names of all entries of each folder that is being
// read, and with Delete about fifty bytes for each object to delete.
func SyncUp(ctx context.Context, g *guard.Guard, tok guard.Token, src Source, prefix string, opts *SyncUpOptions) iter.Seq2[Result, error] {
	var o SyncUpOptions
	if opts != nil {
		o = *opts
	}
	s := &syncUp{uploader: newUploader(g, tok, src, prefix, &o.UploadOptions), SyncOptions: o.SyncOptions, present: map[string]struct{}{}}
	s.sent = func(key string, f *File, etag string) { s.remember(key, f.Size(), f.ModTime(), etag) }
	return func(yield func(Result, error) bool) {
		if err := o.Check(ctx, tok.Scope(), src, prefix); err != nil {
			yield(Result{}, err)
			return
		}
		defer s.count(ctx)()
		s.run(ctx, yield)
	}
}

// A syncUp is a mirror of one tree in the store.
type syncUp struct {
	*uploader
	SyncOptions
	// present are names that exist but are not sent, and neither is anything below them.
	present map[string]struct{}
	gone    candidates
	taken   int // files
	nth     int
	// fileless are keys without a file that may turn out to name a folder; covering are those
	// that did.
	fileless, covering []string
}

// Check reports what [SyncUp] refuses without a request: [guard.ErrInvalid], and
// [ErrEmptySource], for which it looks for a first file. Call it before taking a token to
// avoid wasting one.
func (o *SyncUpOptions) Check(ctx context.Context, scope string, src Source, prefix string) error {
	switch {
	case o.Journal != nil:
		return fmt.Errorf("%w: a mirror has no journal", guard.ErrInvalid)
	case o.Checksum && o.SizeOnly:
		return fmt.Errorf("%w: Checksum and SizeOnly are mutually exclusive", guard.ErrInvalid)
	}
	if err := o.UploadOptions.Check(scope, prefix); err != nil {
		return err
	}
	if err := src.check(); err != nil || !o.Delete || o.AllowEmptySource {
		return err
	}
	walk := o.Walk
	walk.LeftOut = nil
	for _, err := range src.Files(ctx, walk) {
		return err
	}
	return errEmptySource(src)
}

func errEmptySource(src Source) error {
	return fmt.Errorf("%w: %s has no file to mirror, and everything would be deleted", ErrEmptySource, src.path("."))
}

func (s *syncUp) run(ctx context.Context, yield func(Result, error) bool) {
	failed := false
	for d, err := range pool.Run(ctx, s.o.Concurrency, s.tasks(ctx), s.more, s.one) {
		s.nth++
		if err == nil && d.held {
			continue
		}
		if err == nil {
			err = d.err
		}
		failed = failed || err != nil
		switch {
		case d.candidate != nil && err == nil:
			s.gone.add(*d.candidate)
			continue
		case d.nothing:
			continue
		}
		if !yield(d.Result, err) {
			return
		}
	}
	if !s.writeHeld(ctx, func(r Result, err error) bool {
		failed = failed || err != nil
		return yield(r, err)
	}) {
		return
	}
	if !failed && !s.o.Put.DryRun {
		for _, key := range s.covering {
			if err := s.g.CheckListed(ctx, key); err != nil {
				yield(Result{}, err)
				return
			}
		}
	}
	if !s.Delete {
		return
	}
	// A name may have turned out to be present after its object became a candidate.
	var left candidates
	for l := range s.gone.all {
		if !s.isPresent(strings.TrimPrefix(l.key, s.prefix)) {
			left.add(l)
		}
	}
	switch err := s.tooMany(left.n); {
	case failed || s.over.Load():
		if left.n > 0 {
			yield(Result{}, fmt.Errorf("%w; deletions skipped: %d", ErrNotDeleted, left.n))
		}
		return
	case s.taken == 0 && !s.AllowEmptySource: // it became empty meanwhile
		err = errEmptySource(s.src)
		fallthrough
	case err != nil:
		yield(Result{}, err)
		return
	}
	first := s.nth
	items := func(yield func(listed, error) bool) {
		for l := range left.all {
			if !yield(l, nil) {
				return
			}
		}
	}
	for d, err := range pool.Run(ctx, s.o.Concurrency, items, s.more, s.remove) {
		d.Nth += first
		if err == nil {
			err = d.err
		}
		if !yield(d.Result, err) {
			return
		}
	}
}

// planned is the result of a task.
type planned struct {
	done
	candidate *listed // to be deleted
	nothing   bool    // yield no result
}

func (s *syncUp) one(ctx context.Context, nth int, t task) planned {
	switch t.do {
	case comparing:
		same, err := s.compare(ctx, t)
		switch {
		case err != nil:
			s.ended(err)
			return planned{done: done{Result: Result{Name: t.Name, File: t.Path, Key: t.object.Key, URL: t.object.URL, Nth: nth}, err: err}}
		case same:
			return planned{done: s.unchanged(nth, t)}
		}
	case skipping:
		return planned{done: s.unchanged(nth, t)}
	case deleting:
		return s.look(ctx, nth, t)
	}
	return planned{done: s.upload(ctx, nth, t.Entry)}
}

func (s *syncUp) unchanged(nth int, t task) done {
	return done{Result: Result{Name: t.Name, File: t.Path, Key: t.object.Key, URL: t.object.URL, Outcome: Unchanged, Bytes: t.Size, Nth: nth}}
}

// compare reports whether an object of the file's size has its bytes, or, without Checksum,
// whether it is not a tombstone.
func (s *syncUp) compare(ctx context.Context, t task) (same bool, err error) {
	if !s.Checksum {
		info, err := s.g.Stat(ctx, t.object.Key)
		if errors.Is(err, guard.ErrNotFound) || guard.ReasonOf(err) == guard.ErrCorruptRecord {
			return false, nil // the write reports it
		}
		return err == nil && !isTombstone(info) && info.Size == t.Size, err
	}
	f, err := s.src.open(t.Name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil // the upload reports it
	case err != nil:
		return false, unreadableError{err}
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if f.at == nil || f.size != t.object.Size {
		return false, nil
	}
	r := watched{f}
	etag := unquoted(t.object.ETag)
	if len(etag) == 2*md5.Size {
		sum := md5.New()
		if _, err := io.Copy(sum, io.NewSectionReader(r, 0, f.size)); err != nil {
			return false, unreadableError{fmt.Errorf("read the source: %w", err)}
		}
		same = strings.EqualFold(hex.EncodeToString(sum.Sum(nil)), etag)
	}
	if !same {
		info, equal, _, err := s.g.Compare(ctx, t.object.Key, guard.ReaderAt(r, f.size))
		switch {
		case f.failed.Load():
			return false, f.unreadable(err)
		case errors.Is(err, guard.ErrNotFound) || guard.ReasonOf(err) == guard.ErrCorruptRecord:
			return false, nil
		case err != nil:
			return false, err
		}
		same, etag = equal && !isTombstone(info), info.ETag
	}
	if same {
		s.remember(t.object.Key, f.size, f.time, etag)
	}
	return same, nil
}

// look decides whether to delete an object without a file.
func (s *syncUp) look(ctx context.Context, nth int, t task) planned {
	info := t.object
	p := planned{done: done{Result: Result{Name: t.Name, Key: info.Key, URL: info.URL, Nth: nth}}}
	if info.Metadata == nil {
		info, p.err = s.g.Stat(ctx, info.Key)
	}
	switch {
	case errors.Is(p.err, guard.ErrNotFound):
		p.err, p.nothing = nil, true
	case guard.ReasonOf(p.err) == guard.ErrCorruptRecord:
		p.err = nil
		p.candidate = &listed{t.object.Key, t.object.ETag} // the delete refuses it
	case p.err != nil:
	case isTombstone(info):
		p.nothing = true
	case info.Record == nil:
		p.Outcome, p.Why = Kept, guard.ErrUnfenced
	case info.Record.Scope != s.tok.Scope():
		p.Outcome, p.Why = Kept, guard.ErrScopeMismatch
	default:
		p.candidate = &listed{t.object.Key, t.object.ETag}
	}
	return p
}

// remove leaves a tombstone.
func (s *syncUp) remove(ctx context.Context, nth int, l listed) done {
	d := done{Result: Result{Name: strings.TrimPrefix(l.key, s.prefix), Key: l.key, Nth: nth}}
	put := s.o.Put
	res, err := s.g.Delete(ctx, s.tok, l.key, &guard.DeleteOptions{
		SSE: put.SSE, SSEKMSKeyID: put.SSEKMSKeyID, Sequence: put.Sequence, DryRun: put.DryRun, IfETag: l.etag,
	})
	err = Settle(ctx, s.g, &res, err)
	d.Write, d.URL, d.Outcome, d.err = res, res.URL, res.Outcome, err
	_, refused := guard.Explain(err)
	switch {
	case errors.Is(err, guard.ErrPreconditionFailed) && guard.ReasonOf(err) == "":
		d.Outcome, d.Why, d.err = Kept, guard.ErrPreconditionFailed, nil
	case errors.Is(err, guard.ErrNotFound) && !refused:
		d.Outcome, d.err = NotFound, nil
	case guard.ReasonOf(err) == guard.ErrUnfenced, guard.ReasonOf(err) == guard.ErrScopeMismatch:
		d.Outcome, d.Why, d.err = Kept, guard.ReasonOf(err), nil
	}
	s.ended(d.err)
	return d
}
