package ops

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/localstack"
)

// demoOptions say where the demo runs, and how it reports its steps.
type demoOptions struct {
	// Store gets a new prefix under Prefix, which is empty or ends in a slash. Default: an embedded store.
	Store  engine.Store
	Prefix string
	// Show gets each step, and its results with s3fence and with plain PUTs.
	Show func(what, guarded, plain string) error
	// Left gets the URL of the prefix if the demo may not remove its objects.
	Left func(url string)
	Log  *slog.Logger
}

// A heldStore is the demo's own prefix in a store. Its writes can be held. It keeps s3fence's own objects under that prefix
// too, because the user may not be allowed to access the top level of the bucket.
type heldStore struct {
	engine.Store
	folder  string
	written *sync.Map // keys in Store
	// reached is closed when a write is held. The write continues when release is closed.
	// By default no write is held.
	reached, release chan struct{}
	once             sync.Once
}

// Profile implements engine.Store. The demo also runs on an untested store.
func (*heldStore) Profile(engine.Store, string, *slog.Logger) engine.ProfileSource { return nil }

// stored returns the key in the underlying store.
func (s *heldStore) stored(key string) string { return s.folder + strings.TrimPrefix(key, s.folder) }

// List implements engine.Store. The prefix is new, so it has no objects or scopes to find.
func (*heldStore) List(context.Context, engine.ListOptions) iter.Seq2[engine.Listed, error] {
	return func(func(engine.Listed, error) bool) {}
}

// Put implements engine.Store. A write is held when the writer has observed the object and
// decided, and is about to send its request.
func (s *heldStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if s.reached != nil {
		s.once.Do(func() { close(s.reached) })
		select {
		case <-s.release:
		case <-ctx.Done():
			return engine.PutResult{}, errors.Join(engine.ErrNotSent, ctx.Err())
		}
	}
	s.written.Store(s.stored(key), true)
	return s.Store.Put(ctx, s.stored(key), req)
}

// Head implements engine.Store.
func (s *heldStore) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := s.Store.Head(ctx, s.stored(key), opts)
	return s.unlessMissing(key, obj, err)
}

// Get implements engine.Store.
func (s *heldStore) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	obj, body, err := s.Store.Get(ctx, s.stored(key), opts)
	obj, err = s.unlessMissing(key, obj, err)
	return obj, body, err
}

// unlessMissing returns the result of a read of key. S3 returns 403 instead of 404 to callers without list permission. A new
// prefix contains only what the demo wrote. A denial has no date, so the local clock stands in for the store's.
func (s *heldStore) unlessMissing(key string, obj engine.Object, err error) (engine.Object, error) {
	if _, ours := s.written.Load(s.stored(key)); !ours && errors.Is(err, engine.ErrDenied) {
		return engine.Object{Date: time.Now().Truncate(time.Second)}, engine.ErrNotFound
	}
	return obj, err
}

// removeDemo removes the demo's objects.
func removeDemo(ctx context.Context, s *heldStore, left func(url string)) error {
	err := prove.CleanUp(ctx, func(ctx context.Context) error {
		var errs []error
		for key := range s.written.Range {
			errs = append(errs, s.Delete(ctx, key.(string)))
		}
		return errors.Join(errs...)
	})
	switch {
	case errors.Is(err, engine.ErrDenied):
		left(s.URL(s.folder))
	case err != nil:
		return fmt.Errorf("small objects may be left under %s: %w", s.URL(s.folder), err)
	}
	return nil
}

// playDemo runs the demo, and removes what it wrote.
func playDemo(ctx context.Context, o demoOptions) (err error) {
	dir, err := os.MkdirTemp("", "s3fence-demo-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	l, err := localstack.Open(filepath.Join(dir, "store"), nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.Close()) }()

	store := front.Unseal(l.Store("demo"))
	folder := ""
	if o.Store != nil {
		store = o.Store
		folder = o.Prefix + "s3fence-demo-" + rand.Text() + "/"
	}
	key := folder + "report.csv"
	plainKey := folder + "plain.csv"
	now := &heldStore{Store: store, folder: folder, written: new(sync.Map)}
	paused := &heldStore{Store: store, folder: folder, written: now.written, reached: make(chan struct{}), release: make(chan struct{})}
	opts := &engine.Options{Logger: o.Log}
	g := engine.New(now, opts)
	slow := engine.New(paused, opts)
	const scope = "nightly/report"
	const oldData, newData = "totals of the OLD owner", "totals of the NEW owner"

	defer func() {
		if ctx.Err() != nil { // a write's outcome does not matter: the object is removed
			err = ctx.Err()
		}
		err = errors.Join(err, removeDemo(ctx, now, o.Left))
	}()
	if _, err := issuer.InitShared(ctx, g, l, scope, issuer.SharedOptions{Owns: []string{store.URL(folder)}}); err != nil {
		return err
	}
	first, err := slow.Issue(ctx, l, scope)
	if err != nil {
		return err
	}
	if err := o.Show("The first owner starts to write.",
		fmt.Sprintf("it took token %d before it started", first.Number()), "it has no number"); err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	late := make(chan error, 1)
	go func() {
		defer close(late)
		_, err := slow.Put(writing, first, key, engine.Bytes([]byte(oldData)), nil)
		late <- err
	}()
	defer func() { // before anything is removed
		stop()
		for range late { //nolint:revive // until it is closed
		}
	}()
	select {
	case <-paused.reached:
	case err := <-late:
		return errors.Join(errors.New("the first owner could not start its write"), err)
	}
	const held = "its request has not left yet"
	if err := o.Show("It is paused in the middle of that write: garbage collection, a VM migration, a slow disk.",
		held, held); err != nil {
		return err
	}

	second, err := g.Issue(ctx, l, scope)
	if err != nil {
		return err
	}
	if _, err := g.Put(ctx, second, key, engine.Bytes([]byte(newData)), nil); err != nil {
		return err
	}
	plain, err := now.Put(ctx, plainKey, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte(newData))})
	if err != nil {
		return err
	}
	if err := o.Show("A new owner takes over and writes.",
		fmt.Sprintf("with token %d: %q is in the object", second.Number(), newData), fmt.Sprintf("%q is in the object", newData)); err != nil {
		return err
	}

	close(paused.release)
	lateErr := <-late
	// A plain PUT overwrites any object. This one uses If-Match, because some buckets
	// accept only conditional writes.
	if _, err := now.Put(ctx, plainKey, engine.PutRequest{Condition: engine.IfMatch(plain.ETag), Body: engine.Bytes([]byte(oldData))}); err != nil {
		return err
	}
	if !errors.Is(lateErr, engine.ErrStale) {
		return fmt.Errorf("the delayed write was not refused as stale: %w", lateErr)
	}
	if err := o.Show("The first owner wakes up and finishes its write.", "refused: "+lateErr.Error(), "200 OK"); err != nil {
		return err
	}

	_, body, err := g.Get(ctx, key, nil)
	if err != nil {
		return err
	}
	got, err := readAll(body)
	if err != nil {
		return err
	}
	_, body, err = now.Get(ctx, plainKey, engine.ReadOptions{})
	if err != nil {
		return err
	}
	gotPlain, err := readAll(body)
	if err != nil {
		return err
	}
	if string(got) != newData {
		return fmt.Errorf("the object holds %q, not the new owner's data", got)
	}
	return o.Show("What a reader sees.", fmt.Sprintf("%q", got), fmt.Sprintf("%q: the new owner's work is gone, and nobody got an error", gotPlain))
}

func readAll(r io.ReadCloser) ([]byte, error) {
	b, err := io.ReadAll(r)
	return b, errors.Join(err, r.Close())
}
