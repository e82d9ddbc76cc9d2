package gateway

import (
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// maxListing exceeds the size of a page of the longest keys, all escaped.
const maxListing = 64 << 20

// direct asks the store for just the page that the program wants. The page can be used as it is if
// it has nothing to hide, as is usual. Otherwise, and after any failure, ok
// is false. In either case it adds to details the other fields that the store returned for the
// objects.
func (g *Gateway) direct(req *request, p page, details map[listedWrite]xmlDetails) (entries []engine.Info, more, ok bool) {
	asked := min(p.max+1, maxPage) // MinIO may report a truncated listing after the last common prefix
	query := req.storeQuery(p)
	query.Set("max-keys", strconv.Itoa(asked))
	r, err := http.NewRequestWithContext(req.Context(), http.MethodGet, "/?"+query.Encode(), nil)
	if err != nil {
		return nil, false, false
	}
	got, err := g.pageAfter(req, r, p, "start-after")
	if err != nil {
		return nil, false, false
	}
	var doc struct {
		XMLName      xml.Name `xml:"ListBucketResult"`
		EncodingType string
		IsTruncated  bool
		Contents     []struct {
			Key, ETag, StorageClass string
			LastModified            time.Time
			Size                    int64
			xmlDetails
		}
		CommonPrefixes []xmlPrefix
	}
	if got.StatusCode != http.StatusOK || xml.Unmarshal(got.document, &doc) != nil {
		return nil, false, false
	}
	entries = make([]engine.Info, 0, len(doc.Contents)+len(doc.CommonPrefixes))
	for _, c := range doc.Contents {
		key := decoded(doc.EncodingType, c.Key)
		o := engine.Object{ETag: c.ETag, Size: c.Size, LastModified: c.LastModified, Headers: guard.Headers{StorageClass: c.StorageClass}}
		entries = append(entries, engine.Info{Key: key, Object: o})
		details[listedWrite{key, s3text.Quote(c.ETag)}] = c.visible()
	}
	for _, c := range doc.CommonPrefixes {
		entries = append(entries, engine.Info{Key: decoded(doc.EncodingType, c.Prefix), Prefix: true})
	}
	if len(doc.CommonPrefixes) > 0 {
		slices.SortFunc(entries, func(a, b engine.Info) int { return strings.Compare(a.Key, b.Key) })
	}
	if !doc.IsTruncated {
		keys := make([]string, len(entries))
		for i, e := range entries {
			keys[i] = e.Key
		}
		if omitted, err := g.omitted(req, p, keys, false); err != nil || len(omitted) > 0 {
			return nil, false, false
		}
	}
	hides := slices.ContainsFunc(entries, func(e engine.Info) bool { return engine.IsOwn(e.Key) || e.Key <= p.after || g.doubtful(req, e) })
	return entries[:min(len(entries), p.max)], doc.IsTruncated || len(entries) > p.max, !hides && (len(entries) >= asked || !doc.IsTruncated)
}

// passRefusedListing asks the store for a page without entries, and returns its response to the
// program if that is an error. It is not an error if the store does not support such a listing.
func passRefusedListing(w *writer, req *request, p page) (refused bool, err error) {
	r, err := http.NewRequestWithContext(req.Context(), http.MethodGet, "/?"+req.emptyPageQuery(p), nil)
	if err != nil {
		return true, err
	}
	resp, err := req.backend.send(r)
	if err != nil {
		return !errors.Is(err, errors.ErrUnsupported), err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusNotImplemented {
		return false, nil
	}
	return true, w.answer(resp, false)
}

// emptyPageQuery returns the query that asks the store whether it would list p.
func (req *request) emptyPageQuery(p page) string {
	query := req.storeQuery(p)
	query.Set("max-keys", "0")
	return query.Encode()
}

// storeQuery returns the parameters that ask the store for the listing that p belongs to.
func (req *request) storeQuery(p page) url.Values {
	query := url.Values{"list-type": {"2"}, "encoding-type": {"url"}}
	if req.wantsOwners() {
		query.Set("fetch-owner", "true")
	}
	for name, value := range map[string]string{"prefix": p.prefix, "delimiter": p.delimiter} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}

// decoded returns a key of a listing that has this EncodingType.
func decoded(encoding, key string) string {
	if plain, err := url.QueryUnescape(key); err == nil && encoding == "url" {
		return plain
	}
	return key
}
