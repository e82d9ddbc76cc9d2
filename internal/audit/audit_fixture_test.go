package audit_test

import (
	"context"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

var (
	issuer = engine.IssuerID{0x8c, 0x1d, 0x0f, 0x2a, 0xb6, 0x4e, 0x97, 0xd3}
	second = engine.IssuerID{0x22}
)

const scope = "nightly/report"

func bucket(v engine.Versioning) *mems3.Store {
	m := mems3.New()
	m.Bucket.Versioning = v
	return m
}

func record(n int64) engine.Record {
	return engine.Record{Issuer: issuer, Scope: scope, Number: n, Sequence: 1, WriteID: engine.WriteID{15: byte(n)}, State: engine.Live}
}

// plant writes without the guard, with a record.
func plant(m *mems3.Store, key string, r engine.Record) {
	m.Overwrite(key, "planted "+r.String(), map[string]string{engine.RecordKey: r.String()})
}

// run audits and returns the findings.
func run(t testing.TB, s engine.Store, o audit.Options) (audit.Summary, []audit.Finding) {
	t.Helper()
	var fs []audit.Finding
	if o.Backoff == nil {
		o.Backoff = func(int) time.Duration { return 0 }
	}
	sum, err := audit.Run(t.Context(), s, &o, func(f audit.Finding) error {
		fs = append(fs, f)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if !sum.Complete {
		t.Error("not complete")
	}
	return sum, fs
}

// fencesOf is Options.Exclusive for the scopes that have their fences in m.
func fencesOf(m *mems3.Store) func(context.Context, string) (*engine.ExclusiveScope, error) {
	return func(ctx context.Context, name string) (*engine.ExclusiveScope, error) {
		return engine.New(m, nil).ExclusiveScope(ctx, "", name)
	}
}
