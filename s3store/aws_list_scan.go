package s3store

import (
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// encoding/xml takes most of the time of a listing, and a page with metadata needs it twice: the
// SDK drops the metadata. This file reads the objects of a page in one quick pass instead. It
// handles only the plain XML that stores send, and leaves a page with anything else to the general
// parsers.

// A scannedPage is a page of ListObjectsV2 whose objects have been read.
type scannedPage struct {
	objects []types.Object
	// metadata has one entry per object, which is nil if the store reported no metadata.
	metadata []map[string]string
	// rest is the page without its objects.
	rest string
}

// scanPage parses a page's objects. It reports false unless the page has objects, and
// they are all adjacent and in plain XML.
func scanPage(page string) (p scannedPage, ok bool) {
	before, _, found := strings.Cut(page, "<Contents>")
	if !found || strings.Contains(page, "<!") { // comments and CDATA may hide tags
		return p, false
	}
	left := page[len(before):]
	for strings.HasPrefix(left, "<Contents>") {
		var fields string
		if _, fields, left, ok = element(left); !ok || !p.add(fields) {
			return p, false
		}
	}
	p.rest = before + left
	return p, !strings.Contains(p.rest, "Contents")
}

// add reads the fields of one object.
func (p *scannedPage) add(fields string) bool {
	var o types.Object
	var metadata map[string]string
	ok := eachElement(fields, func(name, content string) bool {
		ok := true
		switch name {
		case "Key":
			o.Key = new("")
			*o.Key, ok = unescape(content)
		case "ETag":
			o.ETag = new("")
			*o.ETag, ok = unescape(content)
		case "StorageClass":
			content, ok = unescape(content)
			o.StorageClass = types.ObjectStorageClass(content)
		case "Size":
			n, err := strconv.ParseInt(content, 10, 64)
			o.Size = &n
			ok = err == nil
		case "LastModified":
			t, err := time.Parse(time.RFC3339Nano, content)
			o.LastModified = new(t.UTC())
			ok = err == nil
		case "UserMetadata":
			metadata = map[string]string{}
			ok = eachElement(content, func(name, content string) (ok bool) {
				if name, ok = userMetadata(name); !ok {
					return true
				}
				metadata[strings.Clone(name)], ok = unescape(content)
				return ok
			})
		case "Internal": // see listedXML.metadata
			if metadata == nil {
				metadata = map[string]string{}
			}
		}
		return ok
	})
	p.objects = append(p.objects, o)
	p.metadata = append(p.metadata, metadata)
	return ok
}

// eachElement calls do for each of the elements that s consists of. It reports whether all were
// plain, and accepted by do.
func eachElement(s string, do func(name, content string) bool) bool {
	for s != "" {
		name, content, rest, ok := element(s)
		if !ok || !do(name, content) {
			return false
		}
		s = rest
	}
	return true
}

// element splits off the <name>content</name> that s begins with.
func element(s string) (name, content, rest string, ok bool) {
	if s, ok = strings.CutPrefix(s, "<"); !ok {
		return "", "", "", false
	}
	name, s, _ = strings.Cut(s, ">")
	if name == "" || strings.ContainsFunc(name, func(r rune) bool { return r != '-' && r != '_' && !isAlphanumeric(r) }) {
		return "", "", "", false
	}
	content, rest, ok = strings.Cut(s, "</"+name+">")
	return name, content, rest, ok
}

func isAlphanumeric(r rune) bool {
	return ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9')
}

// unescape returns a copy of an element's text, so that it does not keep the page in memory. It
// handles only printable ASCII and the escaped quotes of an ETag.
func unescape(s string) (text string, ok bool) {
	text = strings.ReplaceAll(strings.ReplaceAll(s, "&#34;", `"`), "&quot;", `"`)
	for i := range len(text) {
		if c := text[i]; c < ' ' || c > '~' || c == '&' || c == '<' || c == '>' {
			return "", false
		}
	}
	return strings.Clone(text), true
}
