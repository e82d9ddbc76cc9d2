package s3store

import (
	"context"

	"github.com/s3fence/s3fence/internal/store/address"
)

// Location returns the URL at which the store serves the object at key.
func (f *Forwarder) Location(ctx context.Context, key string) (string, error) {
	o, err := withoutOlderResolver(address.Options(ctx, f.client))
	if err != nil {
		return "", err
	}
	u, _, err := endpointURL(ctx, o, &f.name, key, "")
	if err != nil {
		return "", err
	}
	u.User = nil
	return u.String(), nil
}
