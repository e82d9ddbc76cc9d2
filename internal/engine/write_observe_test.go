package engine_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A write is run again with its write id. The object has the bytes "same", or none.
func TestObservationComparesBytes(t *testing.T) {
	type hook = func(*tampered, *engine.Object) error
	fails := func(err error) hook { return func(*tampered, *engine.Object) error { return err } }
	unsummed := func(_ *tampered, o *engine.Object) error { o.Checksum = engine.Checksum{}; return nil }
	overwritten := func(body, record string) hook {
		return func(s *tampered, o *engine.Object) error {
			s.head = nil
			s.Overwrite("k", body, map[string]string{engine.RecordKey: recordOf(t, record).String()})
			*o = s.Newest("k").Object
			return nil
		}
	}
	same := engine.Bytes([]byte("same"))
	for name, tt := range map[string]struct {
		first, sse string
		again      engine.Body
		// summed changes the answer to the request for the checksum.
		summed            hook
		get               error
		sizeless, unique  bool
		cancels, recalled bool
		want              string
		requests          int
	}{
		"another size":               {first: "longer", again: same, summed: fails(engine.ErrDenied), want: "replayed"},
		"no bytes":                   {again: same, summed: fails(engine.ErrDenied), want: "replayed"},
		"no size":                    {first: "same", again: same, sizeless: true, want: "already-applied"},
		"by the same process":        {first: "else", again: same, recalled: true, want: "replayed"},
		"gone":                       {first: "same", again: same, summed: func(s *tampered, _ *engine.Object) error { s.Remove("k"); return engine.ErrNotFound }, want: "created"},
		"no answer":                  {first: "same", again: same, summed: fails(errLost), want: "failed", requests: 11},
		"other bytes since":          {first: "same", again: same, summed: overwritten("else", "5"), want: "replayed", requests: 4},
		"another record since":       {first: "same", again: same, summed: overwritten("same", "7"), want: "stale"},
		"an unreadable body":         {first: "same", again: engine.ReaderAt(nothing{}, 4), want: "failed"},
		"by its ETag":                {first: "same", again: same, summed: unsummed, get: errLost, want: "already-applied"},
		"by a download":              {first: "same", sse: "aws:kms", again: same, summed: unsummed, want: "already-applied"},
		"others, by a download":      {first: "else", sse: "aws:kms", again: same, summed: unsummed, want: "replayed"},
		"others, unique ETags":       {first: "else", again: same, summed: unsummed, unique: true, want: "replayed"},
		"others, no checksum for us": {first: "else", sse: "aws:kms", again: same, summed: fails(engine.ErrDenied), want: "replayed"},
		"no download":                {first: "same", sse: "aws:kms", again: same, summed: unsummed, get: errLost, want: "failed"},
		"no permission":              {first: "same", sse: "aws:kms", again: same, summed: fails(engine.ErrDenied), get: engine.ErrDenied, want: "replayed"},
		"interrupted":                {first: "same", sse: "aws:kms", again: same, summed: unsummed, get: errLost, cancels: true, want: "interrupted"},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := &tampered{Store: mems3.New()}
		s.UniqueETags = tt.unique
		o := &engine.PutOptions{WriteID: recordOf(t, "5").WriteID, SSE: tt.sse}
		g := newGuard(s)
		if mustPut(t, g, 5, "k", tt.first, o); !tt.recalled {
			g = newGuard(s)
		}
		s.Before = func(op, _ string) error {
			if op != "get" {
				return nil
			}
			if tt.cancels {
				cancel()
			}
			return tt.get
		}
		s.head = func(o engine.HeadOptions, obj *engine.Object) error {
			if tt.sizeless {
				obj.Size = -1
			}
			if o.Checksum && tt.summed != nil {
				return tt.summed(s, obj)
			}
			return nil
		}
		if res, err := g.Put(ctx, token(t, 5), "k", tt.again, o); told(res, err) != tt.want || tt.requests != 0 && res.Requests != tt.requests {
			t.Errorf("%s: %s in %d requests, %v", name, told(res, err), res.Requests, err)
		}
	}
	m := mems3.New()
	mustPut(t, newGuard(m), 4, "k", "same", kms)
	if res := mustPut(t, newGuard(m), 5, "k", "same", &engine.PutOptions{WriteID: engine.WriteID{1}, SSE: "aws:kms"}); res.Requests != 2 {
		t.Errorf("the bytes of another write were compared: %+v", res)
	}
}

func TestObservationNeedsAnETag(t *testing.T) {
	s := &tampered{Store: mems3.New(), head: func(_ engine.HeadOptions, o *engine.Object) error { o.ETag = ""; return nil }}
	mustPut(t, newGuard(s), 1, "k", "one", kms)
	_, err := newGuard(s).Put(t.Context(), token(t, 2), "k", engine.Bytes(nil), kms)
	wantRefusal(t, err, engine.ErrStoreUnsafe)
}

// A write does not take an object with a fence's metadata for a fence.
func TestObservationOfACopiedFence(t *testing.T) {
	m := mems3.New()
	mustPut(t, newGuard(m), 1, "k", "one", &engine.PutOptions{Headers: engine.Headers{Metadata: map[string]string{"fence-exclusive": "1"}}})
	mustPut(t, newGuard(m), 2, "k", "two", kms)
}

// In an exclusive scope versions say nothing about a key.
func TestObservationInAnExclusiveScope(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Bucket.Versioning = engine.VersioningOn
		s := e.session(e.guard(nil), 1)
		e.store.Before = always("list", engine.ErrDenied)
		e.is(e.put(s, "out/k", "one"), nil)
		e.is(e.delete(s, "out/k"), nil)
		e.is(e.put(s, "out/k", "two"), nil)
		e.store.Overwrite("out/k", "plain", nil)
		e.is(e.put(s, "out/k", "three"), nil)
		e.is(e.put(s, "out/other", "one"), nil)

	})
}

// TestObjectHidden: a 404 for an existing object makes the guard create it, and If-None-Match
// fails. So a stale write is still refused, and one that wins replaces what it has seen by
// then.
func TestObjectHidden(t *testing.T) {
	for _, c := range []struct {
		number int64
		want   error
		body   string
	}{{4, engine.ErrStale, "held"}, {6, nil, "new"}} {
		s := mems3.New()
		mustPut(t, newGuard(s), 5, "k", "held", kms)
		n := 1
		hiding := &tampered{Store: s, head: func(engine.HeadOptions, *engine.Object) error { return hidden("head", &n)("head", "k") }}
		res, err := newGuard(hiding).Put(t.Context(), token(t, c.number), "k", engine.Bytes([]byte("new")), kms)
		if c.want == nil && (err != nil || res.Outcome != engine.Replaced) || c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("token %d: %+v, %v", c.number, res, err)
		}
		if got := s.Body("k"); got != c.body || n != 0 {
			t.Errorf("token %d: the object holds %q; hidden %d more times", c.number, got, n)
		}
	}
}

// A compressing store is behind a proxy that weakens the ETag of a GET, and hides checksums.
type compressing struct {
	*mems3.Store
	gets int
}

func (s *compressing) Head(ctx context.Context, key string, _ engine.HeadOptions) (engine.Object, error) {
	return s.Store.Head(ctx, key, engine.HeadOptions{})
}

func (s *compressing) Get(ctx context.Context, key string, o engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	s.gets++
	if s.gets > 100 {
		return engine.Object{}, nil, engine.ErrRejected
	}
	obj, r, err := s.Store.Get(ctx, key, o)
	obj.ETag = "W/" + obj.ETag
	return obj, r, err
}

func TestRepeatEndsIfGetAndHeadDisagree(t *testing.T) {
	g := newGuard(&compressing{Store: mems3.New()})
	o := &engine.PutOptions{WriteID: testWriteID, SSE: "aws:kms"}
	mustPut(t, g, 1, "k", "x", o)
	wantRefusal(t, tryPut(t, g, 1, "k", "x", o), engine.ErrStoreUnsafe)
}

func TestRebuildEndsIfOnlyHeadFindsTheFence(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		gets := 0
		e.store.Before = func(op, key string) error {
			if op != "get" || key != jobFenceKey || gets > 100 {
				return nil
			}
			gets++
			return engine.ErrNotFound
		}
		if _, err := e.guard(nil).RebuildFence(e.Context(), e.token(1), nil); err == nil || !strings.Contains(err.Error(), "GET does not") {
			t.Errorf("got %v after %d GETs", err, gets)
		}
	})
}
