package s3store_test

import (
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestListInFolderOrder(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, objectPage("", contents("", "blog/x", "blog-old/x", "blog.html", "z")))
	})
	got, err := names(t, client{url: r.URL}.aws(t), engine.ListOptions{})
	if want := []string{"blog-old/x", "blog.html", "blog/x", "z"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

// A guard that resumed the listing after b would never see a.
func TestListOutOfOrderIsNotResumed(t *testing.T) {
	r := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, objectPage("", contents("", "b", "a", "c")))
	})
	var last error
	for _, err := range engine.New(client{url: r.URL}.aws(t), nil).Walk(t.Context(), "", &engine.WalkOptions{Listed: true, NoMetadata: true}) {
		last = err
	}
	contains(t, last, "out of order")
}
