package gateway_test

import (
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/gateway"
)

// TestFileBecomesFolder: the folder is listed, since the file's delete leaves nothing that could hide it.
func TestFileBecomesFolder(t *testing.T) {
	onEachStore(t, func(t *testing.T, w *gatewayFixture) {
		o := w.owner(t)
		must(t, o.writes("d/a", "-d/a", "d/a/b/c", "e", "e/f", "-e"))
		for prefix, want := range map[string]string{"d/a/": "d/a/b/", "e/": "e/f"} {
			if got := o.folders(t, prefix); !slices.Equal(got, []string{want}) {
				t.Errorf("%s has %q", prefix, got)
			}
		}
	})
}

// TestParentMarkers: Arrow marks each parent of its output, whatever the gateway was given.
func TestParentMarkers(t *testing.T) {
	w := localFixture(t).exclusive(t, "a/b/job/")
	for _, given := range []string{"a/b/job/", ""} {
		o := w.owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = given })
		for _, key := range []string{"a/", "a/b/", "a/b/job/"} {
			_, err := o.put(key, "")
			must(t, err)
			if _, err := o.guard.Stat(t.Context(), key); (err == nil) != (key == "a/b/job/") {
				t.Errorf("%s: %v", key, err)
			}
		}
		for key, body := range map[string]string{"a/": "data", "a/c/": "", "a": ""} {
			_, err := o.put(key, body)
			refused(t, err, "AccessDenied", "")
		}
		must(t, o.guard.Release(t.Context()))
	}
}
