package gateway

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// xmlVersions is the ListObjectVersions response, parsed only enough to filter it. Entries
// keep their order and content.
type xmlVersions struct {
	XMLName xml.Name
	Space   string     `xml:"xmlns,attr,omitempty"`
	Entries []xmlEntry `xml:",any"`
}

type xmlEntry struct {
	XMLName xml.Name
	Inner   string `xml:",innerxml"`
}

// xmlVersion holds the fields of an entry that the gateway reads.
type xmlVersion struct {
	Key       string
	VersionID string `xml:"VersionId"`
	ETag      string
	Size      int64
	Prefix    string
}

// keyFields are the elements that EncodingType applies to.
var keyFields = regexp.MustCompile(`<(Key|Prefix|Delimiter|KeyMarker|NextKeyMarker)>[^<]*`)

// versionFields are the elements of a version that describe its bytes.
var versionFields = regexp.MustCompile(`<(LastModified|ETag|Size)>[^<]*</\w+>`)

func (g *Gateway) listVersions(w *writer, req *request) error {
	p, err := req.page()
	if err != nil {
		return err
	}
	req.query.Set("encoding-type", "url") // XML can't carry every key
	r, err := req.forwarded(req.Context(), http.MethodGet, nil)
	if err != nil {
		return err
	}
	marker := req.query.Get("key-marker")
	p.startAt(marker)
	got, err := g.versionsPage(req, r, p)
	if err != nil {
		return err
	}
	if got.StatusCode != http.StatusOK {
		return w.answer(got.Response, false)
	}
	var doc xmlVersions
	if err := xml.Unmarshal(got.document, &doc); err != nil {
		return s3Error(http.StatusBadGateway, "InternalError", "the store's list of versions can't be read")
	}
	encoding := ""
	if i := slices.IndexFunc(doc.Entries, func(e xmlEntry) bool { return e.XMLName.Local == "EncodingType" }); i >= 0 {
		encoding = doc.Entries[i].Inner
	}
	checks, ctx := errgroup.WithContext(req.Context())
	checks.SetLimit(concurrentChecks)
	for i := range doc.Entries {
		e := &doc.Entries[i]
		var v xmlVersion
		if err := xml.Unmarshal([]byte("<e>"+e.Inner+"</e>"), &v); err != nil {
			return errors.Join(s3Error(http.StatusBadGateway, "InternalError", "the store's list of versions can't be read"), checks.Wait())
		}
		v.Key = decoded(encoding, v.Key+v.Prefix)
		switch {
		case engine.IsOwn(v.Key), e.XMLName.Local == "EncodingType" && p.encoding == "":
			*e = xmlEntry{}
		case e.XMLName.Local == "KeyMarker" && encoding == "url": // the store may have been sent another tag
			e.Inner = urlEncode(marker)
		case e.XMLName.Local == "CommonPrefixes" && req.backend.Guard != nil && g.leadsToOwn(req, v.Key):
			checks.Go(g.recovering(ctx, func() error { return e.clearIfOnlyOwn(ctx, req.backend.Guard.Store(), v.Key) }))
		case e.XMLName.Local == "Version" && g.mayBeTombstone(req, v.Key, v.Size):
			if req.backend.Guard == nil {
				return errNoGuard
			}
			checks.Go(g.recovering(ctx, func() error { return e.clearIfTombstone(ctx, req.backend.Guard.Store(), v) }))
		}
	}
	if err := checks.Wait(); err != nil {
		return err
	}
	var entries strings.Builder
	for _, e := range doc.Entries {
		if name := e.XMLName.Local; name != "" {
			fmt.Fprintf(&entries, "<%s>%s</%s>", name, e.Inner, name)
		}
	}
	out := xmlEntry{doc.XMLName, hiddenElements.ReplaceAllString(entries.String(), "")}
	if p.encoding == "" && encoding != "" {
		out.Inner = keyFields.ReplaceAllStringFunc(out.Inner, func(field string) string {
			name, key, _ := strings.Cut(field, ">")
			return name + ">" + escaped(decoded(encoding, html.UnescapeString(key)))
		})
	}
	w.xml(http.StatusOK, out, false)
	return nil
}

// clearIfTombstone clears the entry of version v if that is a tombstone.
func (e *xmlEntry) clearIfTombstone(ctx context.Context, store engine.Store, v xmlVersion) error {
	switch obj, err := store.Head(ctx, v.Key, engine.HeadOptions{VersionID: v.VersionID}); {
	case calls.Gone(err), err == nil && tombstone.IsText(obj.Metadata[engine.RecordKey]):
		*e = xmlEntry{}
	case unreadable(err):
	case err != nil:
		return err
	case !s3text.SameETag(obj.ETag, v.ETag): // the version "null" was written again
		e.Inner = versionFields.ReplaceAllString(e.Inner, "") + fmt.Sprintf("<LastModified>%s</LastModified><ETag>%s</ETag><Size>%d</Size>",
			obj.LastModified.UTC().Format(timeFormat), escaped(s3text.Quote(obj.ETag)), obj.Size)
	}
	return nil
}
