package engine

import (
	"context"
	"errors"
	"iter"
	"maps"
	"time"
)

// A WorkerTable is what a shared scope needs of an issuer besides tokens. Programs have no use for it, so an issuer
// keeps it in a private field. No method retries more than its client does. A write repeats a read that has failed,
// unless the error is a refusal or comes from [GaveUp].
type WorkerTable interface {
	// ReadCounter reads the counter of a scope, and refuses one from which Issue would take no number, such as a restored
	// copy. The error for a missing one includes [ErrNoCounter].
	ReadCounter(ctx context.Context, scope string) (Counter, error)

	// ForURLScope returns the issuer of a URL scope whose fence is in bucket, or nil if that is this issuer itself. It refuses a
	// scope whose counter is known to be elsewhere.
	ForURLScope(ctx context.Context, bucket Store, scope string) (Issuer, error)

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

// ErrNotApplied is part of the error of [WorkerTable.SwapItem] if the table has rejected every copy of the request.
var ErrNotApplied = errors.New("the request was not applied")

// A ScopeCreator is a [WorkerTable] that creates a shared scope at its first use, as that of the embedded store does.
type ScopeCreator interface {
	// CreateAtFirstUse creates a scope that owns the prefix at url, with its fence under g's root, or finishes that.
	CreateAtFirstUse(ctx context.Context, g *Guard, scope, url string) error
}

// A Counter is the state of a scope's counter.
type Counter struct {
	// Issuer is zero if the id is damaged.
	Issuer IssuerID
	// Number is the last number issued, 0 for none.
	Number int64
	// Home is the root that has the scope's fence. It is "" for an unconverted scope, for a shared scope whose creation
	// or conversion has not got that far, and for a shared URL scope in a table.
	Home string
	// Shared is set for a shared scope, except for a URL scope in a table.
	Shared bool
}

// Token returns the counter's token with this number.
func (c Counter) Token(scope string, number int64) (Token, error) {
	tok, err := NewToken(c.Issuer, scope, number)
	if err != nil || c.Shared {
		return tok, err
	}
	return tok.Exclusive(c.Home)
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

// Apply makes the change to an item's attributes, and reports whether its condition holds. It is for tables without a TTL.
func (c ItemChange) Apply(attributes ItemAttributes) bool {
	if attributes[ItemVersion] != c.IfVersion {
		return false
	}
	maps.Copy(attributes, c.Set)
	for _, name := range c.Remove {
		delete(attributes, name)
	}
	return true
}
