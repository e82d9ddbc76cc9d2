package s3store_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// isCheck reports whether r belongs to the check that a store has not changed since it was tested.
func isCheck(r *http.Request) bool { return strings.Contains(r.URL.Path, "/.s3fence/staging/check/") }

// A soundStore serves the objects of that check. It honours conditions, and keeps no content.
type soundStore struct {
	mu      sync.Mutex
	writes  int
	objects map[string]http.Header
}

func (s *soundStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.objects == nil {
		s.objects = make(map[string]http.Header)
	}
	object := s.objects[r.URL.Path]
	match := r.Header.Get("If-Match")
	switch {
	case r.Method == http.MethodDelete:
		delete(s.objects, r.URL.Path)
		w.WriteHeader(http.StatusNoContent)
	case object == nil && (r.Method != http.MethodPut || match != ""):
		xmlError(w, r, http.StatusNotFound, "NoSuchKey", "")
	case r.Method != http.MethodPut:
		for name := range object {
			w.Header().Set(name, object.Get(name))
		}
	case match != object.Get("ETag"):
		xmlError(w, r, http.StatusPreconditionFailed, "PreconditionFailed", "")
	default:
		s.writes++
		object = http.Header{"Etag": {fmt.Sprintf(`"%d"`, s.writes)}, "Last-Modified": {time.Now().UTC().Format(http.TimeFormat)}}
		for name, values := range r.Header {
			if strings.HasPrefix(name, "X-Amz-Meta-") {
				object[name] = values
			}
		}
		s.objects[r.URL.Path] = object
		w.Header().Set("ETag", object.Get("ETag"))
	}
}
