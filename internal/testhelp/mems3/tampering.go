package mems3

import (
	"maps"
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
)

// changed marks the uploads of key. The mutex is held.
func (s *Store) changed(key string) {
	for _, u := range s.uploads {
		u.changed = u.changed || u.Key == key
	}
}

// Overwrite writes an object, bypassing s3fence.
func (s *Store) Overwrite(key, body string, metadata map[string]string) {
	s.mu.Lock()
	cond := engine.IfAbsent()
	if v := s.newest(key); v != nil && !v.marker {
		cond = engine.IfMatch(v.ETag)
	}
	s.mu.Unlock()
	_, err := s.apply(key, engine.PutRequest{Condition: cond, Headers: engine.Headers{Metadata: metadata}}, []byte(body))
	if err != nil {
		panic(err)
	}
}

// Body returns the key's content, or "(absent)".
func (s *Store) Body(key string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	v, err := s.find(key, "")
	if err != nil {
		return "(absent)"
	}
	return string(v.Body)
}

// Written returns every write that ever became the object, oldest first, even if the bucket
// keeps no versions.
func (s *Store) Written(key string) []Written {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.written[key])
}

// Newest returns the object, the zero Written if there is none.
func (s *Store) Newest(key string) Written {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.newest(key)
	if v == nil || v.marker {
		return Written{}
	}
	return v.Written
}

// SetMetadata changes one entry of the object's metadata without s3fence, and nothing else; an empty
// value removes it.
func (s *Store) SetMetadata(key, name, value string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.newest(key)
	v.Metadata = maps.Clone(v.Metadata)
	v.Metadata[name] = value
	if value == "" {
		delete(v.Metadata, name)
	}
}
