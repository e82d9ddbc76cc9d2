package s3store

import (
	"context"
	"maps"
	"mime"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/engine"
)

// encodedMetadata returns user metadata in the form in which it is sent to store. AWS reads a header's
// bytes as Latin-1, but decodes RFC 2047, so it gets UTF-8 outside ASCII in that form. A value stays raw
// if encoding it would exceed AWS's limit, which does not count the prefix x-amz-meta-.
func encodedMetadata(ctx context.Context, store engine.Store, metadata map[string]string) map[string]string {
	var names []string
	room := engine.MaxMetadata
	for name, value := range metadata {
		room -= len(name) + len(value)
		if utf8.ValidString(value) && utf8.RuneCountInString(value) < len(value) {
			names = append(names, name)
		}
	}
	if len(names) == 0 || !store.OnAWS(ctx) {
		return metadata
	}
	slices.Sort(names)
	metadata = maps.Clone(metadata)
	for _, name := range names {
		encoded := encodedWords(metadata[name])
		if growth := len(encoded) - len(metadata[name]); growth <= room {
			metadata[name] = encoded
			room -= growth
		}
	}
	return metadata
}

// encodedWords returns the shorter of RFC 2047's two encodings, with its letter in upper case as AWS
// writes it.
func encodedWords(text string) string {
	q := mime.QEncoding.Encode("UTF-8", text)
	if b := mime.BEncoding.Encode("UTF-8", text); len(b) < len(q) {
		return strings.ReplaceAll(b, "=?UTF-8?b?", "=?UTF-8?B?")
	}
	return strings.ReplaceAll(q, "=?UTF-8?q?", "=?UTF-8?Q?")
}
