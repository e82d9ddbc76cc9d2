package engine

import (
	"slices"
	"sync"
)

// Scans records the scans that MinIO has started for one listing, so that a later request can continue them
// after any key: see package miniolist. A nil Scans records nothing. It is safe for concurrent use.
type Scans struct {
	mu sync.Mutex
	// known has the tag of each scan, with the first key that the scan is known to cover.
	known []scan
}

type scan struct{ from, tag string }

// Note records the tag that MinIO returned for the page that starts after the key from.
func (s *Scans) Note(from, tag string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = append(s.known, scan{from, tag})
}

// Tag returns the tag of the latest scan that covers all keys after key, or "".
func (s *Scans) Tag(key string) string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range slices.Backward(s.known) {
		if m.from <= key {
			return m.tag
		}
	}
	return ""
}
