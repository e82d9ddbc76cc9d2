package s3store

import (
	"context"
	"encoding/xml"
	"errors"
	"iter"
	"net/http/httptrace"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// List yields what the store lists, as specified by [engine.Store]. A bucket that
// never kept versions lists each object as its only version, with the id "null". The
// order of keys is checked as in [awsAdapter.List].
//
// minio-go supports only the delimiter /: with any other, every key is requested. With /,
// up to one page more than was yielded is requested, since minio-go lists a page's common
// prefixes after its objects.
//
// Metadata is a MinIO extension, for objects and versions. Other stores leave it nil, and
// so does MinIO if the caller may not read it. If a page is unreadable because of
// metadata, the listing continues without it.
func (s *minioAdapter) List(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return miniolist.ToEnd(s.list, func() bool { return !s.OnAWS(ctx) })(ctx, opts)
}

func (s *minioAdapter) list(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		o := listing(opts)
		err := s.checkList(ctx, opts)
		if err != nil {
			yield(engine.Listed{}, err)
			return
		}
		// MinIO can't start outside the prefix.
		if !strings.HasPrefix(opts.StartAfter, opts.Prefix) {
			if opts.StartAfter > opts.Prefix {
				return
			}
			opts.StartAfter = ""
		}
		// The last key, its versions that were yielded, and the previous key.
		last := ""
		seen := map[string]bool{}
		before := opts.StartAfter
		// minio-go's tokens are hidden, so a scan that MinIO has forgotten would go unnoticed. So opts.Scans is not used.
		list := func(opts engine.ListOptions, resumed bool) error {
			for l, err := range s.entries(ctx, o, opts) {
				known := l.Key == last && seen[l.ID]
				if err == nil && resumed && (l.Key < last || known) {
					continue
				}
				if err == nil {
					err = s.checkContext(ctx, o, opts.Prefix)
				}
				if err == nil && (l.Key < last || known) {
					err = s.outOfOrder(o, opts.Prefix, l.Key, last)
				}
				if err != nil {
					return err
				}
				if l.Key != last {
					clear(seen)
					before = max(last, before)
					last = l.Key
				}
				seen[l.ID] = true
				if !yield(l, nil) {
					return nil
				}
			}
			return nil
		}
		for resumed := false; ; resumed = true {
			switch err := list(opts, resumed); {
			case opts.Metadata && unlistable(err):
				opts.Metadata = false
			case err != nil:
				yield(engine.Listed{}, err)
				return
			default:
				return
			}
			opts.StartAfter = before
		}
	}
}

// unlistable reports whether requesting metadata may have caused err. MinIO uses metadata
// names as XML names, whatever they contain.
func unlistable(err error) bool {
	var syntax *xml.SyntaxError
	return errors.As(err, &syntax) || errors.Is(err, engine.ErrRejected) || errors.Is(err, engine.ErrUnsupported)
}

const (
	// listPage is the maximum number of entries in a page.
	listPage = 1000
	// maxEmptyPages is how many requests may return no entry before the listing fails.
	maxEmptyPages = 100
)

// entries yields what minio-go lists, in the store's order. Its errors are already classified.
func (s *minioAdapter) entries(ctx context.Context, o op, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		var pages atomic.Int32
		c, err := s.ready(ctx, o, "")
		if err != nil {
			yield(engine.Listed{}, err)
			return
		}
		listCtx, cancel := context.WithCancel(c.watch(ctx))
		defer cancel()
		listCtx = httptrace.WithClientTrace(listCtx, &httptrace.ClientTrace{GetConn: func(string) {
			if pages.Add(1) > maxEmptyPages {
				cancel()
			}
		}})
		start := miniolist.Listing{Prefix: opts.Prefix, PageSize: listPage}.Start(opts.StartAfter)
		lo := minio.ListObjectsOptions{
			Prefix: opts.Prefix, StartAfter: start.String(), Recursive: opts.Delimiter != "/",
			WithVersions: opts.Versions, WithMetadata: opts.Metadata, FetchOwner: new(false),
		}
		if s.opts.RequestPayer {
			lo.Set(requestPayer, "requester")
		}
		var all iter.Seq2[engine.Listed, error] = func(yield func(engine.Listed, error) bool) {
			for v := range s.client.ListObjectsIter(listCtx, s.name, lo) {
				pages.Store(0)
				if v.Err != nil {
					yield(engine.Listed{}, v.Err)
					return
				}
				l := listed(v, opts)
				if opts.StartAfter != "" && l.Key <= opts.StartAfter {
					continue
				}
				if !yield(l, nil) {
					return
				}
			}
			// minio-go silently ends a listing when its context ends.
			if err := listCtx.Err(); err != nil {
				yield(engine.Listed{}, err)
			}
		}
		switch opts.Delimiter {
		case "":
		case "/":
			all = inOrder(all)
		default:
			all = rolledUp(all, opts)
		}
		for l, err := range all {
			if err != nil {
				if listCtx.Err() != nil && ctx.Err() == nil {
					err = errNoMarker
				}
				_, err = s.fail(o, opts.Prefix, err, c, "")
				yield(engine.Listed{}, err)
				return
			}
			if !yield(l, nil) {
				return
			}
		}
	}
}

func listed(v minio.ObjectInfo, opts engine.ListOptions) engine.Listed {
	if opts.Delimiter == "/" && v.ETag == "" && v.LastModified.IsZero() {
		return engine.Listed{Key: v.Key, Prefix: true}
	}
	l := engine.Listed{
		Key:     v.Key,
		Version: engine.Version{ETag: s3text.Quote(v.ETag), Size: v.Size, LastModified: v.LastModified},
	}
	if opts.Versions {
		l.ID = v.VersionID
		l.Latest = v.IsLatest
		l.DeleteMarker = v.IsDeleteMarker
	}
	if l.DeleteMarker {
		return l
	}
	l.StorageClass = v.StorageClass
	// MinIO omits the metadata element if an object has none, but still sends its internal element.
	if opts.Metadata && (v.UserMetadata != nil || v.Internal != nil) {
		l.Metadata = make(map[string]string, len(v.UserMetadata))
		for k, value := range v.UserMetadata {
			// UserMetadata also holds headers such as Content-Type.
			if name, ok := strings.CutPrefix(strings.ToLower(k), "x-amz-meta-"); ok {
				l.Metadata[name] = value
			}
		}
	}
	return l
}

// inOrder merges the common prefixes of a page, which come after its objects, with the
// objects. The end of a page is not marked, but a page has at most listPage entries.
func inOrder(all iter.Seq2[engine.Listed, error]) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		var objects []engine.Listed
		after := false // a prefix came after the objects
		flush := func(until string, left int) bool {
			for len(objects) > left && (until == "" || objects[0].Key < until) {
				if !yield(objects[0], nil) {
					return false
				}
				objects = objects[1:]
			}
			return true
		}
		for l, err := range all {
			switch {
			case err != nil:
				if flush("", 0) {
					yield(engine.Listed{}, err)
				}
				return
			case l.Prefix:
				after = true
				if !flush(l.Key, 0) || !yield(l, nil) {
					return
				}
			default:
				left := listPage - 1
				if after { // the next page starts
					after = false
					left = 0
				}
				if !flush("", left) {
					return
				}
				objects = append(objects, l)
			}
		}
		flush("", 0)
	}
}

// rolledUp replaces keys that have the delimiter after the prefix by one entry.
func rolledUp(all iter.Seq2[engine.Listed, error], opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		prefix := ""
		for l, err := range all {
			if at := strings.Index(strings.TrimPrefix(l.Key, opts.Prefix), opts.Delimiter); err == nil && at >= 0 {
				l = engine.Listed{Key: l.Key[:len(opts.Prefix)+at+len(opts.Delimiter)], Prefix: true}
				if l.Key == prefix {
					continue
				}
				prefix = l.Key
			}
			if !yield(l, err) || err != nil {
				return
			}
		}
	}
}

// Uploads yields what the store lists, as specified by [engine.Store], in no
// particular order. Unless an upload's key equals the prefix, MinIO lists it only if
// it began after the server started.
func (s *minioAdapter) Uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return s.uploadsUnder(ctx, prefix, s.uploads)
}

// uploads yields what the store lists under one prefix.
func (s *minioAdapter) uploads(ctx context.Context, prefix string) iter.Seq2[engine.Upload, error] {
	return func(yield func(engine.Upload, error) bool) {
		key := ""
		id := ""
		for {
			c, err := s.ready(ctx, opUploads, "")
			if err != nil {
				yield(engine.Upload{}, err)
				return
			}
			out, err := s.core.ListMultipartUploads(c.watch(ctx), s.name, prefix, key, id, "", 0)
			if err == nil && out.IsTruncated && out.NextKeyMarker == key && out.NextUploadIDMarker == id {
				err = errNoMarker
			}
			if err != nil {
				yield(engine.Upload{}, s.failUnpaid(opUploads, prefix, err, c, ""))
				return
			}
			for _, u := range out.Uploads {
				up := engine.Upload{Key: u.Key, ID: u.UploadID, Initiated: u.Initiated}
				err := s.checkContext(ctx, opUploads, prefix)
				if err != nil {
					up = engine.Upload{}
				}
				if !yield(up, err) || err != nil {
					return
				}
			}
			if !out.IsTruncated {
				return
			}
			key = out.NextKeyMarker
			id = out.NextUploadIDMarker
		}
	}
}
