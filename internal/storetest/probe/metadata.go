package probe

import (
	"context"
	"maps"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// metadataRoundTrip checks that s3fence's metadata is returned exactly. Changes to user
// metadata are only a warning.
func (p *probe) metadataRoundTrip(ctx context.Context) (finding, error) {
	key := p.key("metadata")
	w := p.content("metadata")
	w.meta[tagKey] = "r1:0123456789abcdef:scope/of.some_Name-1:00000000000000000048:0000000001:" + strings.Repeat("0f", 16) + ":l:0123abcd"
	record := maps.Clone(w.meta)
	theirs := map[string]string{"under_score.dot-dash": "a", "mixed": `Aa !"#$%&'()*+,-./:;<=>?@[\]^_{|}~ zZ`}
	maps.Copy(w.meta, theirs)
	f := found(Pass, "as sent, by HEAD and GET")
	err := p.put(ctx, key, engine.IfAbsent(), &w)
	if judge(err) == rejected || denied(err) { // as when a proxy has dropped a signed header
		f = found(Warn, "the fence record as sent; a write with a name that has _ and . got %s, as behind nginx without ignore_invalid_headers off", words(err))
		theirs = nil
		w.meta = record
		err = p.put(ctx, key, engine.IfAbsent(), &w)
	}
	if err != nil {
		return finding{}, step("create an object", err)
	}
	for _, name := range []string{"HEAD", "GET"} {
		obj, err := p.observe(ctx, name, key)
		if err != nil {
			return finding{}, err
		}
		if got, ok := obj.Metadata[tagKey]; !ok {
			return found(Fail, "%s returns none of it", name), nil
		} else if got != w.meta[tagKey] {
			return found(Fail, "%s gives %q for %q", name, got, w.meta[tagKey]), nil
		}
		if !contains(obj.Metadata, theirs) {
			f = found(Warn, "the fence record as sent; other names or values changed: %v became %v", theirs, without(obj.Metadata, tagKey))
		}
	}
	return f, nil
}

// observe reads an object's headers with a HEAD or a GET, as a step of a check.
func (p *probe) observe(ctx context.Context, method, key string) (engine.Object, error) {
	if method == "GET" {
		obj, _, err := p.read(ctx, key)
		return obj, step("read the object", err)
	}
	obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
	return obj, step("observe the object", err)
}

func without(m map[string]string, key string) map[string]string {
	m = maps.Clone(m)
	delete(m, key)
	return m
}

func (p *probe) metadataReplaced(ctx context.Context) (finding, error) {
	key := p.key("merge")
	first := p.content("merge-first")
	second := p.content("merge-second")
	first.meta["only-first"] = "1"
	second.meta["only-second"] = "2"
	if err := p.put(ctx, key, engine.IfAbsent(), &first); err != nil {
		return finding{}, step("create an object", err)
	}
	if err := p.put(ctx, key, engine.IfMatch(first.etag), &second); err != nil {
		return finding{}, step("replace it with its own ETag", err)
	}
	for _, from := range []string{"HEAD", "GET"} {
		obj, err := p.observe(ctx, from, key)
		if err != nil {
			return finding{}, err
		}
		if _, merged := obj.Metadata["only-first"]; merged {
			return found(Fail, "the old metadata is still there: it is merged"), nil
		}
		if !contains(obj.Metadata, second.meta) {
			return found(Fail, "%s gives %v, not %v", from, obj.Metadata, second.meta), nil
		}
	}
	return found(Pass, "replaced"), nil
}

func (p *probe) metadataLimit(ctx context.Context) (finding, error) {
	const prefix = "x-amz-meta-"
	try := func(total int) (*written, error) {
		w := p.content("limit-%d", total)
		left := total - len(prefix+tagKey+w.tag) - len(prefix+"long")
		w.meta["long"] = strings.Repeat("0123456789", left/10+1)[:left]
		key := p.key("limit")
		if err := p.put(ctx, key, engine.IfAbsent(), &w); err != nil {
			return nil, err
		}
		obj, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		if err == nil && !contains(obj.Metadata, w.meta) {
			return nil, nil
		}
		return &w, err
	}
	w, err := try(engine.MaxMetadata)
	switch a := judge(err); {
	case a == none, a == failed:
		return finding{}, err
	case err != nil:
		return limited(LimitMetadata2KB, "%d bytes are refused: %s", engine.MaxMetadata, words(err)), nil
	case w == nil:
		return found(Fail, "%d bytes are accepted but don't come back", engine.MaxMetadata), nil
	}
	const more = 3000
	w, err = try(more)
	switch a := judge(err); {
	case p.repeats(err), a == none && !inconclusive(err):
		return finding{}, err
	case err != nil:
		return found(Pass, "%d bytes come back; %d are refused: %s", engine.MaxMetadata, more, words(err)), nil
	case w == nil:
		return found(Warn, "%d bytes come back; %d are accepted but don't", engine.MaxMetadata, more), nil
	}
	return found(Pass, "%d and %d bytes round-trip", engine.MaxMetadata, more), nil
}
