package owner

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/own/scope"
)

// pretend creates the scope in an in-memory draft, so that a dry run can show what its first owner would do.
func (o *Owner) pretend(ctx context.Context, found scope.Scope) (err error) {
	s := o.scope
	if _, ok := s.Site.Options.RootStore.(*draft); !ok {
		return &guard.Refusal{Reason: guard.ErrFenceLost, URL: s.URL, Detail: "its fence has just disappeared"}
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
	id := guard.IssuerID{1}
	if _, err = o.Guard.MakeExclusive(ctx, s.Name, guard.ExclusiveOptions{Issuer: id, Owns: []string{s.URL}}); err != nil {
		return err
	}
	if o.Token, err = guard.NewToken(id, s.Name, 1); err == nil {
		o.Token, err = o.Token.Exclusive(s.Site.Home)
	}
	return err
}

// A draft is a bucket whose writes stay in memory.
type draft struct {
	guard.Store
	written sync.Map // of drafted, by key
}

type drafted struct {
	guard.Object
	body []byte
}

// Put implements guard.Store. It has one writer, so it checks no condition.
func (d *draft) Put(_ context.Context, key string, req guard.PutRequest) (guard.PutResult, error) {
	body, err := io.ReadAll(req.Body.Reader())
	now := time.Now()
	obj := guard.Object{ETag: rand.Text(), Size: int64(len(body)), LastModified: now, Date: now, Headers: req.Headers}
	d.written.Store(key, drafted{obj, body})
	return guard.PutResult{ETag: obj.ETag, Date: now}, err
}

// Get implements guard.Store.
func (d *draft) Get(ctx context.Context, key string, opts guard.ReadOptions) (guard.Object, io.ReadCloser, error) {
	if w, ok := d.written.Load(key); ok {
		return w.(drafted).Object, io.NopCloser(bytes.NewReader(w.(drafted).body)), nil
	}
	return d.Store.Get(ctx, key, opts)
}

// Head implements guard.Store.
func (d *draft) Head(ctx context.Context, key string, opts guard.HeadOptions) (guard.Object, error) {
	if w, ok := d.written.Load(key); ok {
		return w.(drafted).Object, nil
	}
	return d.Store.Head(ctx, key, opts)
}
