package storesuite

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func (h Harness) multipartHeaders(t *testing.T) {
	s := h.Open(t)
	req := engine.UploadRequest{
		Headers: engine.Headers{
			ContentType:        "text/csv; charset=utf-8",
			ContentEncoding:    "gzip", // the bytes are not gzip: nothing may decompress them
			ContentDisposition: `attachment; filename="a b.csv"`,
			ContentLanguage:    "en, de",
			CacheControl:       "max-age=60, must-revalidate",
			Expires:            "Tue, 01 Dec 2026 10:00:00 GMT",
			Metadata:           map[string]string{engine.RecordKey: "r1:a/b:00000000000000000001", "a-9": `!"#$%&'()*+,-./:;<=>?@[\]^_{|}~`},
		},
		SSE:  h.SSE,
		Tags: map[string]string{"team": "data eng", "cost:center": "a+b/c=d"},
	}
	old := meta("old", "1", "a-9", "old")
	old.ContentLanguage = "fr"
	first := request(engine.IfAbsent(), []byte("old"), old)
	first.Tags = map[string]string{"old": "1"}
	res, err := s.Put(t.Context(), "k", first)
	if err != nil {
		t.Fatal(err)
	}
	for key, c := range map[string]engine.Condition{"new": engine.IfAbsent(), "k": engine.IfMatch(res.ETag)} {
		up := begin(t, s, key, req)
		a := assembled{up, []engine.Part{send(t, s, up, 1, []byte("body"))}, []byte("body"), req.Headers}
		w := a.become(t, s, c)
		tagged(t, s, key, "", req.Tags)
		obj, err := s.Head(t.Context(), key, engine.HeadOptions{})
		if err != nil || (h.SSE != "" && obj.SSE != h.SSE) {
			t.Errorf("head: encryption %q %v, asked for %q", obj.SSE, err, h.SSE)
		}
		if w.res.SSE != "" && h.SSE != "" && w.res.SSE != h.SSE {
			t.Errorf("complete: encryption %q, asked for %q", w.res.SSE, h.SSE)
		}
		// None of it survives a replacement.
		w = assemble(t, s, key, engine.Headers{}, []byte("bare")).become(t, s, engine.IfMatch(w.res.ETag))
		tagged(t, s, key, "", nil)
		if h.SSE == "" {
			continue
		}
		// With the encryption that the harness names, the same parts get a different ETag, as identical
		// content does in a single PUT.
		up = begin(t, s, key, req)
		a = assembled{up, []engine.Part{send(t, s, up, 1, []byte("body"))}, []byte("body"), req.Headers}
		if again := a.become(t, s, engine.IfMatch(w.res.ETag)); again.res.ETag == obj.ETag {
			t.Errorf("with %s, the same parts got the same ETag %s twice", h.SSE, obj.ETag)
		}
	}
}

func (h Harness) multipartChecksum(t *testing.T) {
	whole := big(partSize + 1000)
	for _, algorithm := range []string{"CRC32", "CRC32C", "CRC64NVME"} {
		// The parts are sent once; the right completion comes after the wrong one.
		start := func(t *testing.T, s engine.Store) assembled {
			t.Helper()
			a := assembled{up: begin(t, s, "k", engine.UploadRequest{Checksum: algorithm}), body: whole}
			for i, body := range [][]byte{whole[:partSize], whole[partSize:]} {
				p := send(t, s, a.up, i+1, body)
				if want := checksumOf(algorithm, body); p.Checksum != want {
					t.Errorf("part %d has checksum %+v, want %+v", i+1, p.Checksum, want)
				}
				a.parts = append(a.parts, p)
			}
			return a
		}
		h.run(t, "MultipartChecksum/"+algorithm, func(t *testing.T) {
			s := h.Open(t)
			a := start(t, s)
			want := checksumOf(algorithm, whole)
			res, err := s.CompleteUpload(t.Context(), a.up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: a.parts, Checksum: want})
			if err != nil {
				t.Fatal(err)
			}
			stands(t, s, "k", written{body: whole, res: res})
			obj, err := s.Head(t.Context(), "k", engine.HeadOptions{Checksum: true})
			if err != nil || obj.Checksum != want {
				t.Errorf("head: checksum %+v %v, want %+v", obj.Checksum, err, want)
			}
		})
		h.run(t, "MultipartChecksum/"+algorithm+"-of-parts", func(t *testing.T) {
			s := h.Open(t)
			a := start(t, s)
			a.become(t, s, engine.IfAbsent())
			obj, err := s.Head(t.Context(), "k", engine.HeadOptions{Checksum: true})
			if want := checksumOf(algorithm, whole); err != nil || obj.Checksum != want {
				t.Errorf("head: checksum %+v %v, want %+v", obj.Checksum, err, want)
			}
		})
		h.run(t, "MultipartChecksum/"+algorithm+"-wrong", func(t *testing.T) {
			s := h.Open(t)
			a := start(t, s)
			wrong := checksumOf(algorithm, whole[1:])
			_, err := s.CompleteUpload(t.Context(), a.up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: a.parts, Checksum: wrong})
			refused(t, err, engine.ErrRejected)
			absent(t, s, "k")
		})
	}
}
