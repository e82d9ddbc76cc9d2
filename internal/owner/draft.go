package owner

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// pretend creates the scope in an in-memory draft, so that a dry run can show what its first owner would do.
func (o *Owner) pretend(ctx context.Context, found scope.Scope) (err error) {
	s := o.scope
	if _, ok := s.Site.Options.RootStore.(*draft); !ok {
		return &engine.Refusal{Reason: engine.ErrFenceLost, URL: s.URL, Detail: "its fence has just disappeared"}
	}
	if err := scope.CheckNoWorkers(ctx, s.Site, s.URL); err != nil {
		return err
	}
	defer func() {
		if err == nil {
			s.Site.Notef("%s would become a scope", s.URL)
		}
	}()
	if s.Numbered() {
		_, err = found.CreateNumbered(ctx, o.Guard)
		return err
	}
	return o.pretendToOwn(ctx, s.URL)
}

// pretendFirstUse is [Owner.pretend] for an unused name on the embedded store. The draft's scope is exclusive, since it has no counter that
// could keep key items. A first write has the same result in both kinds.
func (o *Owner) pretendFirstUse(ctx context.Context) error {
	s := o.scope
	bucket := o.Guard.Store().URL("")
	if _, ok := s.Site.Options.RootStore.(*draft); !ok || !strings.HasPrefix(o.Guard.Home(), bucket) { // no draft covers another bucket
		return s.unused
	}
	if err := o.pretendToOwn(ctx, bucket); err != nil {
		return err
	}
	s.Site.Notef("%s would become a shared scope that owns %s", s.Name, bucket)
	return nil
}

// pretendToOwn gives the draft an exclusive scope for url, and makes up a token of it.
func (o *Owner) pretendToOwn(ctx context.Context, url string) (err error) {
	s := o.scope
	id := cmp.Or(o.Token.Issuer(), engine.IssuerID{1})
	if _, err = o.Guard.MakeExclusive(ctx, s.Name, engine.ExclusiveOptions{Issuer: id, Owns: []string{url}}); err != nil {
		return err
	}
	if o.Token, err = engine.NewToken(id, s.Name, max(o.Token.Number(), 1)); err == nil {
		o.Token, err = o.Token.Exclusive(o.Guard.Home())
	}
	return err
}

// useDraft keeps whatever the scope's Guards write under their root in memory. bucket has that root, unless the site has one.
func (s *Scope) useDraft(ctx context.Context, bucket string) error {
	bucket, _, err := s.Site.RootOf(bucket)
	if err != nil {
		return err
	}
	b, err := s.Site.Bucket(ctx, bucket)
	s.Site.Options.RootStore = &draft{Store: b.Store}
	s.Site.SkipStoreTest = true
	s.seen.guard = nil
	return err
}

// A draft is a bucket whose writes stay in memory.
type draft struct {
	engine.Store
	written sync.Map // of drafted, by key
}

type drafted struct {
	engine.Object
	body []byte
}

// Profile implements engine.Store. The bucket's own source would write, to check the store.
func (*draft) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource { return nil }

// Put implements engine.Store. It has one writer, so it checks no condition.
func (d *draft) Put(_ context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	body, err := io.ReadAll(req.Body.Reader())
	now := time.Now()
	obj := engine.Object{ETag: rand.Text(), Size: int64(len(body)), LastModified: now, Date: now, Headers: req.Headers}
	d.written.Store(key, drafted{obj, body})
	return engine.PutResult{ETag: obj.ETag, Date: now}, err
}

// Get implements engine.Store.
func (d *draft) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	if w, ok := d.written.Load(key); ok {
		return w.(drafted).Object, io.NopCloser(bytes.NewReader(w.(drafted).body)), nil
	}
	return d.Store.Get(ctx, key, opts)
}

// Head implements engine.Store.
func (d *draft) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	if w, ok := d.written.Load(key); ok {
		return w.(drafted).Object, nil
	}
	return d.Store.Head(ctx, key, opts)
}
