// Package front converts between the engine's types and those that the public packages show to programs.
//
// Package guard imports this one, so the conversions can't name its structs. They take any struct with the
// right fields instead, and a call stops compiling if the fields differ. A *guard.Guard and a *guard.Session
// need no function, since Go converts them.
package front

import "github.com/s3fence/s3fence/internal/engine"

// A Store is an [engine.Store] whose methods a program can neither call nor override. A program's own
// implementation could misreport a store's traits, and so shorten a safety wait.
type Store interface {
	unseal() engine.Store
}

// Sealed implements [Store]. A public type embeds it under an unexported alias.
type Sealed struct{ store engine.Store }

func (s Sealed) unseal() engine.Store { return s.store }

// Seal returns s as a [Store].
func Seal(s engine.Store) Sealed { return Sealed{s} }

// Unseal returns the store inside s, or nil if s is nil.
func Unseal(s Store) engine.Store {
	if s == nil {
		return nil
	}
	return s.unseal()
}

// An Adapter is the store inside a store of package s3store, whose server may need the store test.
type Adapter interface {
	engine.Store
	// ProfileFor returns the source of the bucket's profile under the root of o, unless o has a source. The store
	// learns its quirks from the profiles.
	ProfileFor(o engine.Options) engine.ProfileSource
}
