package issuer_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
)

func TestInitSharedSearchesForTombstonesOnlyWhereTheyCanBe(t *testing.T) {
	// finds plants a tombstone, and compares the counts of a dry run and of the call with want.
	finds := func(m *memSite, o issuer.SharedOptions, want int64) {
		m.Helper()
		putTombstone(m.T, m.buckets[one], "out/gone", m.issue())
		for _, o.DryRun = range []bool{true, false} {
			if got := m.mustInit(o).Tombstones; got != want {
				m.Errorf("dry run %t: %d tombstones, want %d", o.DryRun, got, want)
			}
		}
		if stays := m.has(one, "out/gone"); stays != (want == 0) {
			m.Errorf("the tombstone stays: %t", stays)
		}
	}
	inMemSites(t, map[string]func(*memSite){
		"an interrupted conversion": func(m *memSite) {
			m.oldTokens(1)
			m.interrupt(out)
			finds(m, m.owning(out), 1)
		},
		"a first use": func(m *memSite) {
			m.interrupt(out)
			finds(m, issuer.SharedOptions{Owns: []string{out}, FirstUse: true}, 0)
		},
		"a URL scope": func(m *memSite) {
			m.useURL()
			m.mustInit(m.owning(out))
			finds(m, m.owning(out), 0)
		},
	})
}

func TestInitSharedReportsAnUnfinishedSearchForTombstones(t *testing.T) {
	inMemSites(t, map[string]func(*memSite){
		"a denied listing": func(m *memSite) {
			m.mustInit(m.owning(out))
			m.failAlways("list "+one+"/out/", engine.ErrDenied)
			m.refuses(m.dryRun(out), engine.ErrDenied, "")
			m.fails(m.owning(out), engine.ErrDenied, "tombstones may remain")
		},
		"a timeout during the wait": func(m *memSite) {
			putTombstone(m.T, m.buckets[one], "out/gone", m.oldTokens(1)[1])
			ctx, cancel := context.WithTimeout(m.Context(), time.Minute)
			defer cancel()
			_, err := issuer.InitShared(ctx, m.guard(one), m.issuer(), m.scope, m.confirmed(out))
			if !errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(*engine.WaitError)) || !strings.Contains(err.Error(), "tombstones may remain") {
				m.Error(err)
			}
		},
	})
}
