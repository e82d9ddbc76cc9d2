package engine

import (
	"strings"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// OwnPrefix is the key component under which s3fence keeps its own objects.
const OwnPrefix = rules.OwnPrefix

// IsOwn reports whether key is one of s3fence's own objects: its profile, its scope fences, or
// anything else under .s3fence/.
func IsOwn(key string) bool { return rules.IsOwn(key) }

// RootKey returns the key of one of s3fence's own objects under a root: <prefix>/.s3fence/<name>. A
// trailing slash in the prefix is not doubled; an empty prefix is the top level of the bucket.
func RootKey(prefix, name string) string {
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return prefix + ".s3fence/" + name
}

// ScopeFenceKey returns the key of a scope's fence under a root:
// <root>/.s3fence/scopes/<scope>.json, as [ScopeKey] writes it.
func ScopeFenceKey(root, scope string) string { return ScopeKey(root, "scopes", scope) }

// ScopeKey returns the key of a scope's object under one of s3fence's own prefixes:
// <root>/.s3fence/<folder>/<scope>.json. A path segment that is empty, "." or ".." is escaped with %,
// since not every store supports such keys.
func ScopeKey(root, folder, scope string) string {
	parts := strings.Split(scope, "/")
	for i, p := range parts[:len(parts)-1] { // the last one gets a .json suffix
		switch p {
		case "", ".", "..":
			parts[i] = "%" + strings.Repeat("2E", len(p))
		}
	}
	return RootKey(root, folder+"/"+strings.Join(parts, "/")+".json")
}

// reservedHeaders are the headers of all s3fence's own objects.
var reservedHeaders = Headers{ContentType: "application/json"}
