// Package vouched lets tests write to a server that has no profile.
package vouched

import (
	"context"

	"github.com/s3fence/s3fence/guard"
)

// Profile says that a store is safe, and knows nothing else about it.
func Profile(context.Context) (guard.Profile, error) {
	return guard.Profile{Pass: true, LimitedWrites: true}, nil
}

// Guard is [guard.New], with [Profile] in place of a store's own profile source.
func Guard(store guard.Store, opts *guard.Options) *guard.Guard {
	var o guard.Options
	if opts != nil {
		o = *opts
	}
	_, hasOwn := store.(interface {
		Profile(guard.Store, string) guard.ProfileSource
	})
	if hasOwn && o.Profile == nil {
		o.Profile = Profile
	}
	return guard.New(store, &o)
}
