package localstack

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
)

// Scopes implements [issuer.ExclusiveIssuer], in the order of the names.
func (l *Local) Scopes(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for scope := ""; ; {
			var err error
			switch scope, err = l.scopeAfter(ctx, scope); {
			case errors.Is(err, sql.ErrNoRows):
				return
			case err != nil:
				yield("", fmt.Errorf("list the counters in %s: %w", l.dir, err))
				return
			case !yield(scope, nil):
				return
			}
		}
	}
}

// scopeAfter reads one name at a time, so that the caller holds no connection between names.
func (l *Local) scopeAfter(ctx context.Context, scope string) (next string, err error) {
	if err := l.enter(); err != nil {
		return "", err
	}
	defer l.calls.Done()
	err = l.r.QueryRowContext(ctx, "SELECT scope FROM scopes WHERE scope > ? ORDER BY scope LIMIT 1", scope).Scan(&next)
	return next, err
}
