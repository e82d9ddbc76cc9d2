package audit_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

// Without versions, only its time tells an overwrite from an object that is older than its exclusive scope.
func TestOverwriteInExclusiveScope(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		owner  engine.Owner
		builds int64 // after the overwrite
		want   string
	}{
		"one owner":                     {engine.Owner{User: "ci"}, 0, "warning unfenced, violation unfenced"},
		"more owners than the list has": {engine.Owner{User: "ci"}, 102, "warning unfenced, violation unfenced"},
		"no list of owners":             {engine.Owner{}, 0, "violation unfenced, violation unfenced"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				check := func(_ any, err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Minute)
				}
				l, err := localstack.Open(t.TempDir(), nil)
				check(nil, err)
				defer l.Close()
				store := front.Unseal(l.Store("bucket"))
				g := engine.New(store, &engine.Options{Owner: tt.owner})
				plain := func(key string) {
					check(store.Put(t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)}))
				}
				deploy := func(build int64) {
					_, _, err := g.ClaimNumber(t.Context(), "site", engine.Number{Run: build}, nil)
					check(nil, errors.Join(err, g.Release(t.Context())))
				}
				o := audit.Options{Prefix: "site/", ExclusiveScopes: g.ExclusiveScopes}
				check(g.MakeNumbered(t.Context(), "site", "s3://bucket/site/"))
				plain("site/before")
				if _, fs := run(t, store, o); kinds(fs) != "warning unfenced" {
					t.Errorf("before the first owner: %v", fs)
				}
				deploy(1)
				plain("site/later")
				for build := range tt.builds {
					deploy(2 + build)
				}
				if _, fs := run(t, store, o); kinds(fs) != tt.want {
					t.Errorf("got %v, want %s", fs, tt.want)
				}
				o.Since = time.Now()
				if sum, fs := run(t, store, o); sum.Violations+sum.Warnings != 0 {
					t.Errorf("with Since: %v", fs)
				}
			})
		})
	}
}

func TestInventoryWithoutAMatch(t *testing.T) {
	t.Parallel()
	m := bucket(engine.VersioningOff)
	plant(m, "in/a b", record(1))
	for _, tt := range []struct {
		table, prefix, after string
		want                 error
	}{
		{table: "key\nin/a+b\n", want: engine.ErrNotFound},
		{table: "key\nin%2Fa+b\n", prefix: "in/", want: engine.ErrNotFound},
		{table: "key,version_id,is_delete_marker\ngone,,true\nin/a+b,,false\n", want: engine.ErrNotFound},
		{table: "key\nin/a b\nin/deleted\n"},
		{table: "key\nin/a b\n", after: "in/z"},
		{table: "key\n", want: engine.ErrNotFound},
		{table: "key,fence_token\nother/suspect,\n", prefix: "in/"},
	} {
		from, err := audit.NewTable(strings.NewReader(tt.table), "inventory.csv", "mem")
		if err != nil {
			t.Fatal(err)
		}
		o := &audit.Options{From: from, Prefix: tt.prefix, StartAfter: tt.after}
		sum, err := audit.Run(t.Context(), m, o, func(audit.Finding) error { return nil })
		if !errors.Is(err, tt.want) || sum.Complete != (err == nil) {
			t.Errorf("%q: %+v, %v, want %v", tt.table, sum, err, tt.want)
		}
	}
}
