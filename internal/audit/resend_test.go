package audit_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
)

// A write that keeps the ETag can be applied twice, if its request is sent again after a lost response.
func TestWriteThatAppearsTwice(t *testing.T) {
	version := func(id, etag, at string) string {
		return fmt.Sprintf("out/k,%s,%s,2026-12-01 %s:00,false,%s\n", id, etag, at, record(2))
	}
	const marker = "out/k,2,,2026-12-01 10:00:00,true,\n"
	for name, tt := range map[string]struct{ newer, want string }{
		"sent again":       {version("3", "e", "10:00"), "info same-number"},
		"sent three times": {version("3", "e", "10:12") + version("2", "e", "10:01"), "info same-number, info same-number"},
		"other content":    {version("3", "f", "10:00"), "warning same-number"},
		"copied later":     {version("3", "e", "11:00"), "warning same-number"},
		"undeleted":        {version("3", "e", "10:00") + marker, "warning same-number"},
	} {
		for _, workers := range []bool{true, false} {
			m := bucket(engine.VersioningOn)
			_, fs := run(t, m, audit.Options{
				From: table(t, "key,version_id,e_tag,last_modified_date,is_delete_marker,fence_token\n"+tt.newer+version("1", "e", "10:00")),
				Exclusive: func(context.Context, string) (*engine.ExclusiveScope, error) {
					return &engine.ExclusiveScope{Scope: scope, Issuer: issuer, Number: 2, Workers: workers, Owns: []string{m.URL("out/")}}, nil
				},
			})
			if got := kinds(fs); got != tt.want {
				t.Errorf("%s, workers %t: got %q, want %q", name, workers, got, tt.want)
			}
		}
	}
}
