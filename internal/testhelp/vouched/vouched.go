// Package vouched lets tests write to a server that has no profile.
package vouched

import (
	"context"

	"github.com/s3fence/s3fence/internal/engine"
)

// Profile says that a store is safe, and knows nothing else about it.
func Profile(context.Context) (engine.Profile, error) {
	return engine.Profile{Pass: true, LimitedWrites: true}, nil
}

// Guard is [engine.New], with [Profile] in place of a store's own profile source.
func Guard(store engine.Store, opts *engine.Options) *engine.Guard {
	var o engine.Options
	if opts != nil {
		o = *opts
	}
	if o.Profile == nil && store.Profile(nil, "", nil) != nil {
		o.Profile = Profile
	}
	return engine.New(store, &o)
}
