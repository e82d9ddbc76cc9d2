package audit

import (
	"context"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// itemName matches the name under .s3fence/ of a key item. Its group is the scope, as [engine.ScopeKey] has escaped it.
var itemName = regexp.MustCompile(`^items/(.+)/key/[^/]+/[0-9a-f]+\.json$`)

var unescapeScope = strings.NewReplacer("%2E2E", "..", "%2E", ".", "%", "")

// isItem reports whether one of s3fence's own objects is a key item, which has no fence record.
func isItem(own string) bool { return itemName.MatchString(own) }

// checkItem reports the current key, which is an item's, if a delete marker hides it. Only leaving its scope removes an item.
func (a *auditor) checkItem(ctx context.Context, deleted run) error {
	scope := unescapeScope.Replace(itemName.FindStringSubmatch(a.key.own)[1])
	if !deleted.newest || engine.CheckScope(scope) != nil {
		return nil //nolint:nilerr // a key with an invalid name is no scope's item
	}
	if err := a.confirmFence(ctx, scope); err != nil {
		return err
	}
	f, err := a.exclusive(ctx, scope)
	if f == nil || engine.IsLeft(f.Claim()) || !strings.Contains(a.key.own, "/key/"+f.Issuer.String()+"/") {
		return err
	}
	return a.found(a.about(deleted.first, FenceLost, Violation, "a key item of scope %s was deleted without s3fence, so its key can't be written: "+
		"remove the delete marker, and any lifecycle rule that expires such objects", scope))
}
