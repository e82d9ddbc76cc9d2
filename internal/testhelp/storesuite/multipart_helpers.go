package storesuite

import (
	"context"
	"encoding/base64"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/noise"
)

// partSize is S3's minimum size for any part but the last.
const partSize = 5 << 20

// big returns n bytes that are the same every time.
func big(n int) []byte { return noise.Bytes(2, n) }

// begin begins an upload, which is aborted when the test ends.
func begin(t *testing.T, s engine.Store, key string, req engine.UploadRequest) engine.Upload {
	t.Helper()
	up, err := s.CreateUpload(t.Context(), key, req)
	if err != nil {
		t.Fatalf("create upload of %q: %v", key, err)
	}
	if up.Key != key || up.ID == "" || up.Checksum != req.Checksum {
		t.Errorf("create upload of %q: %+v", key, up)
	}
	t.Cleanup(func() { _ = s.AbortUpload(context.WithoutCancel(t.Context()), up) })
	return up
}

// send sends one part.
func send(t *testing.T, s engine.Store, up engine.Upload, number int, body []byte) engine.Part {
	t.Helper()
	p, err := s.UploadPart(t.Context(), up, number, engine.Bytes(body))
	if err != nil {
		t.Fatalf("part %d of %q: %v", number, up.Key, err)
	}
	if p.Number != number || p.ETag == "" || p.Size != int64(len(body)) {
		t.Errorf("part %d of %q, %d bytes: %+v", number, up.Key, len(body), p)
	}
	return p
}

// An assembled is an upload whose parts were sent, and which only needs to be completed.
type assembled struct {
	up    engine.Upload
	parts []engine.Part
	body  []byte
	h     engine.Headers
}

// assemble begins an upload of key and sends its parts.
func assemble(t *testing.T, s engine.Store, key string, h engine.Headers, parts ...[]byte) assembled {
	t.Helper()
	a := assembled{up: begin(t, s, key, engine.UploadRequest{Headers: h}), h: h}
	for i, p := range parts {
		a.parts = append(a.parts, send(t, s, a.up, i+1, p))
		a.body = append(a.body, p...)
	}
	return a
}

func (a assembled) complete(t *testing.T, s engine.Store, c engine.Condition) (engine.PutResult, error) {
	t.Helper()
	return s.CompleteUpload(t.Context(), a.up, engine.CompleteRequest{Condition: c, Parts: a.parts})
}

// become completes the upload and checks that it is the object.
func (a assembled) become(t *testing.T, s engine.Store, c engine.Condition) written {
	t.Helper()
	res, err := a.complete(t, s, c)
	if err != nil {
		t.Fatalf("complete the upload of %q: %v", a.up.Key, err)
	}
	w := written{a.body, a.h, res}
	stands(t, s, a.up.Key, w)
	return w
}

// underWay returns the ids of the unfinished uploads below a prefix, by key.
func underWay(t *testing.T, s engine.Store, prefix string) map[string][]string {
	t.Helper()
	m := map[string][]string{}
	for up, err := range s.Uploads(t.Context(), prefix) {
		if err != nil {
			t.Fatalf("uploads of %q: %v", prefix, err)
		}
		m[up.Key] = append(m[up.Key], up.ID)
	}
	for _, ids := range m {
		slices.Sort(ids)
	}
	return m
}

// gone checks that nothing can be done with an upload any more.
func gone(t *testing.T, s engine.Store, a assembled, c engine.Condition, src engine.CopySource) {
	t.Helper()
	_, err := s.UploadPart(t.Context(), a.up, 1, engine.Bytes([]byte("late")))
	refused(t, err, engine.ErrNoUpload)
	_, err = s.CopyPart(t.Context(), a.up, 1, src)
	refused(t, err, engine.ErrNoUpload)
	_, err = a.complete(t, s, c)
	refused(t, err, engine.ErrNoUpload)
	if ids := underWay(t, s, a.up.Key)[a.up.Key]; slices.Contains(ids, a.up.ID) {
		t.Errorf("an upload that is gone is listed: %q", ids)
	}
}

// checksumOf returns the checksum of body.
func checksumOf(algorithm string, body []byte) engine.Checksum {
	c := engine.Checksum{Algorithm: algorithm}
	sum := c.NewHash()
	_, _ = sum.Write(body)
	c.Value = base64.StdEncoding.EncodeToString(sum.Sum(nil))
	return c
}

// copied copies src into a part.
func copied(t *testing.T, s engine.Store, up engine.Upload, number int, src engine.CopySource) engine.Part {
	t.Helper()
	p, err := s.CopyPart(t.Context(), up, number, src)
	if err != nil {
		t.Fatalf("part %d of %q from %+v: %v", number, up.Key, src, err)
	}
	if p.Number != number || p.ETag == "" || (src.Size != 0 && p.Size != src.Size) {
		t.Errorf("part %d of %q from %+v: %+v", number, up.Key, src, p)
	}
	return p
}
