package owner

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway"
)

// MinIO lists nothing under "out/" while the key "out" has an object, a tombstone or a delete marker. An
// empty listing then proves nothing, unless the scope stands for that one file. Both cases look the same
// in the store, so the check goes by how the user named the scope. Only if that leaves the question open does it go by
// what the job wrote.

// A WriteWatcher notes the guarded writes of other processes. A URL is that of an object, or of a prefix with its slash.
type WriteWatcher interface {
	// Watch begins to note the writes at url.
	Watch(url string) error
	// WroteAt reports whether there was one.
	WroteAt(url string) bool
}

// suspectHidden selects the prefixes that the store may hide, and watches the job's writes there.
func (c *BypassCheck) suspectHidden() (err error) {
	for _, p := range c.prefixes {
		p.mayBeHidden = c.MayBeHidden != nil && strings.HasSuffix(p.prefix, "/") && c.MayBeHidden(p.token.Scope(), p.url())
		p.mayBeFile = p.mayBeHidden && c.MayBeFile(p.token.Scope(), p.url())
		if p.mayBeHidden && c.Commands != nil {
			err = errors.Join(err, c.Commands.Watch(p.url()), c.Commands.Watch(strings.TrimSuffix(p.url(), "/")))
		}
	}
	return err
}

func (p *guardedPrefix) url() string { return p.guard.Store().URL(p.prefix) }

// Observe must get each event of the gateway.
func (c *BypassCheck) Observe(e gateway.Event) {
	if c == nil {
		return
	}
	c.changes.observe(e)
	if e.Outcome == "" {
		return
	}
	url := "s3://" + e.Bucket + "/" + e.Key
	for _, p := range c.prefixes {
		switch {
		case url+"/" == p.url():
			p.wroteKey.Store(true)
		case strings.HasPrefix(url, p.url()):
			p.wroteUnder.Store(true)
		}
	}
}

// errHidden is part of the error for a hidden prefix.
var errHidden = errors.New("may hide what is there, as it does on MinIO")

// checkHidden returns [errHidden] if the listing of p may have been empty only because the store hides p.
func (c *BypassCheck) checkHidden(ctx context.Context, p *guardedPrefix) error {
	if !p.mayBeHidden || p.listed {
		return nil
	}
	info, err := p.guard.Stat(ctx, strings.TrimSuffix(p.prefix, "/"))
	what := "object"
	switch {
	case info.DeleteMarker:
		what = "delete marker"
	case errors.Is(err, engine.ErrNotFound), errors.Is(err, engine.ErrDenied): // a role may be limited to out/*
		return nil
	case err != nil && !errors.Is(err, engine.ErrCorruptRecord):
		return err
	case info.Record != nil && info.Record.State == engine.Deleted:
		what = "tombstone"
	}
	err = fmt.Errorf("the listing of %s is empty, but the %s %s %w; %s", p.url(), what, info.URL, errHidden, HiddenPrefixHelp)
	if !p.mayBeFile || c.wroteUnder(p) {
		return err
	}
	if !c.wroteKey(p, info) {
		c.Log.WarnContext(ctx, "ignore this if the scope is meant to own a single file there: "+err.Error())
	}
	return nil
}

// HiddenPrefixHelp ends a message about a hidden prefix. It names no command, because the fix depends on the
// bucket's versioning, and on whether the object is needed.
const HiddenPrefixHelp = `see "A hidden prefix" in docs/reference/stores.md`

// wroteUnder reports whether the job has made a guarded write under p.
func (c *BypassCheck) wroteUnder(p *guardedPrefix) bool {
	return p.wroteUnder.Load() || c.commandWroteAt(p.url())
}

// wroteKey reports whether the job has made a guarded write to the key that equals p.
func (c *BypassCheck) wroteKey(p *guardedPrefix, key engine.Info) bool {
	if r := key.Record; r != nil { // it also shows the write of a process that was given only the token
		return r.Issuer == p.token.Issuer() && r.Scope == p.token.Scope() && r.Number == p.token.Number()
	}
	return p.wroteKey.Load() || c.commandWroteAt(key.URL)
}

func (c *BypassCheck) commandWroteAt(url string) bool {
	return c.Commands != nil && c.Commands.WroteAt(url)
}
