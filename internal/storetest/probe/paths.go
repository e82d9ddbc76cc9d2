package probe

import (
	"context"
	"strings"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

const keysAsGiven = "keys-as-given"

// keysAsGiven finds out whether the store reads keys as paths, as SeaweedFS does. It only reads the
// other spellings of a key, so nothing is written outside the probe's prefix.
func (p *probe) keysAsGiven(ctx context.Context) (finding, error) {
	key, w, err := p.create(ctx, "paths")
	if err != nil {
		return finding{}, err
	}
	if f, err := p.readSpellings(ctx, key, w); f.verdict != Pass || err != nil {
		return f, err
	}
	return p.readSpellings(ctx, key, w) // the 404s must recur
}

// readSpellings looks for w, the object at key, under the other spellings of that key.
func (p *probe) readSpellings(ctx context.Context, key string, w written) (finding, error) {
	name := strings.TrimPrefix(key, p.root)
	spellings := []struct{ key, shows string }{
		{p.root + "folder/../" + name, "it reads a/../b as b"},
		{strings.TrimSuffix(p.root, "/") + `\` + name, "it reads a backslash as a slash"},
	}
	const cure = "so s3fence refuses keys with a part .., and new prefixes with a backslash"
	verdict := found(Pass, "neither .. nor a backslash leads to another key")
	for _, other := range spellings {
		obj, err := p.headWithRetries(ctx, other.key)
		if err == nil && obj.Metadata[tagKey] == w.tag {
			return found(Warn, "%s, %s", other.shows, cure), nil
		}
		if showsNothing(err) { // an outage, or a proxy that drops such keys
			verdict = found(Warn, "a key that looks like a path gets %s, %s", words(err), cure)
			break
		}
	}
	// A 404 shows nothing unless the object itself is found.
	if _, err := p.Store.Head(ctx, key, engine.HeadOptions{}); err != nil {
		return finding{}, step("read an object", err)
	}
	return verdict, nil
}

// headRepeats makes the pauses of headWithRetries add up to about eight seconds.
const headRepeats = 5

// headWithRetries reads a key, and repeats that with growing pauses while the result is inconclusive.
func (p *probe) headWithRetries(ctx context.Context, key string) (engine.Object, error) {
	for n := 0; ; n++ {
		obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		if !showsNothing(err) || n == headRepeats {
			return obj, err
		}
		if err := pool.Sleep(ctx, faultPause<<n); err != nil {
			return obj, err
		}
	}
}

// showsNothing reports whether a request has got no response, or one such as 503 that is
// not about its key.
func showsNothing(err error) bool {
	a := judge(err)
	return a == failed || (a == none && !denied(err))
}
