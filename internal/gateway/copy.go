package gateway

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// xmlCopied is the response to CopyObject.
type xmlCopied struct {
	XMLName      xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyObjectResult"`
	LastModified string
	ETag         string
}

// timeFormat is the time format in S3's XML documents.
const timeFormat = "2006-01-02T15:04:05.000Z"

func (g *Gateway) copyObject(w *writer, req *request) error {
	src, err := g.source(req)
	if err != nil {
		return err
	}
	o, err := req.options()
	if err != nil {
		return err
	}
	o.Event = engine.EventCopy
	var c engine.CopyOptions
	if c.ReplaceHeaders, err = req.directive("X-Amz-Metadata-Directive"); err != nil {
		return err
	}
	if c.ReplaceTags, err = req.directive("X-Amz-Tagging-Directive"); err != nil {
		return err
	}
	// The bytes and the tags are requested together, since most copies are small.
	var reads errgroup.Group
	tagsDenied := false
	if !c.ReplaceTags {
		reads.Go(g.recovering(req.Context(), func() error {
			err := src.read(req.Context(), func(from engine.Store) (err error) {
				o.Tags, err = from.Tags(req.Context(), src.key, src.version)
				return err
			})
			tagsDenied = errors.Is(err, guard.ErrDenied) // S3's own copy of an object without tags needs no such permission
			if tagsDenied || errors.Is(err, guard.ErrUnsupported) {
				return nil
			}
			return err
		}))
	}
	obj, r, err := src.open(req.Context(), engine.ReadOptions{VersionID: src.version})
	if err == nil {
		defer r.Close()
	}
	tagsErr := reads.Wait()
	toItself := err == nil && src.name == req.bucket && src.key == req.key && src.version == ""
	if toItself && g.isOwnResult(req, obj) {
		wrote(w.Header(), engine.Result{VersionID: obj.VersionID, SSE: obj.SSE}, o.SSE)
		w.xml(http.StatusOK, xmlCopied{LastModified: obj.LastModified.UTC().Format(timeFormat), ETag: s3text.Quote(obj.ETag)}, false)
		return nil
	}
	if err := cmp.Or(src.found(req, obj, err), tagsErr); err != nil {
		return g.unlessLate(req, req.key, err)
	}
	if toItself && !c.ReplaceHeaders && !c.ReplaceTags && !req.copyChanges(obj, o) {
		return s3Error(http.StatusBadRequest, "InvalidRequest", "the object would be copied to itself, and nothing would change")
	}
	if tagsDenied {
		if err := g.checkUntagged(req, src); err != nil {
			return err
		}
	}
	if !c.ReplaceHeaders {
		// As on S3, a copy does not inherit its storage class, its redirect or its ACL.
		h := obj.Headers
		h.StorageClass = o.StorageClass
		h.WebsiteRedirect = o.WebsiteRedirect
		h.ACL = o.ACL
		h.Metadata = maps.Clone(h.Metadata)
		maps.DeleteFunc(h.Metadata, func(name, _ string) bool { return hidden(metadataHeader + name) })
		o.Headers = h
	}
	small := obj.Size < rules.MinRandomPartsSize
	if !small && src.name != req.bucket { // otherwise Guard.Copy does it
		src.bucket.Guard.CarryMD5(obj, &o)
		// Only the destination's profile is available, but the source is usually on the same store.
		if o.KnownMD5 != "" && o.KnownMD5 != obj.Metadata[engine.MD5Key] && rules.LooksRandom(obj.ETag) {
			o.KnownMD5 = ""
			_ = req.backend.Guard.CheckStore(req.Context(), false) // reads the profile; the write reports one that is unusable
			req.backend.Guard.CarryMD5(obj, &o)
		}
	}
	source := digest(obj.ETag, obj.VersionID, obj.Metadata[engine.RecordKey], o.Headers, o.Tags)
	return w.slowly(g, req, func() (_ any, err error) {
		var res engine.Result
		if src.name != req.bucket || small {
			body := sourceReader{&exactReader{r: r, size: obj.Size}}
			res, err = g.putContent(req, &content{Reader: body, size: obj.Size, needsMD5: small, digest: func() string { return source }}, o)
		} else {
			_ = r.Close()
			res, err = g.write(req, write{
				key: req.key, precondition: req.precondition(), content: source,
				do: func(ctx context.Context, a attempt) (engine.Result, error) {
					from := engine.CopyFrom{Key: src.key, VersionID: src.version, ETag: obj.ETag}
					return req.backend.Guard.Copy(ctx, a.tok, req.key, from, &engine.CopyOptions{PutOptions: *a.putOptions(o), ReplaceHeaders: true, ReplaceTags: true})
				},
			})
		}
		if err != nil {
			return nil, err
		}
		wrote(w.later, res, o.SSE)
		return xmlCopied{LastModified: time.Now().UTC().Format(timeFormat), ETag: s3text.Quote(res.ETag)}, nil
	})
}

// A sourceReader reads the source of a copy. Its errors count as the gateway's own: they do not
// concern the program's request body, and a server-side copy would not have had them.
type sourceReader struct{ io.Reader }

// Read implements io.Reader.
func (r sourceReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = declined(http.StatusServiceUnavailable, "ServiceUnavailable", "the source of the copy can't be read: %v", err)
	}
	return n, err
}

// An exactReader fails unless r has exactly size bytes. [engine.Guard.PutStream] accepts a stream of any length.
type exactReader struct {
	r          io.Reader
	size, read int64
}

// Read implements io.Reader.
func (e *exactReader) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.read += int64(n)
	if e.read > e.size || (err == io.EOF && e.read < e.size) {
		return 0, fmt.Errorf("its store reported %d bytes, but sent %d", e.size, e.read)
	}
	return n, err
}

// directive reports whether the copy's own headers replace those of the source.
func (req *request) directive(name string) (replace bool, err error) {
	switch req.Header.Get(name) {
	case "", "COPY":
		return false, nil
	case "REPLACE":
		return true, nil
	}
	return false, s3Error(http.StatusBadRequest, "InvalidArgument", "%s must be COPY or REPLACE", strings.ToLower(name))
}

// A source is the source object of a copy.
type source struct {
	bucket       backend
	name         string
	key, version string
	object       engine.Object
	// conditions are the request's headers, without aliases.
	conditions http.Header
}

// read sends a request for the source, with the Guard's retry policy. A copy is one request for
// the program but several for the gateway, so the program's retries alone would make it less
// reliable than on S3.
func (s *source) read(ctx context.Context, request func(engine.Store) error) error {
	for failures := 1; ; failures++ {
		err := request(s.bucket.Guard.Store())
		if err == nil || errors.Is(err, guard.ErrNotFound) || errors.Is(err, guard.ErrPreconditionFailed) {
			return err
		}
		if err := s.bucket.Guard.Pause(ctx, failures, err); err != nil {
			return err
		}
	}
}

func (s *source) get(ctx context.Context, o engine.ReadOptions) (obj engine.Object, r io.ReadCloser, err error) {
	err = s.read(ctx, func(from engine.Store) (err error) {
		obj, r, err = from.Get(ctx, s.key, o)
		return err
	})
	return obj, r, err
}

func (s *source) head(ctx context.Context) (obj engine.Object, err error) {
	err = s.read(ctx, func(from engine.Store) (err error) {
		obj, err = from.Head(ctx, s.key, engine.HeadOptions{VersionID: s.version})
		return err
	})
	return obj, err
}

// resolvePlus reads each "+" in the source's encoded path as a space, as AWS does and as gocloud.dev expects.
// An object at the literal key takes precedence, for programs that don't encode the path.
func (s *source) resolvePlus(ctx context.Context, encoded string) error {
	if !strings.Contains(encoded, "+") || !s.bucket.Guard.Store().OnAWS(ctx) {
		return nil
	}
	switch obj, err := s.head(ctx); {
	case errors.Is(err, guard.ErrNotFound), tombstone.IsText(obj.Metadata[engine.RecordKey]):
	case errors.Is(err, guard.ErrDenied): // the response for a missing key, without s3:ListBucket
	case errors.Is(err, engine.ErrRejected) && s.version != "": // the version belongs to the other key
	default:
		return err
	}
	path, err := url.QueryUnescape(encoded)
	_, s.key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return err
}

// source returns the source that x-amz-copy-source names, without its object.
func (g *Gateway) source(req *request) (*source, error) {
	text, query, _ := strings.Cut(req.Header.Get(copySource), "?")
	path, err := url.PathUnescape(text)
	if err != nil {
		return nil, s3Error(http.StatusBadRequest, "InvalidArgument", "x-amz-copy-source can't be read")
	}
	var s source
	s.name, s.key, _ = strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if v, err := url.ParseQuery(query); err == nil {
		s.version = v.Get("versionId")
	}
	var ok bool
	if s.bucket, ok, err = g.bucket(req.Context(), s.name); err != nil {
		return nil, err
	}
	if !ok {
		return nil, declined(http.StatusNotFound, "NoSuchBucket", "this endpoint does not serve the bucket %q, so it can't copy from it", s.name)
	}
	if s.bucket.Guard == nil {
		return nil, errNoGuard
	}
	if err := engine.CheckKey(s.key); err != nil {
		return nil, err
	}
	if err := s.resolvePlus(req.Context(), text); err != nil {
		return nil, err
	}
	if err := g.checkOwner(req, "X-Amz-Source-Expected-Bucket-Owner", s.bucket, s.name, s.key); err != nil {
		return nil, err
	}
	if engine.IsOwn(s.key) {
		return nil, s3Error(http.StatusNotFound, "NoSuchKey", "there is no object %q", s.key)
	}
	s.conditions = req.Header.Clone()
	g.unalias(s.conditions, copySource+"-", s.name, s.key)
	return &s, nil
}

// found takes the result of reading the source, and checks the request's conditions against it.
func (s *source) found(req *request, o engine.Object, err error) error {
	switch {
	case err != nil:
		return err
	case tombstone.IsText(o.Metadata[engine.RecordKey]):
		return guard.ErrNotFound
	case o.Size < 0:
		return fmt.Errorf("%w: it reports no size for the object to copy", engine.ErrRejected)
	}
	if status, header := condition(s.conditions, "x-amz-copy-source-", o); status != http.StatusOK {
		return unmet(header)
	}
	s.object = o
	if o.VersionID != "" {
		req.w.Header().Set("x-amz-copy-source-version-id", o.VersionID)
	}
	return nil
}
