package guard

import (
	"context"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// An ExclusiveScope is a snapshot of the fence of a scope that has one owner at a time. All times are by the
// store's clock. Its fields include:
//
//	Scope   string
//	Issuer  IssuerID
//	Number  int64      the highest number that has claimed the scope, or 0
//	Owns    []string   the URLs of the prefixes that the scope's tokens may write
//	Quiet   time.Time  when no request of a previous owner can be applied any more
//	Permits []Permit   those of the owner's processes
type ExclusiveScope = engine.ExclusiveScope

// A Permit records when the requests of one process expire, in its field Until.
type Permit = engine.Permit

// An Owner says who claimed a scope with a number, in its fields Number, User, Host, Label and Start. Its method
// String returns them as a text. They are whatever the claimant stored, so escape them for display.
type Owner = engine.Owner

// ExclusiveScope reads the fence of the exclusive scope whose tokens have this home. A fence that is missing or
// damaged is refused. With an empty home it looks under the Guard's root, and returns nil if the scope is not
// exclusive there. Package audit needs this method and the other three that read a scope's state.
func (g *Guard) ExclusiveScope(ctx context.Context, home, scope string) (*ExclusiveScope, error) {
	return g.engine().ExclusiveScope(ctx, home, scope)
}

// ExclusiveScopes reads the fences of all exclusive scopes under the Guard's root, with one request per scope of
// any kind. A damaged fence is an error, unless it still names its prefixes.
func (g *Guard) ExclusiveScopes(ctx context.Context) ([]*ExclusiveScope, error) {
	return g.engine().ExclusiveScopes(ctx)
}

// Owners returns the last 100 owners that claimed scope with the command s3fence or with Own, newest first. home is
// that of the scope's tokens, or "" for the Guard's root.
func (g *Guard) Owners(ctx context.Context, home, scope string) ([]Owner, error) {
	return g.engine().Owners(ctx, home, scope)
}

// OwnedSince returns a time, by the store's clock, at which the scope of the fence f had already had an owner.
// It is zero if the scope's list of owners has none, or if f is not in the store of the Guard's root.
func (g *Guard) OwnedSince(ctx context.Context, f *ExclusiveScope) (time.Time, error) {
	return g.engine().OwnedSince(ctx, f)
}
