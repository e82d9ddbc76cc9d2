package s3text

import (
	"cmp"
	_ "embed"
	"mime"
	"path"
	"slices"
	"strings"
	"sync"
)

//go:embed mediatypes.txt
var mediaTable string

var mediaTypes = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(mediaTable) {
		if extension, t, ok := strings.Cut(strings.TrimSpace(line), " "); ok && extension != "#" {
			all["."+extension] = t
		}
	}
	all[".cjs"] = all[".js"] // the table has application/node, which browsers refuse to run
	return all
})

// MediaType returns the type for a name's extension, or "". Text is taken to be UTF-8. The host's tables are
// asked only about extensions that the built-in one lacks.
func MediaType(name string) string {
	extension := strings.ToLower(path.Ext(name))
	switch t, ok := mediaTypes()[extension]; {
	case !ok:
		return mime.TypeByExtension(extension)
	case strings.HasPrefix(t, "text/"):
		return t + "; charset=utf-8"
	default:
		return t
	}
}

// encodingExtensions maps a content encoding to the extension that its compressor appends to a file's name.
var encodingExtensions = map[string]string{
	"gzip": ".gz", "x-gzip": ".gz", "br": ".br", "zstd": ".zst", "compress": ".z", "bzip2": ".bz2", "xz": ".xz",
}

// DecodedType is [MediaType] for an object with a Content-Encoding, whose Content-Type describes the decoded
// content. It ignores the encoding's own extension, unless the rest of the name has no known type.
func DecodedType(name, contentEncoding string) string {
	decoded := strings.ToLower(name)
	for _, encoding := range slices.Backward(strings.Split(strings.ToLower(contentEncoding), ",")) {
		decoded = strings.TrimSuffix(decoded, encodingExtensions[strings.TrimSpace(encoding)])
	}
	return cmp.Or(MediaType(decoded), MediaType(name))
}
