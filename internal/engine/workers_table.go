package engine

import (
	"context"
	"iter"
	"time"
)

// A WorkerTable is what workers need of an issuer's table besides tokens. Programs have no use for it, so an issuer
// keeps it in a private field. No method retries more than its client does.
type WorkerTable interface {
	// LastIssued returns a number that the counter of held has issued, which is below held's only if the counter
	// is. It reads the counter unless this process has seen it reach that number.
	LastIssued(ctx context.Context, held Record) (int64, error)
	// ForgetEvent makes the next delivery of an event take a new token, if tok is the recorded one.
	ForgetEvent(ctx context.Context, tok Token, event string) error

	// GetItem reads an item consistently, even one that has expired. A missing item has no attributes.
	GetItem(ctx context.Context, key ItemKey) (ItemAttributes, error)
	// SwapItem changes or creates an item atomically. swapped is false if its condition has failed. That, like an
	// error, can be due to a retry of a request that was applied.
	SwapItem(ctx context.Context, key ItemKey, change ItemChange) (swapped bool, err error)
	// RemoveAttribute removes one attribute. It never creates the item.
	RemoveAttribute(ctx context.Context, key ItemKey, name string) error
	// Items yields the items of a scope whose names begin with prefix.Name, consistently. An error ends it.
	Items(ctx context.Context, prefix ItemKey) iter.Seq2[Item, error]
	// DeleteItem deletes an item, if it exists.
	DeleteItem(ctx context.Context, key ItemKey) error
}

// An ItemKey has the partition key and the sort key of an item.
type ItemKey struct{ Scope, Name string }

// ItemAttributes are those of an item, without its key and its TTL. An attribute that is not a string is empty.
type ItemAttributes map[string]string

// An Item is an item with its key.
type Item struct {
	Key        ItemKey
	Attributes ItemAttributes
}

// ItemVersion is the attribute on which a swap is conditional.
const ItemVersion = "version"

// An ItemChange is a compare-and-swap of an item.
type ItemChange struct {
	// IfVersion is the [ItemVersion] that the item must have. If it is empty, the item must have none.
	IfVersion string
	Set       ItemAttributes
	Remove    []string
	// Expires is the item's new TTL. If it is zero, the item stays for ever.
	Expires time.Time
}
