package s3text

import "testing"

func TestFolder(t *testing.T) {
	for prefix, want := range map[string]string{"": "", "a": "a/", "a/": "a/", "a//": "a//", "/": "/"} {
		if got := Folder(prefix); got != want {
			t.Errorf("%q: %q, want %q", prefix, got, want)
		}
	}
}

func TestETags(t *testing.T) {
	for _, etag := range []string{`ab-1`, `"ab-1"`, ` "ab-1" `} {
		if Unquote(etag) != `ab-1` || Quote(etag) != `"ab-1"` || !SameETag(etag, `"ab-1"`) || SameETag(etag, `"ab"`) {
			t.Errorf("%s: unquoted %s, quoted %s", etag, Unquote(etag), Quote(etag))
		}
	}
	if got := Quote(""); got != "" {
		t.Errorf("no ETag is quoted as %s", got)
	}
}
