package localstack

import (
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

func mustIssueFor(t testing.TB, l *Local, event string) engine.Token {
	t.Helper()
	tok, err := l.IssueFor(t.Context(), "scope", event)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// A record is valid as long as it exists. An expired one is removed when another event arrives.
func TestEventExpires(t *testing.T) {
	l := open(t, t.TempDir(), nil)
	a, b := mustIssueFor(t, l, "A"), mustIssueFor(t, l, "B")
	past := time.Now().Add(-time.Hour).Unix()
	exec(t, l, "UPDATE events SET expires = ?", past)
	if again := mustIssueFor(t, l, "A"); again != a {
		t.Errorf("A again, expired and there: %s, and it had %s", again, a)
	}
	if left := texts(t, l, "SELECT event FROM events"); len(left) != 1 || !left["A"] {
		t.Errorf("left after A came again: %v", left)
	}
	if again := mustIssueFor(t, l, "B"); again.Number() <= b.Number() {
		t.Errorf("B again, when its record had gone: %s, and it had %s", again, b)
	}
	exec(t, l, "UPDATE events SET expires = ? WHERE event = ?", past, []byte("B"))
	mustIssueFor(t, l, "A")
	if left := texts(t, l, "SELECT event FROM events"); len(left) != 1 || !left["A"] {
		t.Errorf("left after A came once more: %v", left)
	}
}

// A redelivered event takes no number.
func TestEventTakesOneNumber(t *testing.T) {
	l := open(t, t.TempDir(), nil)
	for range 5 {
		mustIssueFor(t, l, "A")
	}
	if tok := mustIssue(t, l, "scope"); tok.Number() != 2 {
		t.Errorf("after one event: %s", tok)
	}
}

// The row of a shared scope has a mark after its issuer id, and the complement of its number.
func TestEventTampered(t *testing.T) {
	foreign, err := engine.NewToken(engine.IssuerID{1, 2, 3}, "scope", 1)
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		query string
		cure  engine.CureKind // "" for none, or for a sentence
	}{
		"token cut":               {"UPDATE events SET token = substr(token, 1, 40)", ""},
		"another's token":         {"UPDATE events SET token = '" + foreign.String() + "'", engine.CureReconcileGone},
		"counter gone":            {"DELETE FROM scopes", engine.CureReconcileGone},
		"counter recreated":       {"UPDATE scopes SET issuer = '0102030405060708 shared '", engine.CureReconcileGone},
		"counter was rolled back": {"UPDATE scopes SET number = ~1", engine.CureReconcile},
		"counter at zero":         {"UPDATE scopes SET number = ~0", engine.CureReconcile},
		"number damaged":          {"UPDATE scopes SET number = 1", ""},
		"issuer id damaged":       {"UPDATE scopes SET issuer = 'someone shared '", engine.CureReconcile},
	} {
		t.Run(name, func(t *testing.T) {
			l := open(t, t.TempDir(), nil)
			mustIssue(t, l, "scope")
			mustIssueFor(t, l, "A")
			exec(t, l, tt.query)
			for range 2 {
				tok, err := l.IssueFor(t.Context(), "scope", "A")
				if !errors.Is(err, engine.ErrIssuerRefuses) || !tok.IsZero() {
					t.Errorf("got %s, %v", tok, err)
				}
				var e *issuer.Error
				if !errors.As(err, &e) || tt.cure == "" && len(e.Cures) > 0 && e.Cures[0].Text == "" || tt.cure != "" && (len(e.Cures) != 1 || e.Cures[0] != engine.Cure{Kind: tt.cure, Scope: "scope"}) {
					t.Errorf("%v: cures %v, want %q", err, e, tt.cure)
				}
			}
		})
	}
}

// Open adds the events table to a folder whose format predates it.
func TestEventsInOlderFolder(t *testing.T) {
	dir := t.TempDir()
	l := open(t, dir, nil)
	before := mustIssue(t, l, "scope")
	exec(t, l, "DROP TABLE events")
	exec(t, l, "PRAGMA user_version = 3")
	mustClose(t, l)
	if tok := mustIssueFor(t, open(t, dir, nil), "A"); tok.Number() != before.Number()+1 || tok.Issuer() != before.Issuer() {
		t.Errorf("got %s after %s", tok, before)
	}
}
