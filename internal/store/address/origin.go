package address

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// An Origin is embedded in a store, so that [OnAWS] can find its endpoint without an exported method.
type Origin struct {
	endpoint func(context.Context) (string, error)
}

// NewOrigin returns an Origin. endpoint returns the name of the store's endpoint, as in a profile.
func NewOrigin(endpoint func(context.Context) (string, error)) *Origin { return &Origin{endpoint} }

func (o *Origin) onAWS(ctx context.Context) bool {
	name, err := o.endpoint(ctx)
	return err == nil && name == rules.AWSEndpoint
}

// OnAWS reports whether store is known to be a bucket on AWS.
func OnAWS(ctx context.Context, store any) bool {
	o, ok := store.(interface{ onAWS(context.Context) bool })
	return ok && o.onAWS(ctx)
}
