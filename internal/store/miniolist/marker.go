// Package miniolist works around the gaps in MinIO's listings. It detects hidden objects, and continues a listing so
// that MinIO omits nothing.
//
// Given a plain key to start after, MinIO reads only a little more than one page from each drive. Keys that sort
// before the start count towards that limit: a start inside data/ also reads all of data-old/. The page is then
// short, and is reported as the last one. With several erasure sets, a full page can have gaps too.
//
// MinIO's own continuation tokens avoid the limit. They append a tag to the key, which either starts a scan of
// all remaining keys, or names a scan that an earlier page has started. MinIO accepts a tag after any key, in any
// parameter that says where to start. If it has forgotten the named scan, because it was restarted or the client
// was slow, it silently treats the key as a plain one.
package miniolist

import (
	"encoding/base64"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/engine"
)

// NewScan is the tag that starts a scan. A scan reads to the end of the prefix in the background, so a
// listing must not start one for each page: see [engine.Scans].
const NewScan = "[minio_cache:v2,return:]"

var anyTag = regexp.MustCompile(`\[minio_cache:v2,(return:|id:[0-9a-f-]+,p:\d+,s:\d+)\]$`)

// A Marker says where a page starts. The markers of other stores have no Tag.
type Marker struct{ Key, Tag string }

// Parse reads the value of a marker, key-marker or start-after parameter.
func Parse(text string) Marker {
	tag := anyTag.FindString(text)
	return Marker{strings.TrimSuffix(text, tag), tag}
}

// ParseToken reads a continuation token. The result has a Tag only if the token is MinIO's.
func ParseToken(token string) Marker {
	text, _ := base64.StdEncoding.DecodeString(token) // other stores' tokens are opaque
	return Parse(string(text))
}

func (m Marker) String() string { return m.Key + m.Tag }

// Token returns m as a continuation token.
func (m Marker) Token() string { return base64.StdEncoding.EncodeToString([]byte(m.String())) }

func (m Marker) namesScan() bool { return m.Tag != "" && m.Tag != NewScan }

// A Listing has the parameters that decide whether a plain key is a safe start.
type Listing struct {
	Prefix string
	// PageSize is the request's max-keys.
	PageSize int
	// Scans, unless nil, has the scans that the listing may continue.
	Scans *engine.Scans
}

// Note records the scan that next names, if any. It is the marker that followed the page that starts after from.
func (l Listing) Note(from string, next Marker) {
	if next.namesScan() {
		l.Scans.Note(from, next.Tag)
	}
}

// NeedsTag reports whether MinIO may omit entries from a page that starts after a plain key.
func (l Listing) NeedsTag(key string) bool {
	name, ok := strings.CutPrefix(key, l.Prefix)
	// Without a slash, MinIO reads at most one needless key for each such character: "a" for "a.b", or "a/" for "a1".
	needless := 0
	for _, c := range name {
		if c <= '_' {
			needless++
		}
	}
	return ok && (strings.Contains(name, "/") || needless > 2+l.PageSize/16)
}

// MustRepeat reports whether the page from sent to next must be requested again with [NewScan], because MinIO may
// have forgotten the scan that sent names. A last page has no next marker, so it does not show whether that is so.
func (l Listing) MustRepeat(sent, next Marker) bool {
	return sent.namesScan() && next.Tag != sent.Tag && l.NeedsTag(sent.Key)
}

// Start returns the marker for a listing after key, on a store that may or may not be MinIO. Other stores read a
// tag as part of the key, so a marker with a tag sorts before key. The caller must skip the entries up to key.
func (l Listing) Start(key string) Marker {
	tag := l.Scans.Tag(key)
	if tag == "" && l.NeedsTag(key) {
		tag = NewScan
	}
	if tag == "" {
		return Marker{Key: key}
	}
	for len(key) > len(l.Prefix) {
		last, size := utf8.DecodeLastRuneInString(key)
		key = key[:len(key)-size]
		m := Marker{key + string(last-1) + string(utf8.MaxRune), tag}
		if last > ' ' && last != utf8.RuneError && utf8.ValidRune(last-1) && len(m.String()) <= engine.MaxKey {
			return m
		}
	}
	return Marker{}
}
