package site

// This file finds the counter of a URL scope. It is in the scope's bucket, unless a pointer there names a table.

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/pointer"
)

// InBucket returns the site whose issuer is the bucket of its URL scope, whatever the scope's pointer says.
func (s Site) InBucket() Site {
	s.urlScope = ""
	return s
}

// ReadPointer returns the pointer of the site's URL scope, or nil if the scope has none. A key that has a pointer or a
// counter is read only once, and the bucket's issuer keeps that read for its next token.
func (s Site) ReadPointer(ctx context.Context) (*pointer.Pointer, error) {
	if s.urlScope == "" {
		return nil, nil
	}
	if known, ok := s.pointers.Load(s.urlScope); ok {
		return known.(*pointer.Pointer), nil
	}
	bucket, err := s.InBucket().Issuer(ctx)
	if err != nil {
		return nil, err
	}
	home, err := bucket.Home(ctx, s.urlScope)
	p, points := errors.AsType[*pointer.Pointer](err)
	if points || (err == nil && home != "") {
		s.pointers.Store(s.urlScope, p)
	}
	if errors.Is(err, engine.ErrIssuerRefuses) { // taking a number reports a damaged counter
		err = nil
	}
	return p, err
}

// PrefetchCounter reads the counter of the site's scope again if it may be in a bucket, which saves a read when the
// next token is taken. Errors are reported then.
func (s Site) PrefetchCounter(ctx context.Context, scope string) {
	if _, known := s.pointers.Load(s.urlScope); !known && s.urlScope != "" {
		_, _ = s.ReadPointer(ctx)
		return
	}
	if s.Counters == "" || s.KnownPointer() != nil {
		return
	}
	if iss, err := s.Issuer(ctx); err == nil {
		_, _ = iss.Home(ctx, scope)
	}
}

// KnownPointer returns the pointer that [Site.ReadPointer] has found, or nil. It sends no request.
func (s Site) KnownPointer() *pointer.Pointer {
	known, _ := s.pointers.Load(s.urlScope)
	p, _ := known.(*pointer.Pointer)
	return p
}

// CountsInBucket reports whether [Site.ReadPointer] has found the counter of a complete scope in place of a pointer. It sends no request.
func (s Site) CountsInBucket() bool {
	known, ok := s.pointers.Load(s.urlScope)
	return ok && known.(*pointer.Pointer) == nil
}

// ForgetPointers makes [Site.ReadPointer] read the store again, because a repair may have replaced a pointer.
func (s Site) ForgetPointers() { s.pointers.Clear() }

// pointedTo returns the issuer that p names, once. It refuses a [Site.Chosen] issuer that contradicts p.
func (s Site) pointedTo(ctx context.Context, p *pointer.Pointer) (issuer.ExclusiveIssuer, error) {
	table, _ := dynamo.Parse(p.Table) // a pointer has a valid ARN
	if s.Chosen != "" && s.Chosen != p.URL() && s.Chosen != dynamo.Scheme+table.Name {
		return nil, usage.Errorf("scope %s keeps its counter in %s, not in %s: leave out the issuer", s.urlScope, p.URL(), s.Chosen)
	}
	if known, ok := s.followed.Load(s.followedKey(p)); ok {
		return known.(issuer.ExclusiveIssuer), nil
	}
	iss, err := s.Follow(ctx, p)
	if err != nil {
		return nil, err
	}
	known, _ := s.followed.LoadOrStore(s.followedKey(p), iss)
	return known.(issuer.ExclusiveIssuer), nil
}

// followedKey identifies a pointer by its content, so that a process which reads it again keeps the issuer, and with
// that the numbers that it has seen. p may be nil.
func (s Site) followedKey(p *pointer.Pointer) any {
	if p == nil {
		return nil
	}
	return [2]any{s.urlScope, *p}
}

// Follow returns the issuer that p names for the site's URL scope. It sends no request to the table.
func (s Site) Follow(ctx context.Context, p *pointer.Pointer) (issuer.ExclusiveIssuer, error) {
	if err := s.checkStoreOf(ctx, p); err != nil {
		return nil, err
	}
	if p.Table == "" {
		return s.embeddedIssuer(ctx)
	}
	table, err := s.tableAt(ctx, p.Table)
	if err != nil {
		return nil, fmt.Errorf("scope %s keeps its counter in %s: %w", s.urlScope, p.URL(), err)
	}
	return table.ForPointer(s.urlScope, p), nil
}

// embeddedIssuer returns the issuer of a pointer that names no table.
func (s Site) embeddedIssuer(ctx context.Context) (issuer.ExclusiveIssuer, error) {
	if !s.Embedded {
		return nil, usage.Errorf("scope %s was created in the embedded store, and copied here: delete its objects under %s", s.urlScope, engine.OwnPrefix)
	}
	return s.Table(ctx)
}

// Peek reads the counter of a URL scope, and returns its issuer too. It caches nothing, and ignores [Site.Chosen], so
// it suits a program that goes through many scopes.
func (s Site) Peek(ctx context.Context, scope string) (iss issuer.ExclusiveIssuer, id engine.IssuerID, last int64, err error) {
	s = s.For(scope)
	store, err := s.Store(ctx, s.Home)
	if err != nil {
		return nil, id, 0, err
	}
	iss = issuer.NewS3(store, "")
	id, last, err = iss.Peek(ctx, scope)
	p, points := errors.AsType[*pointer.Pointer](err)
	if !points {
		return iss, id, last, err
	}
	if iss, err = s.Follow(ctx, p); err == nil {
		_, last, err = iss.Peek(ctx, scope)
	}
	return iss, p.Issuer, last, err
}

// CreateInTable creates the counter of a new URL scope in the [Site.Chosen] table, unless the scope has a counter or
// a pointer. The item comes first, so that a role which may not write it leaves nothing in the bucket. The pointer
// then decides between concurrent first uses. created is false if this call may have lost.
func (s Site) CreateInTable(ctx context.Context) (created bool, err error) {
	if _, known := s.pointers.Load(s.urlScope); known {
		return false, nil
	}
	table, err := s.OwnTable(ctx)
	if err != nil {
		return false, err
	}
	id := pointer.NewID()
	_, err = table.ForURLScope(s.urlScope, id).Reconcile(ctx, s.urlScope, issuer.ReconcileOptions{Create: true, Issuer: id, Home: s.Home})
	if err != nil {
		return false, err
	}
	return s.Point(ctx, pointer.Pointer{Table: dynamo.Of(table).ARN, Issuer: id}, nil)
}

// Point stores to as the pointer of the site's URL scope, with the fingerprint of this store. over is the pointer
// that it replaces, if any. It reports false if the key has something else afterwards.
func (s Site) Point(ctx context.Context, to pointer.Pointer, over *pointer.Pointer) (bool, error) {
	bucket, _, _ := s.CounterBucket() // that of a URL scope is valid
	at, err := s.open(ctx, bucket)
	if err != nil {
		return false, err
	}
	to.Store = pointer.Fingerprint(at.Endpoint)
	written, err := pointer.Write(ctx, engine.New(at.Store, &engine.Options{Logger: s.Options.Logger}), s.urlScope, to, over)
	if err != nil {
		return false, err
	}
	if written {
		s.pointers.Store(s.urlScope, &to)
		return true, nil
	}
	s.pointers.Delete(s.urlScope)
	found, err := s.ReadPointer(ctx)
	return found != nil && found.Table == to.Table && found.Issuer == to.Issuer, err
}
