package audit_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
)

func TestTableWithMissingKeys(t *testing.T) {
	m := bucket(engine.VersioningOff)
	mustPut(t, m, "a b", 1)
	mustPut(t, m, "z", 1)
	for text, want := range map[string]string{"key\na%20b\nc+d\nz\n": "count=2 first=s3://mem/a%20b", "key\na b\nz\n": ""} {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
		_, fs := run(t, m, audit.Options{From: table(t, text), Logger: logger})
		if got := log.String(); len(fs) != 0 || !strings.Contains(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
			t.Errorf("%q: found %v, and logged %q", text, fs, got)
		}
	}
}

// A query of the wrong table, or of one that is still being filled, returns only the column names.
func TestTableWithoutRows(t *testing.T) {
	m := bucket(engine.VersioningOff)
	m.Overwrite("k", "unfenced", nil)
	for _, text := range []string{"key\n", "key,fence_token", "key,fence_token\n\n,\n"} {
		for _, after := range []string{"", "a"} {
			sum, err := audit.Run(t.Context(), m, &audit.Options{From: table(t, text), StartAfter: after}, func(audit.Finding) error { return nil })
			if !errors.Is(err, engine.ErrNotFound) || !strings.Contains(err.Error(), "versions.csv has no rows") || sum.Complete {
				t.Errorf("%q after %q: %+v, %v", text, after, sum, err)
			}
		}
	}
}

// nullIsFirst is a bucket whose first version was written before versioning was enabled.
type nullIsFirst struct{ engine.Store }

func (s nullIsFirst) Head(ctx context.Context, key string, o engine.HeadOptions) (engine.Object, error) {
	if o.VersionID == "null" {
		o.VersionID = "1"
	}
	return s.Store.Head(ctx, key, o)
}

func TestTableWithAnOlderNullVersion(t *testing.T) {
	m := bucket(engine.VersioningOn)
	for n := range int64(3) {
		mustPut(t, m, "k", n+1)
	}
	for _, null := range []string{"null", ""} {
		sum, fs := run(t, nullIsFirst{m}, audit.Options{From: table(t, "key,version_id\nk,3\nk,2\nk,"+null+"\n")})
		if len(fs) != 0 || sum.Versions != 3 {
			t.Errorf("%q: %d versions: %v", null, sum.Versions, fs)
		}
	}
}
