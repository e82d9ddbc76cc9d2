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
	leave := []string{"leave", "--scope", made.Name}
	var kind []string
	if made.Issuer.Numbered() {
		leave = append(leave, "--root", made.Home)
		kind = []string{"--numbered"}
	}
	at := m.configured
	at.Options.Logger = loud.Logger(at.Options.Logger) // a set-up script is likely to pass -q
	warn(ctx, at, "scope "+made.Name+" also owns "+strings.Join(others, " and ")+
		"; it has one owner at a time, so the jobs of these prefixes block and fence out each other",
		Step{Words: "if one job writes under all of them, nothing needs doing"},
		Step{Words: "only if they are separate environments, such as staging and production, stop their jobs and end the scope", Args: append(leave, others[0])},
		Step{Words: "then choose a new NAME for one environment", Args: append(namedInit("NAME", others...), kind...)},
		Step{
			Words: "and another name for the other, where a write over an object of the old scope prints how to adopt it",
			Args:  append(namedInit("OTHER-NAME", m.Owns...), kind...),
		})
}

// addsPrefix reports whether one of the URLs is new to the scope with the fence f, which may be nil.
func addsPrefix(f *guard.ExclusiveScope, urls []string) bool {
	return slices.ContainsFunc(urls, func(url string) bool { return f == nil || !f.Covers(url) })
}
