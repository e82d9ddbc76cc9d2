package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/s3fence/s3fence/internal/engine"
)

// A store or a proxy can return 404 without having looked at a request's condition. So a 404 is evidence
// only where the key has no object, and only if it recurs: see [probe.confirm404]. NoSuchUpload never is.

// errPersistent404 marks a 404 that has ended the last repeat of a check. It counts as a rejection
// for another reason than the condition.
var errPersistent404 = errors.New("404 in the last repeat")

// anythingMissing reports whether err says that anything is missing.
func anythingMissing(err error) bool {
	status, _ := statusOf(err)
	return status == http.StatusNotFound || errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrNoUpload)
}

// keyMayBeMissing reports whether err is a 404 that may be about the request's key.
func keyMayBeMissing(err error) bool {
	_, code := statusOf(err)
	return anythingMissing(err) && judge(err) == refused && code != "NoSuchUpload"
}

// unexpected404 returns err, the result of a request that has no reason to get 404. It replaces a 404
// with an inconclusive error, or with errPersistent404 if the check can't be repeated.
func (p *probe) unexpected404(err error) error {
	switch {
	case !anythingMissing(err):
		return err
	case p.mayRepeat:
		return fmt.Errorf("an unexpected %s", words(err))
	}
	return fmt.Errorf("%w: %w", errPersistent404, err)
}

// confirm404 sends a request for a key that should have no object. It returns a 404 only if the request
// gets that again, after the store has shown that it writes and finds objects.
func (p *probe) confirm404(ctx context.Context, send func() error) error {
	err := send()
	if keyMayBeMissing(err) {
		if err := p.findsObjects(ctx); err != nil {
			return err
		}
		err = send()
	}
	if keyMayBeMissing(err) {
		return err
	}
	return p.unexpected404(err)
}

// findsObjects creates an object and reads it. Its error can't be mistaken for the rejection of a condition.
func (p *probe) findsObjects(ctx context.Context) error {
	key, _, err := p.create(ctx, "control")
	if err == nil {
		_, err = p.Store.Head(ctx, key, engine.HeadOptions{})
	}
	if err == nil || showsNothing(err) {
		return err
	}
	return fmt.Errorf("%w, and then a plain request failed: %s", errContradictory404, words(err))
}

// absent reports whether key has no object.
func (p *probe) absent(ctx context.Context, key string) (bool, error) {
	err := p.confirm404(ctx, func() error {
		_, err := p.Store.Head(ctx, key, engine.HeadOptions{})
		return err
	})
	if errors.Is(err, engine.ErrNotFound) {
		return true, nil
	}
	return false, err
}
