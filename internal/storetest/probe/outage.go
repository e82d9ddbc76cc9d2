package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
)

// A MinIO that has lost its quorum returns 404 for objects that exist, and so may a proxy that is
// being reloaded. That looks like a store which loses objects, but it shows nothing about the
// store. So a check ends at its first such response, and is repeated. Only then does a 404 count
// against the store.

// errContradictory404 replaces a 404 that contradicts the store's earlier responses.
var errContradictory404 = errors.New("the store returned 404")

const (
	// outagePause is the wait before a check is repeated, and before each further poll of
	// the store.
	outagePause = 1500 * time.Millisecond
	// outagePolls is how many times the probe polls for the end of an outage.
	outagePolls = 4
)

// despiteOutage runs check, and once more if a false 404 has ended it and the store can still pass.
// Each run goes through [probe.despiteFaults].
func (p *probe) despiteOutage(ctx context.Context, check func(context.Context) (finding, error)) (finding, error) {
	check = p.despiteFaults(check)
	if p.report.failed() { // the verdict is certain
		return check(ctx)
	}
	p.left.doubts.Store(true)
	f, first := check(ctx)
	p.left.doubts.Store(false)
	if !errors.Is(first, errContradictory404) || p.untried != nil {
		return f, first
	}
	err := first
	for polls := 0; errors.Is(err, errContradictory404) && polls < outagePolls; polls++ {
		if err := pool.Sleep(ctx, outagePause); err != nil {
			return finding{}, err
		}
		err = p.outage(ctx)
	}
	if err != nil {
		return finding{}, err
	}
	f, err = check(ctx)
	f.got += " (repeated, since " + words(first) + ")"
	return f, err
}

// outage returns errContradictory404 if the store returns 404 even for the run's oldest object. If there
// is none yet, it creates one.
func (p *probe) outage(ctx context.Context) error {
	p.left.mu.Lock()
	oldest := slices.Clone(p.left.live[:min(1, len(p.left.live))])
	p.left.mu.Unlock()
	if len(oldest) == 0 {
		_, _, err := p.create(ctx, "outage")
		return err
	}
	_, err := p.Store.Head(ctx, oldest[0], engine.HeadOptions{})
	if errors.Is(err, engine.ErrNotFound) {
		return fmt.Errorf("%w for an object that exists", errContradictory404)
	}
	return err
}

// exists records whether key has an object after a write or a delete, if that succeeded.
func (l *left) exists(key string, now bool, err error) {
	if err != nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch i := slices.Index(l.live, key); {
	case now && i < 0:
		l.live = append(l.live, key)
	case !now && i >= 0:
		l.live = slices.Delete(l.live, i, i+1)
	}
}

// checkedAgainstLiveKeys returns err, the result of a request for key. While l.doubts is set, it
// replaces a 404 for a live key with errContradictory404.
func (l *left) checkedAgainstLiveKeys(key string, err error) error {
	if !l.doubts.Load() || !objectMissing(err) {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.Contains(l.live, key) {
		return fmt.Errorf("%w for an object that exists", errContradictory404)
	}
	return err
}

// committed is checkedAgainstLiveKeys for a write. One that creates an object has no reason to get 404.
func (l *left) committed(key string, creates bool, err error) error {
	l.exists(key, true, err)
	if creates && l.doubts.Load() {
		return needsNoObject(err)
	}
	return l.checkedAgainstLiveKeys(key, err)
}

// needsNoObject returns err, the result of a request that needs no existing object, but
// replaces a 404 with errContradictory404.
func needsNoObject(err error) error {
	if objectMissing(err) {
		return fmt.Errorf("%w to a write that needs no object", errContradictory404)
	}
	return err
}

// objectMissing reports whether err says that an object is missing, and not a bucket or an upload.
func objectMissing(err error) bool {
	status, code := statusOf(err)
	return errors.Is(err, engine.ErrNotFound) || (status == http.StatusNotFound && (code == "NotFound" || code == "NoSuchKey"))
}

// Head implements engine.Store.
func (s notedStore) Head(ctx context.Context, key string, opts engine.HeadOptions) (engine.Object, error) {
	obj, err := persist(ctx, s.p, reads, func() (engine.Object, error) { return s.Store.Head(ctx, key, opts) })
	return obj, s.p.left.checkedAgainstLiveKeys(key, err)
}

// Get implements engine.Store.
func (s notedStore) Get(ctx context.Context, key string, opts engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	var body io.ReadCloser
	obj, err := persist(ctx, s.p, reads, func() (obj engine.Object, err error) {
		obj, body, err = s.Store.Get(ctx, key, opts)
		return obj, err
	})
	return obj, body, s.p.left.checkedAgainstLiveKeys(key, err)
}

// UploadPart implements engine.Store.
func (s notedStore) UploadPart(ctx context.Context, up engine.Upload, number int, body engine.Body) (engine.Part, error) {
	part, err := persist(ctx, s.p, stages, func() (engine.Part, error) { return s.Store.UploadPart(ctx, up, number, body) })
	return part, needsNoObject(err)
}

// CopyPart implements engine.Store.
func (s notedStore) CopyPart(ctx context.Context, up engine.Upload, number int, src engine.CopySource) (engine.Part, error) {
	part, err := persist(ctx, s.p, stages, func() (engine.Part, error) { return s.Store.CopyPart(ctx, up, number, src) })
	return part, s.p.left.checkedAgainstLiveKeys(src.Key, err)
}
