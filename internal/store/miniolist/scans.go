package miniolist

import (
	"context"
	"slices"
	"sync"
)

// Scans records the scans that MinIO has started for one listing, so that a later request can continue them
// after any key. A nil Scans records nothing. It is safe for concurrent use.
type Scans struct {
	mu sync.Mutex
	// known has the tag of each scan, with the first key that the scan is known to cover.
	known []Marker
}

// Note records the tag that MinIO returned for the page that starts after the key from.
func (s *Scans) Note(from, tag string) {
	m := Marker{from, tag}
	if s == nil || !m.namesScan() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.known = append(s.known, m)
}

// Tag returns the tag of the latest scan that covers all keys after key, or "".
func (s *Scans) Tag(key string) string {
	if s == nil {
		return ""
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range slices.Backward(s.known) {
		if m.Key <= key {
			return m.Tag
		}
	}
	return ""
}

type scansKey struct{}

// WithScans returns the context for a listing that continues the scans in s, and adds its own.
// They travel in the context, because they cross engine.Store.
func WithScans(ctx context.Context, s *Scans) context.Context {
	return context.WithValue(ctx, scansKey{}, s)
}

// ScansOf returns the value from [WithScans], or nil.
func ScansOf(ctx context.Context) *Scans {
	s, _ := ctx.Value(scansKey{}).(*Scans)
	return s
}
