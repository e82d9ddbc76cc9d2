package address

import (
	"net/url"
	"strings"

	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// CheckEndpoint refuses an endpoint whose secret the SDK would quote in an error, or send as a part of the path. That
// is a query, or a password with a slash. The SDK ignores a user and a password that it can parse.
func CheckEndpoint(endpoint string) error {
	shown := redact.URL(endpoint)
	if shown == endpoint {
		return nil
	}
	if u, err := url.Parse(endpoint); err == nil && u.User != nil && !strings.ContainsAny(endpoint, "?#") && !strings.Contains(u.Path, "@") {
		return nil
	}
	return usage.Errorf("the endpoint %s: %w", shown, s3text.ErrCredentials)
}
