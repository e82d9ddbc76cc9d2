package miniolist

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/s3fence/s3fence/internal/engine"
)

const scan = "[minio_cache:v2,id:0a-1b,p:0,s:1]"

// Another store reads the tag as part of the key, and must still list everything after the key.
func TestStartSortsBeforeItsKey(t *testing.T) {
	t.Parallel()
	l := Listing{Prefix: "in/", PageSize: 1000}
	for _, name := range []string{"a/b", "a/", "a/0", "a/ ", "a/\x01", "a/é", "a/\uE000", "a/\uFFFD", "a/\U0010FFFF", "a/" + strings.Repeat("x", engine.MaxKey-5)} {
		key := l.Prefix + name
		m := l.Start(key)
		text := m.String()
		if m.Tag != NewScan || text >= key || !strings.HasPrefix(text, "in/a") || !utf8.ValidString(text) || len(text) > engine.MaxKey || Parse(text) != m {
			t.Errorf("the start after %.20q is %.40q", key, text)
		}
	}
	for _, key := range []string{"", "in/", "in/2026-01-01.csv", "out/a/b"} {
		if m := l.Start(key); m != (Marker{Key: key}) {
			t.Errorf("the start after %q is %q", key, m)
		}
	}
}

func TestScanCoversOnlyLaterKeys(t *testing.T) {
	t.Parallel()
	l := Listing{Scans: new(engine.Scans)}
	l.Note("a", Marker{Tag: NewScan})
	l.Note("m", Marker{Tag: scan})
	for key, want := range map[string]string{"b": "", "m": scan, "z": scan} {
		if got := l.Start(key).Tag; got != want {
			t.Errorf("the tag after %s is %q, want %q", key, got, want)
		}
	}
}

func TestTokensOfOtherStoresHaveNoTag(t *testing.T) {
	t.Parallel()
	for token, want := range map[string]string{"1ueGcxLPRx1Tr/XYExHnhbYLgveDs2J/wm36Hy4vbOwM=": "", "a/b": "", Marker{"a/b", scan}.Token(): scan} {
		if got := ParseToken(token).Tag; got != want {
			t.Errorf("%s has the tag %q, want %q", token, got, want)
		}
	}
}
