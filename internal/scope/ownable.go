package scope

import (
	"path"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// Ownable refuses a prefix that no scope can own. A hint must not suggest such a prefix.
func Ownable(url string) error {
	url, err := Folder(url)
	if err != nil {
		return err
	}
	return ownable(url)
}

// ownable is [Ownable] for a URL that ends in a slash, and whose characters are all literal.
func ownable(url string) error {
	switch prefix := strings.TrimPrefix(url, scopename.Top(url)); {
	case prefix == "":
		return nil
	case engine.IsOwn(prefix):
		return invalid("%s is under %s, which is reserved for s3fence: choose another prefix", url, engine.OwnPrefix)
	case strings.HasPrefix(prefix, "/"):
		return invalid("%s has an extra slash after the bucket, perhaps because a variable is not set: remove that slash", url)
	case path.Clean("/"+prefix)+"/" != "/"+prefix:
		return invalid("%s has a path segment that is empty, . or .., perhaps because a variable is not set: remove that segment", url)
	default:
		return engine.CheckKey(prefix)
	}
}
