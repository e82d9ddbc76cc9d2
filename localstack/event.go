package localstack

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

const eventSchema = `
CREATE TABLE IF NOT EXISTS events (
	scope   TEXT NOT NULL,
	event   BLOB NOT NULL,
	token   TEXT NOT NULL,
	expires INTEGER NOT NULL, -- seconds since 1970
	PRIMARY KEY (scope, event)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS events_expires ON events (expires);`

var _ guard.EventIssuer = (*Local)(nil)

// IssueFor implements [guard.EventIssuer] in one transaction. A redelivered event takes no
// number. Its token is kept for [issuer.EventRetention] after its last delivery, by this
// machine's clock, and is valid as long as it is stored. An event that is redelivered after
// that is a new event.
//
// IssueFor returns [guard.ErrIssuerRefuses] if the event's token came from a counter that has since
// been recreated or rolled back, if the stored token was tampered with, or if the scope is exclusive.
// It returns [guard.ErrInvalid] for an empty event id. Other errors are as for [Local.Issue].
func (l *Local) IssueFor(ctx context.Context, scope, event string) (guard.Token, error) {
	if err := issuer.CheckEvent(scope, event); err != nil {
		return guard.Token{}, err
	}
	var token guard.Token
	now := time.Now()
	err := l.count(ctx, scope, func(ctx context.Context, tx *sql.Conn, fresh guard.IssuerID) (err error) {
		c, err := l.counting(ctx, tx, scope, fresh, guard.Record{})
		switch {
		case err != nil:
			return err
		case c.Home != "" && !c.Shared:
			return issuer.NoEvents("local:"+l.dir, scope)
		}
		token, err = recordedToken(ctx, tx, scope, event, c, c.Issuer == fresh)
		if err == nil && token.IsZero() {
			token, err = takeNumber(ctx, tx, scope, c)
		}
		if err != nil {
			return err
		}
		if err := engine.CheckRecordable(ctx, token); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "INSERT OR REPLACE INTO events VALUES (?, ?, ?, ?)",
			scope, []byte(event), token.String(), now.Add(issuer.EventRetention).Unix()); err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, "DELETE FROM events WHERE expires < ?", now.Unix())
		return err
	})
	if err != nil {
		return guard.Token{}, fmt.Errorf("issue a token of scope %q for event %q: %w", scope, event, err)
	}
	return token, nil
}

// recordedToken returns the token of an event, or the zero token if none is recorded.
// gone reports whether the scope had no counter before c.
func recordedToken(ctx context.Context, tx *sql.Conn, scope, event string, c issuer.Counter, gone bool) (guard.Token, error) {
	var recorded string
	err := tx.QueryRowContext(ctx, "SELECT token FROM events WHERE scope = ? AND event = ?", scope, []byte(event)).Scan(&recorded)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return guard.Token{}, nil
	case err != nil:
		return guard.Token{}, err
	case gone:
		return guard.Token{}, refuse(scope, nil, "the counter that issued the event's token is gone", guard.Cure{Kind: engine.CureReconcileGone})
	}
	unusable := func(err error, cures ...guard.Cure) (guard.Token, error) {
		return guard.Token{}, refuse(scope, err, fmt.Sprintf("the recorded token of event %q can't be used", event), cures...)
	}
	token, err := guard.ParseToken(recorded)
	if err != nil {
		return unusable(err)
	}
	if c.Number < token.Number() && c.Issuer == token.Issuer() {
		return unusable(fmt.Errorf("the counter was rolled back: it is at %d, but had issued %d", c.Number, token.Number()), guard.Cure{Kind: engine.CureReconcile})
	}
	if err := issuer.CheckEventToken(token, scope, c.Issuer); err != nil {
		return unusable(err, guard.Cure{Kind: engine.CureReconcileGone})
	}
	return token, nil
}
