package owner

import (
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/s3fence/s3fence/internal/gateway"
)

// OpenUploads tracks the keys with a multipart upload that was begun through a gateway, and is still open. It goes
// by key, so that a retry replaces an abandoned first attempt. It is safe for concurrent use.
type OpenUploads struct {
	mu   sync.Mutex
	urls map[string]bool
}

// maxOpenUploads is how many keys are remembered.
const maxOpenUploads = 10_000

// Observe must get each event of the gateway. It returns the number of keys.
func (u *OpenUploads) Observe(e gateway.Event) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	url := "s3://" + e.Bucket + "/" + e.Key
	succeeded := e.Status < http.StatusBadRequest
	switch {
	case e.Operation == "AbortMultipartUpload", e.Operation == "CompleteMultipartUpload", succeeded && e.Outcome != "":
		delete(u.urls, url)
	case e.Operation == "CreateMultipartUpload" && succeeded && len(u.urls) < maxOpenUploads:
		if u.urls == nil {
			u.urls = make(map[string]bool)
		}
		u.urls[url] = true
	}
	return len(u.urls)
}

// URLs returns the sorted URLs of the keys.
func (u *OpenUploads) URLs() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Sorted(maps.Keys(u.urls))
}
