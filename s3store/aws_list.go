package s3store

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"iter"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

// List yields what the store lists, as specified by [engine.Store]. A bucket that never
// kept versions lists each object as its only version, with the id "null". The versions and
// delete markers of a key keep the store's order. If the store lists the two kinds separately,
// they are merged by time. A store that does not list its keys in order is an error.
//
// Metadata is a MinIO extension, for objects and versions. Other stores leave it nil, and
// so does MinIO if the caller may not read it.
func (s *awsAdapter) List(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		var untagged atomic.Bool
		list := func(ctx context.Context, opts engine.ListOptions) iter.Seq2[engine.Listed, error] {
			return s.list(ctx, opts, &untagged)
		}
		miniolist.ToEnd(list, func() bool { return !untagged.Load() && !s.OnAWS(ctx) })(ctx, opts)(yield)
	}
}

// list sets untagged if the store returns a marker that is not MinIO's.
func (s *awsAdapter) list(ctx context.Context, opts engine.ListOptions, untagged *atomic.Bool) iter.Seq2[engine.Listed, error] {
	return func(yield func(engine.Listed, error) bool) {
		o := listing(opts)
		if err := s.checkList(ctx, opts); err != nil {
			yield(engine.Listed{}, err)
			return
		}
		opts, ok := startInPrefix(opts)
		if !ok {
			return
		}
		next := s.objectPages(opts, untagged)
		if opts.Versions {
			next = s.versionPages(opts, untagged)
		}
		metadata := opts.Metadata
		last := ""
		for more := true; more; {
			page, truncated, err := s.page(ctx, o, opts.Prefix, &metadata, next)
			if err != nil {
				yield(engine.Listed{}, err)
				return
			}
			for _, l := range page {
				if opts.StartAfter != "" && l.Key <= opts.StartAfter {
					continue
				}
				err := s.checkContext(ctx, o, opts.Prefix)
				if l.Key < last {
					err = s.outOfOrder(o, opts.Prefix, l.Key, last)
				}
				if err != nil {
					yield(engine.Listed{}, err)
					return
				}
				if !yield(l, nil) {
					return
				}
				last = l.Key
			}
			more = truncated
		}
	}
}

// startInPrefix drops a StartAfter that is outside the prefix, since MinIO rejects it. It
// returns false if nothing is left to list.
func startInPrefix(opts engine.ListOptions) (engine.ListOptions, bool) {
	if strings.HasPrefix(opts.StartAfter, opts.Prefix) {
		return opts, true
	}
	left := opts.StartAfter < opts.Prefix
	opts.StartAfter = ""
	return opts, left
}

// A pager fetches the next page and reports whether there are more. It does not advance
// on an error.
type pager func(ctx context.Context, options ...func(*s3.Options)) (page []engine.Listed, more bool, err error)

// page fetches a page. Metadata is optional: a page that is unreadable because of it is
// fetched again without metadata, and a store that rejects the request for metadata is
// not asked again.
func (s *awsAdapter) page(ctx context.Context, o op, prefix string, metadata *bool, next pager) ([]engine.Listed, bool, error) {
	c := s.newCall(ctx)
	tap := &pageTap{metadata: *metadata, known: map[versionName]map[string]string{}}
	page, more, err := next(ctx, c.options, tap.options)
	if err == nil {
		tap.fill(page)
		return page, more, nil
	}
	_, err = s.fail(o, prefix, err, c, "")
	refused := errors.Is(err, engine.ErrRejected) || errors.Is(err, engine.ErrUnsupported)
	if !tap.metadata || (!tap.broken && !refused) {
		return nil, false, err
	}
	*metadata = !refused
	without := false
	return s.page(ctx, o, prefix, &without, next)
}

// errNoListing means that the server is not a store: a login page, for example, looks like
// an empty listing.
var errNoListing = errors.New("the response is not a listing of a bucket: is the endpoint a store?")

var errNoMarker = errors.New("the store says that there are more entries, but not where they start")

// objectPages asks for full pages, except that opts.FirstPage applies to the first.
func (s *awsAdapter) objectPages(opts engine.ListOptions, untagged *atomic.Bool) pager {
	l := miniolist.Listing{Prefix: opts.Prefix, PageSize: listPage, Scans: opts.Scans}
	var firstLimit *int32
	if opts.FirstPage > 0 {
		firstLimit = &opts.FirstPage
		l.PageSize = int(opts.FirstPage)
	}
	at := l.Start(opts.StartAfter)
	// Keys are url-encoded, since XML can't represent some characters.
	in := &s3.ListObjectsV2Input{
		Bucket: &s.name, Prefix: optional(opts.Prefix), StartAfter: optional(at.String()), MaxKeys: firstLimit,
		Delimiter: optional(opts.Delimiter), EncodingType: types.EncodingTypeUrl, RequestPayer: s.payer(),
	}
	return func(ctx context.Context, options ...func(*s3.Options)) ([]engine.Listed, bool, error) {
		out, err := s.client.ListObjectsV2(ctx, in, options...)
		if err != nil {
			return nil, false, err
		}
		if aws.ToString(out.Name) == "" {
			return nil, false, errNoListing
		}
		more := aws.ToBool(out.IsTruncated)
		if next := aws.ToString(out.NextContinuationToken); more && (next == "" || next == aws.ToString(in.ContinuationToken)) {
			return nil, false, errNoMarker
		}
		next := miniolist.ParseToken(aws.ToString(out.NextContinuationToken))
		if l.MustRepeat(at, next) {
			at.Tag = miniolist.NewScan
			in.ContinuationToken = new(at.Token())
			return nil, true, nil
		}
		untagged.CompareAndSwap(false, more && next.Tag == "")
		l.Note(at.Key, next)
		at = next
		l.PageSize = listPage
		in.ContinuationToken = out.NextContinuationToken
		in.MaxKeys = nil
		return objectsOf(out), more, nil
	}
}

func objectsOf(out *s3.ListObjectsV2Output) []engine.Listed {
	objects := make([]engine.Listed, len(out.Contents))
	for i, c := range out.Contents {
		objects[i] = engine.Listed{
			Key:          decodeKey(out.EncodingType, c.Key),
			Version:      engine.Version{ETag: aws.ToString(c.ETag), Size: size(c.Size), LastModified: aws.ToTime(c.LastModified)},
			StorageClass: string(c.StorageClass),
		}
	}
	prefixes := make([]engine.Listed, len(out.CommonPrefixes))
	for i, p := range out.CommonPrefixes {
		prefixes[i] = engine.Listed{Key: decodeKey(out.EncodingType, p.Prefix), Prefix: true}
	}
	return merge(inKeyOrder(objects), inKeyOrder(prefixes), func(o, p engine.Listed) bool { return o.Key < p.Key })
}

func (s *awsAdapter) versionPages(opts engine.ListOptions, untagged *atomic.Bool) pager {
	l := miniolist.Listing{Prefix: opts.Prefix, PageSize: listPage, Scans: opts.Scans}
	in := &s3.ListObjectVersionsInput{
		Bucket: &s.name, Prefix: optional(opts.Prefix), KeyMarker: optional(l.Start(opts.StartAfter).String()),
		EncodingType: types.EncodingTypeUrl, RequestPayer: s.payer(),
	}
	return func(ctx context.Context, options ...func(*s3.Options)) ([]engine.Listed, bool, error) {
		out, err := s.client.ListObjectVersions(ctx, in, options...)
		if err != nil {
			return nil, false, err
		}
		if aws.ToString(out.Name) == "" {
			return nil, false, errNoListing
		}
		more := aws.ToBool(out.IsTruncated)
		next := decodeKey(out.EncodingType, out.NextKeyMarker)
		if more && next == aws.ToString(in.KeyMarker) && aws.ToString(out.NextVersionIdMarker) == aws.ToString(in.VersionIdMarker) {
			return nil, false, errNoMarker
		}
		if at := miniolist.Parse(aws.ToString(in.KeyMarker)); l.MustRepeat(at, miniolist.Parse(next)) {
			in.KeyMarker = new(at.Key + miniolist.NewScan)
			return nil, true, nil
		}
		untagged.CompareAndSwap(false, more && miniolist.Parse(next).Tag == "")
		in.KeyMarker = &next
		in.VersionIdMarker = out.NextVersionIdMarker
		return versionsOf(out), more, nil
	}
}

func versionsOf(out *s3.ListObjectVersionsOutput) []engine.Listed {
	versions := make([]engine.Listed, len(out.Versions))
	for i, v := range out.Versions {
		versions[i] = engine.Listed{
			Key: decodeKey(out.EncodingType, v.Key),
			Version: engine.Version{
				ID: aws.ToString(v.VersionId), ETag: aws.ToString(v.ETag), Latest: aws.ToBool(v.IsLatest),
				Size: size(v.Size), LastModified: aws.ToTime(v.LastModified),
			},
			StorageClass: string(v.StorageClass),
		}
	}
	markers := make([]engine.Listed, len(out.DeleteMarkers))
	for i, d := range out.DeleteMarkers {
		markers[i] = engine.Listed{
			Key: decodeKey(out.EncodingType, d.Key),
			Version: engine.Version{
				ID: aws.ToString(d.VersionId), DeleteMarker: true, Latest: aws.ToBool(d.IsLatest),
				LastModified: aws.ToTime(d.LastModified),
			},
		}
	}
	order, _ := out.ResultMetadata.Get(versionOrderKey{}).(versionOrder)
	return merge(versions, markers, order.versionFirst)
}

// merge merges the two sorted halves of a page.
func merge(as, bs []engine.Listed, first func(a, b engine.Listed) bool) []engine.Listed {
	all := make([]engine.Listed, 0, len(as)+len(bs))
	for len(as) > 0 && len(bs) > 0 {
		if first(as[0], bs[0]) {
			all = append(all, as[0])
			as = as[1:]
		} else {
			all = append(all, bs[0])
			bs = bs[1:]
		}
	}
	return append(append(all, as...), bs...)
}

func decodeKey(encoding types.EncodingType, key *string) string {
	k := aws.ToString(key)
	if encoding == types.EncodingTypeUrl {
		if d, err := url.QueryUnescape(k); err == nil {
			return d
		}
	}
	return k
}

// A pageTap reads a page from the raw response, since the SDK is slow at that and drops
// unknown elements.
type pageTap struct {
	// metadata says whether to request user metadata.
	metadata bool
	known    map[versionName]map[string]string
	// scanned is empty unless scanPage could parse the page.
	scanned scannedPage
	// broken reports whether the response was complete but not XML: MinIO uses
	// metadata names as element names, whatever they contain.
	broken bool
}

type versionName struct{ key, version string }

// A listedXML is an object or a version as MinIO lists it.
type listedXML struct {
	Key       string
	VersionID string       `xml:"VersionId"`
	Metadata  *metadataXML `xml:"UserMetadata"`
	Internal  *struct{}
}

type metadataXML struct {
	Items []struct {
		XMLName xml.Name
		Value   string `xml:",chardata"`
	} `xml:",any"`
}

// maxPage exceeds the size of 1,000 entries with maximum-length keys and metadata, all escaped.
const maxPage = 64 << 20

func (t *pageTap) options(o *s3.Options) {
	o.APIOptions = append(slices.Clip(o.APIOptions), func(stack *middleware.Stack) error {
		if err := stack.Build.Add(middleware.BuildMiddlewareFunc("s3fenceAskMetadata", t.ask), middleware.After); err != nil {
			return err
		}
		if err := stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("s3fenceScanned", t.putBack), middleware.Before); err != nil {
			return err
		}
		answer := middleware.DeserializeMiddlewareFunc("s3fenceReadMetadata", t.answer)
		if _, ok := stack.Deserialize.Get("OperationDeserializer"); !ok { // a fake has replaced the parser
			return stack.Deserialize.Add(answer, middleware.After)
		}
		// Only the SDK's parser may see the shortened page. Its logger, for one, checks the length.
		return stack.Deserialize.Insert(answer, "OperationDeserializer", middleware.After)
	})
}

func (t *pageTap) ask(ctx context.Context, in middleware.BuildInput, next middleware.BuildHandler) (middleware.BuildOutput, middleware.Metadata, error) {
	if req, ok := in.Request.(*smithyhttp.Request); ok && t.metadata {
		req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&metadata=true", "&")
	}
	return next.HandleBuild(ctx, in)
}

func (t *pageTap) answer(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (
	middleware.DeserializeOutput, middleware.Metadata, error,
) {
	out, md, err := next.HandleDeserialize(ctx, in)
	resp, ok := out.RawResponse.(*smithyhttp.Response)
	if err != nil || !ok || resp.StatusCode < 200 || resp.StatusCode > 299 {
		return out, md, err
	}
	page, rerr := io.ReadAll(io.LimitReader(resp.Body, maxPage))
	if rerr == nil && len(page) < maxPage {
		if p, ok := scanPage(string(page)); ok {
			t.scanned = p
			page = []byte(p.rest)
		} else if t.metadata {
			t.read(page)
		}
		if bytes.Contains(page, []byte("<DeleteMarker")) {
			md.Set(versionOrderKey{}, readVersionOrder(page))
		}
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(page), rest{resp.Body, rerr}), resp.Body}
	return out, md, nil
}

// putBack adds the objects that scanPage removed from the page to the SDK's result.
func (t *pageTap) putBack(ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler) (
	middleware.DeserializeOutput, middleware.Metadata, error,
) {
	out, md, err := next.HandleDeserialize(ctx, in)
	if list, ok := out.Result.(*s3.ListObjectsV2Output); ok && t.scanned.objects != nil {
		list.Contents = t.scanned.objects
		for i, o := range list.Contents {
			t.known[versionName{key: decodeKey(list.EncodingType, o.Key)}] = t.scanned.metadata[i]
		}
	}
	return out, md, err
}

// rest is the remainder of a body. err is the error of an earlier read, if any.
type rest struct {
	io.Reader
	err error
}

func (r rest) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	return r.Reader.Read(p)
}

func (t *pageTap) read(page []byte) {
	var list struct {
		EncodingType string
		Contents     []listedXML
		Version      []listedXML
	}
	if err := xml.Unmarshal(page, &list); err != nil {
		t.broken = true
		return
	}
	for _, e := range slices.Concat(list.Contents, list.Version) {
		if md, ok := e.metadata(); ok {
			t.known[versionName{decodeKey(types.EncodingType(list.EncodingType), &e.Key), e.VersionID}] = md
		}
	}
}

// fill adds the metadata in the response to the entries of a page.
func (t *pageTap) fill(page []engine.Listed) {
	for i, l := range page {
		if t.metadata && !l.Prefix && !l.DeleteMarker {
			page[i].Metadata = t.known[versionName{l.Key, l.ID}]
		}
	}
}

// metadata returns the entry's user metadata, and whether the store reported it. For an
// object without metadata, MinIO omits the UserMetadata element but still sends Internal.
func (l listedXML) metadata() (md map[string]string, said bool) {
	if l.Metadata == nil {
		return map[string]string{}, l.Internal != nil
	}
	md = make(map[string]string, len(l.Metadata.Items))
	for _, item := range l.Metadata.Items {
		if name, ok := userMetadata(item.XMLName.Local); ok {
			md[name] = item.Value
		}
	}
	return md, true
}

// userMetadata returns the name of the metadata that an element holds. Other elements hold
// Content-Type and the like.
func userMetadata(element string) (name string, ok bool) {
	return strings.CutPrefix(strings.ToLower(element), "x-amz-meta-")
}
