package s3text

import (
	"errors"
	"mime"
	"testing"
)

func TestMediaType(t *testing.T) {
	// The host knows better only where the table has nothing.
	if err := errors.Join(mime.AddExtensionType(".otf", "application/office"), mime.AddExtensionType(".ours", "application/ours")); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"a.webm": "video/webm", "a.mp4": "video/mp4", "a.otf": "font/otf", "fonts/A.WOFF2": "font/woff2",
		"site.webmanifest": "application/manifest+json", "a.js.map": "application/json", "a.wasm": "application/wasm",
		"a.cjs": "text/javascript; charset=utf-8", "a.mjs": "text/javascript; charset=utf-8", "index.html": "text/html; charset=utf-8",
		"a.ours": "application/ours", "html": "", "a.html/b": "", "a.#": "",
	} {
		if got := MediaType(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestDecodedType(t *testing.T) {
	const css = "text/css; charset=utf-8"
	for _, tt := range []struct{ name, encoding, want string }{
		{"app.css.gz", "gzip", css},
		{"APP.CSS.GZ", "GZip", css},
		{"app.css.br", "br", css},
		{"app.css.zst", "zstd", css},
		{"app.css.gz.br", "gzip, br", css},
		{"app.css", "gzip", css},
		{"app.css.gz", "", "application/gzip"},
		{"app.css.gz", "br", "application/gzip"},
		{"app.css.gz.gz", "gzip", "application/gzip"},
		{"dump.gz", "gzip", "application/gzip"},
		{"dump.no-such-type.gz", "gzip", "application/gzip"},
		{"app.css/.gz", "gzip", "application/gzip"},
	} {
		if got := DecodedType(tt.name, tt.encoding); got != tt.want {
			t.Errorf("%s with the encoding %q: got %q, want %q", tt.name, tt.encoding, got, tt.want)
		}
	}
}
