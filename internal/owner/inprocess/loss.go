package inprocess

import (
	"errors"
	"sync/atomic"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// Cause returns why an owner's context has ended, in the form in which its calls report that. url is the scope as
// it was passed to Own.
func Cause(why error, url string) error {
	why = Show(why, url)
	if errors.Is(why, owner.ErrClosed) || errors.Is(why, engine.ErrCutOff) {
		return why
	}
	return rules.MarkLoss(StaleIfReplaced(why))
}

// StaleIfReplaced lets the error of a lease that was taken over match [engine.ErrStale] too, since an owner may
// notice either loss first.
func StaleIfReplaced(err error) error {
	if errors.Is(err, engine.ErrReplaced) {
		return sdkerr.Worded(err.Error(), errors.Join(err, engine.ErrStale))
	}
	return err
}

// A Loss keeps the first refusal that a newer owner has caused in one of an owner's sessions.
type Loss struct {
	first atomic.Pointer[engine.Refusal]
}

// FencedOut is the Guards' option of that name.
func (l *Loss) FencedOut(r engine.Refusal) { l.first.CompareAndSwap(nil, &r) }

// Refusal returns that refusal, or nil.
func (l *Loss) Refusal() *engine.Refusal { return l.first.Load() }
