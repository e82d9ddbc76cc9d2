package issuer

// This file keeps the key items of a shared scope whose counter is in a bucket. Each item is a small object beside the
// counter, which changes only by compare-and-swap. Package engine says what the items mean.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"strings"
	"sync"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/bounded"
	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// itemText is the JSON of an item.
type itemText struct {
	Format     int                   `json:"s3fence_item"`
	Attributes engine.ItemAttributes `json:"attributes"`
	// Nonce is new in each write, so that no ETag repeats.
	Nonce string `json:"nonce"`
}

const (
	itemFormat = 1
	// maxItemSize limits how many bytes are read from an item's object.
	maxItemSize = 64 << 10
	// maxKnownItems bounds an [itemCache].
	maxKnownItems = 1 << 12
)

// A storedItem is an item as it was read or written. It is zero if there is no object.
type storedItem struct {
	etag       string
	attributes engine.ItemAttributes
}

// An itemCache has the last known state of some items, by the keys of their objects. It saves requests, and each use is
// verified by the ETag.
type itemCache struct {
	mu    sync.Mutex
	items bounded.Map[string, storedItem]
}

func (c *itemCache) get(key string) storedItem {
	c.mu.Lock()
	defer c.mu.Unlock()
	item, _ := c.items.Get(key)
	return item
}

func (c *itemCache) put(key string, item storedItem) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.items.Put(key, item, maxKnownItems)
}

// objectKey returns the key of an item's object: .s3fence/items/<scope>/key/<issuer id>/<hash>.json.
func (t bucketTable) objectKey(key engine.ItemKey) string {
	return engine.ScopeKey(t.prefix, "items", key.Scope+"/"+strings.ReplaceAll(key.Name, "#", "/"))
}

// GetItem implements [engine.WorkerTable].
func (t bucketTable) GetItem(ctx context.Context, key engine.ItemKey) (engine.ItemAttributes, error) {
	item, err := t.readItem(ctx, t.objectKey(key))
	return maps.Clone(item.attributes), err
}

// readItem reads the item at key, and retries transient errors.
func (t bucketTable) readItem(ctx context.Context, key string) (storedItem, error) {
	for failures := 0; ; {
		item, err := t.readItemOnce(ctx, key)
		if err == nil {
			t.items.put(key, item)
			return item, nil
		}
		if err := t.pause(ctx, &failures, err); err != nil {
			return item, fmt.Errorf("read the key's item: %w", err)
		}
	}
}

// readItemOnce begins with a HEAD, because not every store reports a delete marker for a GET. That is the only request if the
// item is missing, or unchanged since this process has last seen it.
func (t bucketTable) readItemOnce(ctx context.Context, key string) (storedItem, error) {
	url := t.store.URL(key)
	damaged := func(how string) error {
		return &guard.Refusal{Reason: guard.ErrCorruptRecord, URL: url, Detail: "its item " + url + " " + how}
	}

	obj, err := t.store.Head(ctx, key, engine.HeadOptions{})
	switch known := t.items.get(key); {
	case errors.Is(err, guard.ErrNotFound) && obj.DeleteMarker:
		return storedItem{}, damaged("was deleted without s3fence; remove its delete marker, and any lifecycle rule that expires such objects")
	case errors.Is(err, guard.ErrNotFound):
		return storedItem{}, nil
	case err != nil:
		return storedItem{}, err
	case obj.ETag != "" && obj.ETag == known.etag:
		return known, nil
	}

	obj, body, err := t.store.Get(ctx, key, engine.ReadOptions{})
	if err != nil {
		return storedItem{}, err
	}
	b, err := io.ReadAll(io.LimitReader(body, maxItemSize))
	if err := errors.Join(err, body.Close()); err != nil {
		return storedItem{}, err
	}
	var text itemText
	switch err := json.Unmarshal(b, &text); {
	case obj.ETag == "":
		return storedItem{}, &guard.Refusal{Reason: guard.ErrStoreUnsafe, URL: url, Detail: "its GET has no ETag: check any proxy in front of the store"}
	case err == nil && text.Format > itemFormat:
		return storedItem{}, damaged("has a newer format; use a newer version of s3fence")
	case err != nil || text.Format != itemFormat || len(text.Attributes) == 0:
		return storedItem{}, damaged("was overwritten without s3fence; pause the workers for 15 minutes, and then restore its previous version, or delete all of its versions")
	}
	return storedItem{obj.ETag, text.Attributes}, nil
}

// SwapItem implements [engine.WorkerTable]. Items never expire here.
func (t bucketTable) SwapItem(ctx context.Context, key engine.ItemKey, change engine.ItemChange) (bool, error) {
	return t.updateItem(ctx, t.objectKey(key), change.Apply)
}

// RemoveAttribute implements [engine.WorkerTable].
func (t bucketTable) RemoveAttribute(ctx context.Context, key engine.ItemKey, name string) error {
	_, err := t.updateItem(ctx, t.objectKey(key), func(attributes engine.ItemAttributes) bool {
		_, had := attributes[name]
		delete(attributes, name)
		return had
	})
	return err
}

// updateItem applies edit to the item at key by compare-and-swap, until that succeeds, or edit returns false for the current item.
func (t bucketTable) updateItem(ctx context.Context, key string, edit func(engine.ItemAttributes) bool) (updated bool, err error) {
	item := t.items.get(key)
	current := false
	for failures := 0; ; current = true {
		next := make(engine.ItemAttributes)
		maps.Copy(next, item.attributes)
		var failed error
		if edit(next) {
			if failed = t.writeItem(ctx, key, item.etag, next); failed == nil {
				return true, nil
			}
		} else if current {
			return false, nil
		}

		before := item.etag
		if item, err = t.readItem(ctx, key); err != nil {
			return false, err
		}
		if failed != nil && item.etag == before { // otherwise another writer has made progress
			if err := t.pause(ctx, &failures, failed); err != nil {
				return false, fmt.Errorf("change the key's item: %w", err)
			}
		}
	}
}

// writeItem stores an item in place of the one with this ETag, or of none if that is "".
func (t bucketTable) writeItem(ctx context.Context, key, etag string, attributes engine.ItemAttributes) error {
	nonce, err := engine.NewWriteID(t.rand)
	if err != nil {
		return err
	}
	body, _ := json.Marshal(itemText{itemFormat, attributes, nonce.String()}) // strings and a number
	req := engine.PutRequest{Condition: engine.IfMatch(etag), Body: guard.Bytes(append(body, '\n')), Headers: guard.Headers{ContentType: "application/json"}}
	if etag == "" {
		req.Condition = engine.IfAbsent()
	}
	res, err := t.store.Put(ctx, key, req)
	if err == nil && res.ETag != "" {
		t.items.put(key, storedItem{res.ETag, attributes})
	}
	return err
}

// Items implements [engine.WorkerTable]. A damaged item has no attributes.
func (t bucketTable) Items(ctx context.Context, prefix engine.ItemKey) iter.Seq2[engine.Item, error] {
	folder := strings.TrimSuffix(t.objectKey(prefix), ".json")
	listed := engine.New(t.store, nil).Walk(ctx, folder, &engine.WalkOptions{Own: true, Listed: true, NoMetadata: true})
	type result struct {
		engine.Item
		err error
	}
	read := func(ctx context.Context, _ int, info engine.Info) result {
		rest := strings.TrimSuffix(strings.TrimPrefix(info.Key, folder), ".json")
		key := engine.ItemKey{Scope: prefix.Scope, Name: prefix.Name + strings.ReplaceAll(rest, "/", "#")}
		attributes, err := t.GetItem(ctx, key)
		if engine.ReasonOf(err) == guard.ErrCorruptRecord {
			err = nil
		}
		return result{engine.Item{Key: key, Attributes: attributes}, err}
	}
	return func(yield func(engine.Item, error) bool) {
		for r, err := range pool.Run(ctx, 0, listed, func() bool { return true }, read) {
			if err = errors.Join(err, r.err); !yield(r.Item, err) || err != nil {
				return
			}
		}
	}
}

// DeleteItem implements [engine.WorkerTable].
func (t bucketTable) DeleteItem(ctx context.Context, key engine.ItemKey) error {
	return engine.New(t.store, nil).Retry(ctx, func(ctx context.Context) error { return t.store.Delete(ctx, t.objectKey(key)) })
}
