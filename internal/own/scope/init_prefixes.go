package scope

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/loud"
	"github.com/s3fence/s3fence/internal/store/owned"
)

// warnOfAddedPrefixes warns if Init has added a prefix to a named scope without being given all of the scope's other
// prefixes. That happens when one set-up script runs for two environments.
func (m *maker) warnOfAddedPrefixes(ctx context.Context, made Made) {
	others := slices.DeleteFunc(slices.Clone(made.Owns), func(url string) bool { return owned.Covers(m.Owns, url) })
	if m.found.URL != "" || len(others) == 0 || !addsPrefix(m.earlier, m.Owns) {
		return
	}
	at := m.configured
	at.Options.Logger = loud.Logger(at.Options.Logger) // a set-up script is likely to pass -q
	warn(ctx, at, "scope "+made.Name+" also owns "+strings.Join(others, " and ")+
		", so the jobs of these prefixes will block and fence out each other", seeEnvironments)
}

// addsPrefix reports whether one of the URLs is new to the scope with the fence f, which may be nil.
func addsPrefix(f *guard.ExclusiveScope, urls []string) bool {
	return slices.ContainsFunc(urls, func(url string) bool { return f == nil || !f.Covers(url) })
}
