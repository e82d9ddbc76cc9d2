package localstack

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

// One of these marks separates the issuer id from the home in the row of a scope that has a kind. Such a row also
// holds the complement of its number, which is negative. Releases that don't know the mark consider both
// values damaged, so they can neither use nor repair the counter, but can still use the directory's
// other scopes.
const (
	exclusiveMark = " exclusive "
	sharedMark    = " shared "
)

type rowQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// readCounter returns the counter of scope, nil if it has none. A damaged issuer id is zero.
func readCounter(ctx context.Context, q rowQuerier, scope string) (*issuer.Counter, error) {
	var text string
	var c issuer.Counter
	err := q.QueryRowContext(ctx, "SELECT issuer, number FROM scopes WHERE scope = ?", scope).Scan(&text, &c.Number)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return nil, nil
	case err != nil:
		return nil, err
	}
	text, kind, _ := strings.Cut(text, " ")
	home, exclusive := strings.CutPrefix(" "+kind, exclusiveMark)
	if !exclusive {
		home, c.Shared = strings.CutPrefix(" "+kind, sharedMark)
	}
	if c.Shared || (exclusive && home != "") {
		c.Home = home
		c.Number = ^c.Number
	}
	if c.Number < 0 {
		return nil, refuse(scope, nil, fmt.Sprintf("the counter is damaged: its number is %d", c.Number), issuer.OtherScope)
	}
	if id, err := engine.ParseIssuerID(text); err == nil {
		c.Issuer = id
	}
	return &c, nil
}

// wholeCounter is readCounter, and refuses a damaged issuer id.
func wholeCounter(ctx context.Context, q rowQuerier, scope string) (*issuer.Counter, error) {
	c, err := readCounter(ctx, q, scope)
	if c != nil && c.Issuer == (guard.IssuerID{}) {
		return nil, refuse(scope, nil, "the counter's issuer id is damaged", guard.Cure{Kind: engine.CureReconcile})
	}
	return c, err
}

func writeCounter(ctx context.Context, tx *sql.Conn, scope string, c issuer.Counter) error {
	text := c.Issuer.String()
	number := c.Number
	switch {
	case c.Shared:
		text += sharedMark + c.Home
		number = ^number
	case c.Home != "":
		text += exclusiveMark + c.Home
		number = ^number
	}
	_, err := tx.ExecContext(ctx, "INSERT OR REPLACE INTO scopes (scope, issuer, number) VALUES (?, ?, ?)", scope, text, number)
	return err
}

// takeNumber takes the number after c's.
func takeNumber(ctx context.Context, tx *sql.Conn, scope string, c issuer.Counter) (guard.Token, error) {
	if c.Number == math.MaxInt64 {
		return guard.Token{}, refuse(scope, nil, fmt.Sprintf("the counter has reached %d, the last number", c.Number), issuer.OtherScope)
	}
	c.Number++
	token, err := c.Token(scope, c.Number)
	if err != nil {
		return guard.Token{}, err
	}
	return token, writeCounter(ctx, tx, scope, c)
}
