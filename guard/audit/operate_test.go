package audit_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/audit"
)

// Only objects that were never fenced are excused by their age.
func TestSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bucket(guard.VersioningOn)
		m.Overwrite("a-old", "x", nil)
		mustPut(t, m, "b-overwritten", 1)
		m.Overwrite("b-overwritten", "x", nil)
		m.Overwrite("c-changed", "x", nil)
		time.Sleep(time.Hour)
		since := time.Now()
		m.Overwrite("c-changed", "y", nil)
		if _, fs := run(t, m, audit.Options{Since: since}); kinds(fs) != "info unfenced, violation unfenced, violation unfenced" {
			t.Errorf("found %v", fs)
		}
		if sum, _ := run(t, m, audit.Options{}); sum.Violations != 3 {
			t.Errorf("by default: %+v", sum)
		}
	})
}

func TestLeftScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := bucket(guard.VersioningOn)
		g := newGuard(m)
		mustPut(t, m, "deleted", 1)
		mustPut(t, m, "overwritten", 1)
		if _, err := g.Delete(t.Context(), token(t, issuer, scope, 1), "tombstone", &guard.DeleteOptions{Absent: true}); err != nil {
			t.Fatal(err)
		}
		m.Remove("deleted")
		m.Overwrite("overwritten", "x", nil)
		o := audit.Options{Fence: g.Claimed, Counter: func(context.Context, string) (guard.IssuerID, int64, error) {
			return guard.IssuerID{}, 0, guard.ErrIssuerRefuses
		}}
		if _, fs := run(t, m, o); kinds(fs) != "violation fence-lost, warning no-counter, violation unfenced, info tombstone" {
			t.Errorf("before: %v", fs)
		}
		if _, err := g.Leave(t.Context(), "", scope, issuer); err != nil {
			t.Fatal(err)
		}
		if _, fs := run(t, m, o); kinds(fs) != "info unfenced, warning tombstone" {
			t.Errorf("after: %v", fs)
		}
	})
}

func TestScopesWithoutACounter(t *testing.T) {
	m := bucket(guard.VersioningOn)
	mustPut(t, m, "counted", 1)
	for _, run := range []int64{100, 41} {
		tok, _ := guard.Number{Run: run, Attempt: 2}.Token("site", "")
		plant(m, "numbered", guard.Record{Issuer: tok.Issuer(), Scope: "site", Number: tok.Number(), Sequence: 1, State: guard.Live})
	}
	m.Overwrite(guard.ScopeKey("", "claims", "site"), "{}", nil)
	_, fs := run(t, m, audit.Options{Counter: func(_ context.Context, name string) (guard.IssuerID, int64, error) {
		if name != scope {
			t.Errorf("it asked for the counter of %s", name)
		}
		return guard.IssuerID{}, 0, errors.ErrUnsupported
	}})
	if len(fs) != 1 || fs[0].Detail != "the number went down: 41.2 was written after 100.2 (scope site)" {
		t.Errorf("found %v", fs)
	}
}
