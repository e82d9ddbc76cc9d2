package engine

import "context"

// An indexEntry says which prefixes a scope owns. Unknown is set if its fence is damaged or can't be read.
type indexEntry struct {
	Scope   string
	Owns    []string
	Unknown bool
}

// A FenceIndex lets the overlap checks of one operation on many scopes share their reads. A name does not show
// which prefixes a scope owns, so each check would otherwise read the fences of all named scopes. It is safe for
// concurrent use.
//
// An index only selects the fences that a check reads. It misses the prefixes that a scope has gained since it was
// loaded, so it suits only a report, and the rebuild of a fence, whose first claim checks again.
type FenceIndex struct {
	lock    chan struct{} // held during a read, so that concurrent checks share it
	entries map[string][]indexEntry
}

// NewFenceIndex returns an empty FenceIndex.
func NewFenceIndex() *FenceIndex {
	return &FenceIndex{lock: make(chan struct{}, 1), entries: make(map[string][]indexEntry)}
}

// load returns the entries of the fences under url. It calls read until that has succeeded once.
func (x *FenceIndex) load(ctx context.Context, url string, read func() ([]indexEntry, error)) ([]indexEntry, error) {
	select {
	case x.lock <- struct{}{}:
		defer func() { <-x.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if entries, ok := x.entries[url]; ok {
		return entries, nil
	}
	entries, err := read()
	if err != nil {
		return nil, err
	}
	x.entries[url] = entries
	return entries, nil
}
