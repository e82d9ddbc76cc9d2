package guard

import (
	"context"
	"strings"
	"time"
)

// A kind holds what distinguishes one type of write from the others. All kinds share the
// engine. Each is defined once, next to the call that uses it: in put.go, delete.go, adopt.go,
// claim.go, saveprofile.go and edit.go.
type kind struct {
	// op is the name for observers; verb is the name in errors.
	op   Op
	verb string
	// wants tells the write rule what this kind expects at the key.
	wants offer
	// state is the record's state. Default: Live.
	state State
	// outcome is the result on success. Default: created or replaced.
	outcome Outcome
	// sender makes the requests. Default: an upload of the body.
	sender sender
	// bytes builds the body, if it depends on the record.
	bytes func(Record) ([]byte, error)
	// own: the bytes carry the write id, so no other write has their ETag.
	own bool
	// compares: two processes may use one write id for different bytes, so bytes stored under
	// the caller's write id are compared with the body.
	compares bool
	// internal: one of the guard's own objects. No scope fence covers it, and it can't be
	// adopted. Only claimant's store needs to be proven.
	internal bool
	claimant *Guard
}

// A write is one logical write on its way through the engine.
type write struct {
	call
	kind kind
	tok  Token
	// holder is set in an exclusive scope, once the token has entered it.
	holder *holder
	key    string
	body   Body
	opts   PutOptions
	sender sender
	// compares is kind.compares, if the caller supplied the write id.
	compares bool
	// lost is the error of a request whose outcome is unknown. It stays set:
	// such a request may still land later.
	lost error
	// settled is the store's date from which none of the write's lost requests can be applied.
	// It is zero if that is never certain.
	settled time.Time
	// lostUnlimited is the ETag that a lost request without a limit can still replace.
	lostUnlimited string
	// sentLimit: the last committing request had a limit. limitRefused: one was not allowed.
	sentLimit, limitRefused bool
	// looked is the first observation of the object in its current state.
	looked look
	res    *Result
}

// exclusive reports whether the write is one of an exclusive scope.
func (w *write) exclusive() bool { return w.tok.home != "" && !w.kind.internal }

// terms returns the store's terms, or nil if its requests can't or need not be time-limited.
func (w *write) terms() *terms {
	p := w.g.profile.known.Load()
	if w.kind.internal || w.exclusive() || p == nil || !p.TimeLimited || w.g.etags().all {
		return nil
	}
	return &w.g.terms
}

// unprovenTerms returns the terms for a store whose support for limits is unknown. It may
// enforce them, and they do no harm if it ignores them.
func (w *write) unprovenTerms() *terms {
	p := w.g.profile.known.Load()
	if w.kind.internal || w.exclusive() || p != nil && (p.TimeLimited || len(p.TimeLimitedFailed) > 0) || w.g.etags().all {
		return nil
	}
	return &w.g.terms
}

// accepts reports whether the ETag may come back. If the store refuses late requests, that
// would endanger other writes, which rely on the rule. The only exception is an empty folder
// marker, which programs write repeatedly.
func (w *write) accepts() bool {
	marker := strings.HasSuffix(w.key, "/") && w.body.Size() == 0
	return w.opts.AcceptRepeatableETag && (marker || w.terms() == nil)
}

// A sender makes a write's requests. The last request commits the write if the verdict's
// condition holds.
type sender interface {
	// form returns how the sender would replace seen, as far as it can choose. salted means
	// that it can salt, and will if the ETag could otherwise come back.
	form(w *write, seen sighting) form
	// etags returns the repeatable ETags that the replacement of seen can get, indexed by
	// form. It returns none if they can't be computed.
	etags(ctx context.Context, w *write, seen sighting) ([]string, error)
	// sent returns the form that was actually used.
	sent(w *write) form
	// rehearse finds out what prepare would refuse, and changes nothing.
	rehearse(ctx context.Context, w *write, v verdict, seen sighting) error
	// prepare makes any outstanding requests before the last one. Its errors mean that nothing
	// changed ([notYet]). A slow prepare calls glance periodically and stops if that returns
	// an error.
	prepare(ctx context.Context, w *write, v verdict, seen sighting, glance func(context.Context) error) (prepared, error)
	// send returns the answer to the last request, or its error.
	send(ctx context.Context, w *write, v verdict, seen sighting) (PutResult, error)
	// close discards anything that was prepared but not committed.
	close(ctx context.Context, w *write)
}

// prepared says what follows the preparation of a write.
type prepared int

const (
	// ready to send.
	ready prepared = iota
	// decideAgain: how the body is sent is known only now.
	decideAgain
	// lookAgain: preparing took so long that the object should be observed again.
	lookAgain
)
