package probe

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
)

// LimitScopes is the capability to hold scopes of either kind, whose creates and deletes have a
// [engine.Limit] too. Its value is stored in profiles.
const LimitScopes = "exclusive-scopes"

const (
	limitCreate = "limit-create"
	limitDelete = "limit-delete"
)

// scopeProperties are the properties that scopes need besides the rejection of expired replacements.
func (p *probe) scopeProperties() []property {
	return []property{
		{name: limitCreate, why: "an older writer's delayed create must not be applied",
			wanted: "refused as expired, by PUT and Complete", check: p.withLimits(p.limitCreate)},
		{name: limitDelete, why: "an older writer's delayed delete must not be applied",
			wanted: "refused as expired, even with its date altered; accepted in time", check: p.withLimits(p.limitDelete)},
		{name: writesPassReaders, why: "an older writer's request that waits for a reader can be applied long after its expiry",
			wanted: "a write is applied while its key is being downloaded", s3: true, check: p.writeDuringDownload},
	}
}

// withLimits runs check, with a new object, if the store rejects
// expired requests at all.
func (p *probe) withLimits(check func(ctx context.Context, key string) (finding, error)) func(context.Context) (finding, error) {
	return func(ctx context.Context) (finding, error) {
		if _, failed := p.report.hold(limitExpired, limitSigned); len(failed) > 0 {
			return found(Skipped, "not tried, since it requires %s", failed[0]), nil
		}
		key, _, err := p.create(ctx, "late")
		if err != nil {
			return finding{}, err
		}
		f, err := check(ctx, key)
		if f.verdict == Limit {
			f.limit = LimitScopes
		}
		return f, err
	}
}

func (p *probe) limitCreate(ctx context.Context, clock string) (finding, error) {
	for _, way := range p.limitedWays() {
		t := trial{"of a new key past its expiry", way, p.Store, p.key("late"), written{}, engine.IfAbsent(), clock, longAgo}
		if f, err := p.fails(ctx, t, engine.ErrExpired); err != nil || f.verdict != "" {
			return f, err
		}
	}
	return found(Pass, "refused"), nil
}

var errNotDeleted = errors.New("a delete has left its object in place")

// beginDelete prepares a DELETE with the time limit and the ETag of its condition.
func (p *probe) beginDelete(ctx context.Context, s engine.Store, key string, _ *written) (func(engine.Condition) error, error) {
	return func(c engine.Condition) error {
		_, err := s.DeleteWithin(ctx, key, engine.DeleteRequest{Limit: c.Limit(), ETag: c.ETag()})
		if err != nil || !p.mayRepeat {
			return err
		}
		// A Store treats a 404 as a successful delete.
		if _, err := p.Store.Head(ctx, key, engine.HeadOptions{}); err == nil {
			return errNotDeleted
		}
		return nil
	}, nil
}

func (p *probe) limitDelete(ctx context.Context, key string) (finding, error) {
	limitedDelete := limitedWay{"DELETE", p.beginDelete}
	send, err := p.prepare(ctx, trial{way: limitedDelete, s: p.Store, key: key, clock: key, ago: early}, nil)
	if err != nil {
		return finding{}, err
	}
	// Try an unexpired delete first: if deletes are not allowed at all, the rejection of an
	// expired one would show nothing.
	err = send()
	switch {
	case denied(err):
		return found(Skipped, "not allowed to delete: %s", words(err)), nil
	case err != nil && !answered(err):
		return finding{}, err
	case err != nil:
		return noTimeLimits("DELETE in time: returned %s", words(err)), nil
	}
	diff, err := p.compare(ctx, key, written{})
	if err != nil {
		return finding{}, err
	}
	if diff != "" {
		return noTimeLimits("DELETE in time: accepted, but %s", diff), nil
	}
	key, w, err := p.create(ctx, "late")
	if err != nil {
		return finding{}, err
	}
	f, err := p.failsLate(ctx, trial{"", limitedDelete, p.Store, key, w, engine.Condition{}, key, longAgo})
	switch {
	case err != nil:
		return f, err
	case f.verdict != "": // a Store treats a 404 as a successful delete
		if err := p.outage(ctx); errors.Is(err, errContradictory404) {
			return f, err
		}
		return f, nil
	}
	return found(Pass, "refused, and accepted in time"), nil
}
