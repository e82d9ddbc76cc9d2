package probe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A written is one write by the probe. Its tag is in both its bytes and its metadata, so
// a reader can tell which write each came from.
type written struct {
	tag  string
	body []byte
	meta map[string]string
	etag string
	sse  string
}

const tagKey = engine.RecordKey // where the fence record will be

func (p *probe) content(format string, args ...any) written {
	tag := fmt.Sprintf(format, args...) + "-" + p.run
	return written{tag: tag, body: []byte("s3fence probe " + tag + "\n"), meta: map[string]string{tagKey: tag}}
}

func (w written) request(c engine.Condition) engine.PutRequest {
	return engine.PutRequest{Condition: c, Body: engine.Bytes(w.body), Headers: engine.Headers{Metadata: maps.Clone(w.meta)}}
}

// put writes w and fills its ETag.
func (p *probe) put(ctx context.Context, key string, c engine.Condition, w *written) error {
	res, err := p.Store.Put(ctx, key, w.request(c))
	w.etag = res.ETag
	w.sse = res.SSE
	return err
}

// create puts an object at a new key, as a step of a check.
func (p *probe) create(ctx context.Context, name string) (string, written, error) {
	key := p.key(name)
	w := p.content("%s-first", name)
	err := p.put(ctx, key, engine.IfAbsent(), &w)
	return key, w, step("create an object", err)
}

// read gets a whole object. It truncates a body that is too long to be one of the probe's
// small objects.
func (p *probe) read(ctx context.Context, key string) (engine.Object, []byte, error) {
	obj, r, err := p.Store.Get(ctx, key, engine.ReadOptions{})
	if err != nil {
		return obj, nil, err
	}
	body, err := io.ReadAll(io.LimitReader(r, 1<<20))
	return obj, body, errors.Join(err, r.Close())
}

// compare says how the object at key differs from w, through HEAD and GET; ""
// if it does not. The zero w is no object.
func (p *probe) compare(ctx context.Context, key string, w written) (string, error) {
	if w.tag == "" {
		if absent, err := p.absent(ctx, key); absent || err != nil {
			return "", err
		}
		return "the object is there", nil
	}
	head, err := p.Store.Head(ctx, key, engine.HeadOptions{})
	if errors.Is(err, engine.ErrNotFound) {
		return "it is gone", nil
	}
	if err != nil {
		return "", err
	}
	if diff := w.differs("HEAD", head); diff != "" {
		return diff, nil
	}
	get, body, err := p.read(ctx, key)
	if errors.Is(err, engine.ErrNotFound) {
		return "it is gone", nil
	}
	if err != nil {
		return "", err
	}
	if diff := w.differs("GET", get); diff != "" {
		return diff, nil
	}
	if !bytes.Equal(body, w.body) {
		return "its bytes differ", nil
	}
	return "", nil
}

// differs says how obj, the response to a request with this method, differs from w; "" if
// it does not.
func (w written) differs(method string, obj engine.Object) string {
	switch {
	case !s3text.SameETag(obj.ETag, w.etag):
		return fmt.Sprintf("%s gives the ETag %s, not %s", method, obj.ETag, w.etag)
	case !contains(obj.Metadata, w.meta):
		return fmt.Sprintf("%s gives the metadata %v, not %v", method, obj.Metadata, w.meta)
	case obj.Size != int64(len(w.body)):
		return fmt.Sprintf("%s gives %d bytes, not %d", method, obj.Size, len(w.body))
	}
	return ""
}

// refusal checks after a rejected write that key still holds w.
func (p *probe) refusal(ctx context.Context, what, key string, w written) error {
	p.refusals++
	diff, err := p.compare(ctx, key, w)
	if diff != "" {
		p.changed = append(p.changed, what+": "+diff)
	}
	return err
}

func contains(all, some map[string]string) bool {
	for k, v := range some {
		if got, ok := all[k]; !ok || got != v {
			return false
		}
	}
	return true
}
