package issuer

import (
	"context"
	"errors"
	"maps"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// A counter's item has one of three layouts, which name its attributes. In the two that have a home, the item has no attrIssuer,
// and a notice as attrNumber, so releases that don't know that kind of scope can neither use the counter nor repair it.

// A layout names the attributes that hold a counter's issuer id, number and home.
type layout struct{ issuer, number, home, notice string }

var (
	// plainLayout is that of a shared URL scope, of the store test's counter, and of an unconverted scope.
	plainLayout     = layout{issuer: attrIssuer, number: attrNumber}
	exclusiveLayout = layout{"exclusive_issuer", "exclusive_number", "exclusive_home", "this scope is exclusive: use a newer s3fence"}
	sharedLayout    = layout{"shared_issuer", "shared_number", "shared_home", "this scope has key items: use a newer s3fence"}
)

func layoutFor(c Counter) layout {
	switch {
	case c.Shared:
		return sharedLayout
	case c.Home != "":
		return exclusiveLayout
	}
	return plainLayout
}

// kindOf returns the home and the kind of a counter's item.
func kindOf(item map[string]types.AttributeValue) Counter {
	if item[sharedLayout.number] != nil {
		return Counter{Home: text(item[sharedLayout.home]), Shared: true}
	}
	return Counter{Home: text(item[exclusiveLayout.home])}
}

func layoutOf(item map[string]types.AttributeValue) layout { return layoutFor(kindOf(item)) }

// errOtherLayout means that a request assumed the wrong kind of scope, and can be repeated.
var errOtherLayout = errors.New("the scope's kind has changed")

// layout returns the layout that the scope's item had when it was last seen, or else the likely one.
func (d *DynamoDB) layout(scope string) layout {
	if l, ok := d.layouts.Load(scope); ok {
		return l.(layout)
	}
	if scope == engine.ProfileScope {
		return plainLayout
	}
	return sharedLayout
}

// normalizeItem records the layout of a counter's item, and returns the item with the attributes of the plain layout too.
func (d *DynamoDB) normalizeItem(scope string, item map[string]types.AttributeValue) map[string]types.AttributeValue {
	l := layoutOf(item)
	d.layouts.Store(scope, l)
	if l == plainLayout {
		return item
	}
	item = maps.Clone(item)
	item[attrIssuer] = item[l.issuer]
	item[attrNumber] = item[l.number]
	return item
}

// withHome returns tok with the home that its counter's item has, if the scope is exclusive.
func (d *DynamoDB) withHome(tok guard.Token, item map[string]types.AttributeValue) (guard.Token, error) {
	homed, err := tok.Exclusive(text(item[exclusiveLayout.home]))
	if err != nil {
		return homed, d.refuse(tok.Scope(), nil, "the counter's home is damaged",
			deleteCure("the scope's item in "+d.source()))
	}
	return homed, nil
}

// Home implements [ExclusiveIssuer] with one consistent read.
func (d *DynamoDB) Home(ctx context.Context, scope string) (string, error) {
	if err := engine.CheckScope(scope); err != nil {
		return "", err
	}
	item, err := d.read(ctx, scope)
	return kindOf(item).Home, err
}
