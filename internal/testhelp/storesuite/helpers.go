package storesuite

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A written records a test's write for later checks.
type written struct {
	body []byte
	h    engine.Headers
	res  engine.PutResult
}

func meta(kv ...string) engine.Headers {
	h := engine.Headers{Metadata: map[string]string{}}
	for i := 0; i < len(kv); i += 2 {
		h.Metadata[kv[i]] = kv[i+1]
	}
	return h
}

func request(c engine.Condition, body []byte, h engine.Headers) engine.PutRequest {
	return engine.PutRequest{Condition: c, Body: engine.Bytes(body), Headers: h}
}

func put(t *testing.T, s engine.Store, key string, c engine.Condition, body string, h engine.Headers) written {
	t.Helper()
	res, err := s.Put(t.Context(), key, request(c, []byte(body), h))
	if err != nil {
		t.Fatalf("put %q: %v", key, err)
	}
	if res.ETag == "" {
		t.Fatalf("put %q: no ETag", key)
	}
	return written{[]byte(body), h, res}
}

// get reads an object to its end. The error comes from Get or from the first Read or Close to
// fail.
func get(ctx context.Context, s engine.Store, key string) (engine.Object, []byte, error) {
	obj, r, err := s.Get(ctx, key, engine.ReadOptions{})
	if err != nil {
		return obj, nil, err
	}
	body, err := io.ReadAll(r)
	return obj, body, errors.Join(err, r.Close())
}

// stands checks that key holds w, through Head and through Get.
func stands(t *testing.T, s engine.Store, key string, w written) {
	t.Helper()
	head, err := s.Head(t.Context(), key, engine.HeadOptions{})
	if err != nil {
		t.Fatalf("head %q: %v", key, err)
	}
	same(t, "head", head, w)
	obj, body, err := get(t.Context(), s, key)
	if err != nil {
		t.Fatalf("get %q: %v", key, err)
	}
	same(t, "get", obj, w)
	if !bytes.Equal(body, w.body) {
		t.Errorf("get %q: %d bytes %.40q, want %d bytes %.40q", key, len(body), body, len(w.body), w.body)
	}
}

func same(t *testing.T, how string, obj engine.Object, w written) {
	t.Helper()
	if obj.ETag != w.res.ETag {
		t.Errorf("%s: ETag %s, the write's was %s", how, obj.ETag, w.res.ETag)
	}
	if obj.Size != int64(len(w.body)) {
		t.Errorf("%s: size %d, want %d", how, obj.Size, len(w.body))
	}
	if obj.DeleteMarker {
		t.Errorf("%s: a delete marker, want an object", how)
	}
	if obj.LastModified.IsZero() {
		t.Errorf("%s: no time of modification", how)
	}
	if !maps.Equal(obj.Metadata, w.h.Metadata) {
		t.Errorf("%s: metadata %v, want %v", how, obj.Metadata, w.h.Metadata)
	}
	for _, x := range [][3]string{
		{"content type", obj.ContentType, w.h.ContentType},
		{"content encoding", obj.ContentEncoding, w.h.ContentEncoding},
		{"content disposition", obj.ContentDisposition, w.h.ContentDisposition},
		{"content language", obj.ContentLanguage, w.h.ContentLanguage},
		{"cache control", obj.CacheControl, w.h.CacheControl},
		{"expires", obj.Expires, w.h.Expires},
	} {
		if x[1] != x[2] && (x[0] != "content type" || x[2] != "") { // stores have a default for it
			t.Errorf("%s: %s %q, want %q", how, x[0], x[1], x[2])
		}
	}
}

func absent(t *testing.T, s engine.Store, key string) {
	t.Helper()
	if obj, err := s.Head(t.Context(), key, engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("head %q: %v %v, want %v", key, obj, err, engine.ErrNotFound)
	}
	_, r, err := s.Get(t.Context(), key, engine.ReadOptions{})
	if !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("get %q: %v, want %v", key, err, engine.ErrNotFound)
	}
	if err == nil {
		_ = r.Close()
	}
}

// refused checks that a write changed nothing, for one of the reasons given.
func refused(t *testing.T, err error, want ...error) {
	t.Helper()
	if !slices.ContainsFunc(want, func(w error) bool { return errors.Is(err, w) }) {
		t.Errorf("error %v, want one of %v", err, want)
	}
}
