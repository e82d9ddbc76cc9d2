package engine

import (
	"context"
	"strings"
	"testing"
)

func TestETagForms(t *testing.T) {
	const md5OfX = "9dd4e461268c8034f5c8564e155c67a6"
	for etag, want := range map[string]bool{
		md5OfX: true, `"` + md5OfX + `"`: true, strings.ToUpper(md5OfX): true,
		md5OfX + "-1": false, md5OfX[1:]: false, "0" + md5OfX[1:]: false,
	} {
		if got := isMD5(t.Context(), etag, Bytes([]byte("x"))); got != want {
			t.Errorf("%s is the MD5 of x: %v", etag, got)
		}
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if isMD5(canceled, "d41d8cd98f00b204e9800998ecf8427e", Bytes([]byte("x"))) { // the empty MD5
		t.Error("bytes that were not read have an MD5")
	}
	if !sameETag(`"a"`, "a") || sameETag(`"a"`, `"b"`) {
		t.Error("ETags are compared with their quotes, or not at all")
	}
}

func TestETagFolderMarker(t *testing.T) {
	if !IsFolderMarker("a/", 0) || IsFolderMarker("a/", 1) || IsFolderMarker("a", 0) {
		t.Error("a marker is empty, and its key ends in a slash")
	}
}
