package scope

import (
	"path"
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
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

// PastUnownable returns the only fix if url is, or is under, a prefix that no scope can own.
// Otherwise it returns nil.
func PastUnownable(url string) []Step {
	_, key, _ := s3text.ParseURL(url)
	if !strings.Contains(key, "/") {
		return nil
	}
	return pastUnownable(Ownable(url[:strings.LastIndex(url, "/")+1]))
}

// pastUnownable returns the fix for an error of [Ownable], which may be nil.
func pastUnownable(err error) []Step {
	if err == nil {
		return nil
	}
	return []Step{{Words: "no scope can own that prefix; " + strings.TrimPrefix(err.Error(), engine.ErrInvalid.Error()+": ")}}
}
