package storesuite

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
)

// dates: every response that a limit may be based on includes the store's time.
func (h Harness) dates(t *testing.T) {
	if !h.Limits {
		t.Skip("the store does not support time limits based on its dates")
	}
	s := h.Open(t)
	var last time.Time
	check := func(what string, d time.Time) {
		t.Helper()
		switch {
		case d.IsZero():
			t.Errorf("%s: no date", what)
		case d.Nanosecond() != 0:
			t.Errorf("%s: %v is not in whole seconds", what, d)
		case d.Before(last):
			t.Errorf("%s: %v after %v: it went back", what, d, last)
		}
		last = d
	}
	w := put(t, s, "k", engine.IfAbsent(), "one", meta())
	check("put", w.res.Date)
	obj, err := s.Head(t.Context(), "k", engine.HeadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	check("head", obj.Date)
	if obj, err = s.Head(t.Context(), "absent", engine.HeadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		t.Fatal(err)
	}
	last = last.Add(-rules.StandardBounds().S) // AWS dates an error before an earlier success
	check("head of what is not there", obj.Date)
	last = w.res.Date
	if obj, _, err = get(t.Context(), s, "k"); err != nil {
		t.Fatal(err)
	}
	check("get", obj.Date)
	if !obj.LastModified.IsZero() && obj.LastModified.Sub(obj.Date).Abs() > time.Minute {
		t.Errorf("last modified at %v, and the date is %v", obj.LastModified, obj.Date)
	}
	up, req := limitedUpload(t, s, "k", "two", engine.IfMatch(w.res.ETag))
	res, err := s.CompleteUpload(t.Context(), up, req)
	if err != nil {
		t.Fatal(err)
	}
	check("complete", res.Date)
}

func limitedUpload(t *testing.T, s engine.Store, key, body string, c engine.Condition) (engine.Upload, engine.CompleteRequest) {
	t.Helper()
	up, err := s.CreateUpload(t.Context(), key, engine.UploadRequest{Headers: meta("by", body), Checksum: "CRC32C"})
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.UploadPart(t.Context(), up, 1, engine.Bytes([]byte(body)))
	if err != nil {
		t.Fatal(err)
	}
	return up, engine.CompleteRequest{Condition: c, Parts: []engine.Part{p}}
}

// limitedWays are the requests that can carry a limit.
var limitedWays = []struct {
	name  string
	write func(t *testing.T, s engine.Store, key, body string, c engine.Condition) (written, error)
}{
	{"put", func(t *testing.T, s engine.Store, key, body string, c engine.Condition) (written, error) {
		h := meta("by", body, "spaced", "a  b")
		h.ContentType = "text/csv; charset=utf-8"
		h.CacheControl = "no-store"
		h.ContentLanguage = "en"
		h.Expires = "Tue, 01 Dec 2026 10:00:00 GMT"
		req := request(c, []byte(body), h)
		req.Tags = map[string]string{"a": "b+c=d/e @f", "e": ""}
		res, err := s.Put(t.Context(), key, req)
		return written{[]byte(body), h, res}, err
	}},
	{"complete", func(t *testing.T, s engine.Store, key, body string, c engine.Condition) (written, error) {
		up, req := limitedUpload(t, s, key, body, c)
		res, err := s.CompleteUpload(t.Context(), up, req)
		return written{[]byte(body), meta("by", body), res}, err
	}},
}

// limitFrom returns a limit that begins after the given delay, by the store's own clock.
func limitFrom(t *testing.T, s engine.Store, after, long time.Duration) engine.Limit {
	t.Helper()
	obj, err := s.Head(t.Context(), "clock", engine.HeadOptions{})
	if errors.Is(err, engine.ErrNotFound) {
		put(t, s, "clock", engine.IfAbsent(), "", meta())
		obj, err = s.Head(t.Context(), "clock", engine.HeadOptions{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if obj.Date.IsZero() {
		// A store without limits may not report a date either.
		obj.Date = time.Now().UTC().Truncate(time.Second)
	}
	return engine.Limit{From: obj.Date.Add(after), For: long}
}

// limit: a request within its limit behaves like one without a limit.
func (h Harness) limit(t *testing.T) {
	for _, way := range limitedWays {
		h.run(t, "Limit/"+way.name, func(t *testing.T) {
			s := h.Open(t)
			now := limitFrom(t, s, -5*time.Second, time.Minute)
			const key = "a b+c/é/x~y=&(1)'!*%41"
			w, err := way.write(t, s, key, "one", engine.IfAbsent().Within(now))
			if !h.Limits {
				refused(t, err, engine.ErrUnsupported)
				absent(t, s, key)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			stands(t, s, key, w)
			_, err = way.write(t, s, key, "again", engine.IfAbsent().Within(now))
			refused(t, err, engine.ErrPreconditionFailed)
			stands(t, s, key, w)
			old := w.res.ETag
			if w, err = way.write(t, s, key, "two", engine.IfMatch(old).Within(now)); err != nil {
				t.Fatal(err)
			}
			stands(t, s, key, w)
			if way.name == "put" {
				tags, err := s.Tags(t.Context(), key, "")
				if want := map[string]string{"a": "b+c=d/e @f", "e": ""}; err != nil || !maps.Equal(tags, want) {
					t.Errorf("tags %v %v, want %v", tags, err, want)
				}
			}
			_, err = way.write(t, s, key, "three", engine.IfMatch(old).Within(now))
			refused(t, err, engine.ErrPreconditionFailed)
			stands(t, s, key, w)
			_, err = way.write(t, s, "missing", "x", engine.IfMatch(old).Within(now))
			refused(t, err, engine.ErrNotFound, engine.ErrPreconditionFailed)
			absent(t, s, "missing")

			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := s.Put(ctx, key, request(engine.IfMatch(w.res.ETag).Within(now), []byte("late"), meta())); err == nil {
				t.Error("a write was made under a context that was done")
			}
			stands(t, s, key, w)
		})
	}
}

// limitExpired: an expired request changes nothing, though its condition holds.
func (h Harness) limitExpired(t *testing.T) {
	h.outOfTime(t, "LimitExpired", -time.Hour, engine.ErrExpired)
}

// limitNotYetValid: an early request changes nothing either.
func (h Harness) limitNotYetValid(t *testing.T) {
	h.outOfTime(t, "LimitNotYetValid", time.Hour, engine.ErrNotYetValid)
}

func (h Harness) outOfTime(t *testing.T, name string, after time.Duration, want error) {
	if !h.Limits {
		want = engine.ErrUnsupported
	}
	for _, way := range limitedWays {
		h.run(t, name+"/"+way.name, func(t *testing.T) {
			s := h.Open(t)
			then := limitFrom(t, s, after, 30*time.Second)
			_, err := way.write(t, s, "new", "x", engine.IfAbsent().Within(then))
			refused(t, err, want)
			absent(t, s, "new")
			w := put(t, s, "k", engine.IfAbsent(), "stays", meta("n", "1"))
			_, err = way.write(t, s, "k", "late", engine.IfMatch(w.res.ETag).Within(then))
			refused(t, err, want)
			stands(t, s, "k", w)
		})
	}
	h.run(t, name+"/delete", func(t *testing.T) { h.deleteOutOfTime(t, after, want) })
	h.run(t, name+"/upload-stays", func(t *testing.T) {
		s := h.Open(t)
		then := limitFrom(t, s, after, 30*time.Second)
		up, req := limitedUpload(t, s, "k", "x", engine.IfAbsent().Within(then))
		_, err := s.CompleteUpload(t.Context(), up, req)
		refused(t, err, want)
		req.Condition = engine.IfAbsent()
		res, err := s.CompleteUpload(t.Context(), up, req)
		if err != nil {
			t.Fatalf("completed after a refusal: %v", err)
		}
		stands(t, s, "k", written{[]byte("x"), meta("by", "x"), res})
	})
}
