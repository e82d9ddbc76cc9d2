package issuer

import (
	"context"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
)

// A bucketTable is the [engine.WorkerTable] of an [S3] issuer.
type bucketTable struct{ *S3 }

// ReadCounter implements [engine.WorkerTable]. The result is cached, which saves a read when the next token is issued.
func (t bucketTable) ReadCounter(ctx context.Context, scope string) (Counter, error) {
	c := t.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return Counter{}, err
	}
	defer c.unlock()

	failures := 0
	at, err := t.readState(ctx, scope, &failures)
	if err == nil {
		err = t.checkCounter(scope, c, at)
	}
	if err != nil {
		return Counter{}, err
	}
	if at.etag != "" {
		c.last = at
	}
	return at.state.counter(), nil
}

// ForURLScope implements [engine.WorkerTable]. The first request for the counter finds out if it is in a table.
func (t bucketTable) ForURLScope(_ context.Context, bucket engine.Store, scope string) (guard.Issuer, error) {
	if t.store.URL(t.key(scope)) != bucket.URL(engine.ScopeKey("", "counters", scope)) {
		return nil, t.refuse(scope, nil, "a URL's scope keeps its counter in a table, or at the top level of its own bucket, "+bucket.URL(""))
	}
	return nil, nil
}

// LastIssued implements [engine.WorkerTable].
func (t bucketTable) LastIssued(ctx context.Context, held guard.Record) (int64, error) {
	id, last, err := t.Peek(ctx, held.Scope)
	if err == nil && id != held.Issuer {
		err = t.refuse(held.Scope, nil, fmt.Sprintf("the counter was recreated: its issuer id changed from %s to %s", held.Issuer, id), recreateCure(held.Scope))
	}
	return last, err
}

// ForgetEvent implements [engine.WorkerTable]. A bucket records no events.
func (bucketTable) ForgetEvent(context.Context, guard.Token, string) error { return nil }

// InBucket reports whether iss is an [S3], the public type or a wrapper that embeds it.
func InBucket(iss any) bool {
	_, ok := private.Lookup[engine.WorkerTable](iss).(bucketTable)
	return ok
}
