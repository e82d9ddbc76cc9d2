package gateway

import (
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"regexp"

	"github.com/s3fence/s3fence/guard"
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

// xmlVersion holds the fields of a version that the gateway reads.
type xmlVersion struct {
	Key       string
	VersionID string `xml:"VersionId"`
	ETag      string
	Size      int64
	Prefix    string
}

// versionFields are the elements of a version that describe its bytes.
var versionFields = regexp.MustCompile(`<(LastModified|ETag|Size)>[^<]*</\w+>`)

func (g *Gateway) listVersions(w *writer, q *request) error {
	// The keys are read here. The response has no EncodingType, so clients don't decode them.
	q.query.Del("encoding-type")
	resp, err := g.forward(q, http.MethodGet, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return w.answer(resp, false)
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, 64<<20))
	if err != nil {
		return err
	}
	var doc xmlVersions
	if err := xml.Unmarshal(b, &doc); err != nil {
		return refused(http.StatusBadGateway, "InternalError", "the store's list of versions can't be read")
	}
	out := xmlVersions{XMLName: xml.Name{Local: doc.XMLName.Local}, Space: doc.XMLName.Space}
	for _, e := range doc.Entries {
		e.XMLName.Space = ""
		var v xmlVersion
		if err := xml.Unmarshal([]byte("<e>"+e.Inner+"</e>"), &v); err != nil {
			return refused(http.StatusBadGateway, "InternalError", "the store's list of versions can't be read")
		}
		switch e.XMLName.Local {
		case "Version":
			if guard.IsOwn(v.Key) {
				continue
			}
			if guard.MayBeTombstone(v.Size) {
				obj, err := q.of.Guard.Store().Head(q.Context(), v.Key, guard.HeadOptions{VersionID: v.VersionID})
				if isGone(err) || err == nil && isTombstone(obj.Metadata[guard.RecordKey]) {
					continue
				}
				if err != nil {
					return err
				}
				if !sameETag(obj.ETag, v.ETag) { // the version "null" was written again
					e.Inner = versionFields.ReplaceAllString(e.Inner, "") + fmt.Sprintf("<LastModified>%s</LastModified><ETag>%s</ETag><Size>%d</Size>",
						obj.LastModified.UTC().Format(timeFormat), escaped(quoted(obj.ETag)), obj.Size)
				}
			}
		case "DeleteMarker":
			if guard.IsOwn(v.Key) {
				continue
			}
		case "CommonPrefixes":
			if guard.IsOwn(v.Prefix) {
				continue
			}
		}
		out.Entries = append(out.Entries, e)
	}
	w.xml(http.StatusOK, out, false)
	return nil
}
