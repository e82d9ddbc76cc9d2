package audit_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

// Every restored fence is reported once, however many scopes there are.
func TestRestoredFencesAmongManyScopes(t *testing.T) {
	const keys = 10_000
	store := hugeStore{keys: keys, versions: 1, record: func(k, _ int) string {
		r := record(2)
		r.Scope = fmt.Sprint("scope-", k%(keys-100)) // the first scopes recur at the end
		return r.String()
	}}
	_, fs := run(t, store, audit.Options{
		NoUploads: true,
		Fence:     func(context.Context, string) (*engine.Record, error) { return nil, nil },
		Exclusive: func(_ context.Context, name string) (*engine.ExclusiveScope, error) {
			f := &engine.ExclusiveScope{Scope: name, Issuer: issuer, Number: 2, Owns: []string{store.URL("")}}
			if strings.HasSuffix(name, "50") {
				f.Number = 1
			}
			return f, nil
		},
	})
	if want := 99; len(fs) != want || strings.Count(kinds(fs), "violation above-scope-fence") != want {
		t.Errorf("%d findings, want %d, beginning with %v", len(fs), want, fs[:min(len(fs), 1)])
	}
}

// A deleted fence is reported once, whether or not the listing shows its delete marker.
func TestDeletedFence(t *testing.T) {
	m := bucket(engine.VersioningOn)
	unconverted.Claim(t, m, record(1))
	mustPut(t, m, "k", 1)
	m.Remove(engine.ScopeFenceKey("", scope))
	for name, o := range map[string]audit.Options{
		"all versions": {},
		"no versions":  {NewestOnly: true},
		"a prefix":     {Prefix: "k"},
		"a table":      {From: table(t, "key,fence_token\nk,"+record(1).String()+"\n")},
	} {
		o.Fence = newGuard(m).Claimed
		if _, fs := run(t, m, o); kinds(fs) != "violation fence-lost" {
			t.Errorf("%s: %v", name, fs)
		}
	}
}

// An exclusive scope may delete an object that was copied from another exclusive scope.
func TestDeletedCopy(t *testing.T) {
	ofOtherBucket := scopename.Of("s3://other/in/")
	for _, tt := range []struct{ key, from, want string }{
		{"out/k", "source", ""},
		{"out/k", ofOtherBucket, ""},
		{"out/k", "shared", "violation fence-lost"},
		{"unowned/k", "source", "violation fence-lost"},
	} {
		m := bucket(engine.VersioningOn)
		r := record(1)
		r.Scope = tt.from
		plant(m, tt.key, r)
		m.Remove(tt.key)
		fences := map[string]*engine.ExclusiveScope{
			"source": {Scope: "source", Issuer: issuer, Number: 1, Owns: []string{m.URL("in/")}},
			"job":    {Scope: "job", Issuer: second, Number: 1, Owns: []string{m.URL("out/")}},
		}
		_, fs := run(t, m, audit.Options{
			Exclusive: func(_ context.Context, name string) (*engine.ExclusiveScope, error) { return fences[name], nil },
			ExclusiveScopes: func(context.Context) ([]*engine.ExclusiveScope, error) {
				return []*engine.ExclusiveScope{fences["source"], fences["job"]}, nil
			},
		})
		if kinds(fs) != tt.want {
			t.Errorf("%s from %s: %v", tt.key, tt.from, fs)
		}
	}
}

// The versions that prove leaves behind are not findings.
func TestAfterProve(t *testing.T) {
	for _, prefix := range []string{"", "some/prefix"} {
		m := bucket(engine.VersioningOn)
		results, err := prove.Run(t.Context(), prove.Target{Store: m, Prefix: prefix}, "takeover", "real-delete")
		if err != nil || results[0].Err != nil || results[1].Err != nil {
			t.Fatal(results, err)
		}
		m.Overwrite("s3fence-prove-notes/k", "x", nil)
		if sum, fs := run(t, m, audit.Options{Fence: newGuard(m).Claimed}); kinds(fs) != "violation unfenced" || sum.Objects < 2 {
			t.Errorf("%d objects: %v", sum.Objects, fs)
		}
	}
}
