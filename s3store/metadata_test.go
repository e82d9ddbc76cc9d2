package s3store_test

import (
	"maps"
	"mime"
	"strings"
	"testing"
	"unicode"

	"github.com/s3fence/s3fence/internal/engine"
)

// The transport is scripted, so nothing is sent to these hosts.
func TestMetadataIsEncodedForAWS(t *testing.T) {
	const onAWS = "https://s3.us-east-1.amazonaws.com"
	const room = engine.MaxMetadata - len("name"+"=?UTF-8?b?w6k=?="+"other")
	for name, c := range map[string]struct {
		url, value, other string
		encoded           bool
	}{
		"latin":           {onAWS, "café.jpg", "x", true},
		"emoji":           {onAWS, "\U0001F600", "x", true},
		"white space":     {onAWS, "a\u3000b\t c_?=", "x", true},
		"several words":   {onAWS, strings.Repeat("日本", 190), "x", true},
		"mostly ASCII":    {onAWS, "é" + strings.Repeat("a", 1600), "x", true},
		"just fits":       {onAWS, "é", strings.Repeat("x", room), true},
		"beside too much": {onAWS, "é", strings.Repeat("é", 900), true},
		"too large":       {onAWS, "é", strings.Repeat("x", room+1), false},
		"ASCII":           {onAWS, "a\tb", "x", false},
		"already encoded": {onAWS, "=?utf-8?q?caf=C3=A9?=", "x", false},
		"not UTF-8":       {onAWS, "caf\xe9", "x", false},
		"another store":   {secureURL, "café.jpg", "x", false},
	} {
		for _, sdk := range sdks {
			t.Run(name+"/"+sdk.name, func(t *testing.T) {
				store := script(denial)
				s := sdk.open(client{url: c.url, transport: store}, t)
				given := map[string]string{"name": c.value, "other": c.other}
				h := engine.Headers{Metadata: maps.Clone(given)}
				s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: h})
				s.CreateUpload(t.Context(), "k", engine.UploadRequest{Headers: h})
				if store.methods() != "PUT POST" || !maps.Equal(h.Metadata, given) {
					t.Fatalf("sent %s, and left the caller with %q", store.methods(), h.Metadata)
				}
				for _, r := range store.requests {
					value := r.Header.Get("x-amz-meta-name")
					if c.encoded {
						if strings.ContainsFunc(value, func(r rune) bool { return r > unicode.MaxASCII }) {
							t.Errorf("%s: %.40q is not ASCII", r.Method, value)
						}
						value, _ = new(mime.WordDecoder).DecodeHeader(value)
					}
					if value != c.value || r.Header.Get("x-amz-meta-other") != c.other {
						t.Errorf("%s: %q", r.Method, r.Header)
					}
				}
			})
		}
	}
}
