package audit_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/audit"
	"github.com/s3fence/s3fence/internal/engine"
	issuers "github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
	"github.com/s3fence/s3fence/localstack"
)

// A conversion is a site in which the scope "uploads" has written under in/ of the buckets "first" and "second".
type conversion struct {
	t   *testing.T
	at  site.Site
	iss issuers.ExclusiveIssuer
	id  engine.IssuerID
}

type namedStore struct {
	engine.Store
	name string
}

func (s namedStore) URL(key string) string { return "s3://" + s.name + "/" + key }

var derived = "uploads/s3-" + strings.Repeat("a", 32)

// withOldScope runs test on a simulated clock, with the counter in a table and in a bucket.
func withOldScope(t *testing.T, test func(c conversion)) {
	for name, counters := range map[string]string{"table": "", "bucket": "s3://first"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, err := localstack.Open(t.TempDir(), nil)
				must(t, err)
				defer l.Close()
				defer synctest.Wait()
				buckets := make(map[string]engine.Store)
				for _, name := range []string{"first", "second"} {
					buckets[name] = namedStore{bucket(engine.VersioningOn), name}
				}
				c := conversion{t: t, at: site.New(site.Site{
					Options: engine.Options{Logger: slog.New(slog.DiscardHandler), AwaitKeys: true}, Embedded: true, Counters: counters,
					Table: func(context.Context) (issuers.ExclusiveIssuer, error) { return l, nil },
					Bucket: func(_ context.Context, name string) (site.Bucket, error) {
						return site.Bucket{Store: buckets[name], Endpoint: site.Local}, nil
					},
				})}
				c.iss, err = c.at.Issuer(t.Context())
				must(t, err)
				c.id = engine.IssuerID{7}
				_, err = c.iss.Reconcile(t.Context(), "uploads", issuers.ReconcileOptions{Create: true, Issuer: c.id})
				must(t, err)
				for range 9 {
					_, err = c.iss.Issue(t.Context(), "uploads")
					must(t, err)
				}
				c.writeOld()
				time.Sleep(time.Minute)
				test(c)
			})
		})
	}
}

func (c conversion) writeOld() {
	own := func(n int64) engine.Record { return unconverted.Record(c.id, "uploads", n) }
	for _, name := range []string{"first", "second"} {
		store := c.guard(name, "").Store()
		unconverted.Claim(c.t, store, own(5))
		unconverted.Put(c.t, store, "in/below", "x", own(2))
		unconverted.Put(c.t, store, "in/above", "x", own(9))
		unconverted.Put(c.t, store, "in/dead", "x", own(3))
		unconverted.Tombstone(c.t, store, "in/dead", own(4))
		for i, other := range []string{derived, "merged"} {
			r := unconverted.Record(engine.IssuerID{9}, other, 1<<40)
			unconverted.Put(c.t, store, fmt.Sprint("in/kept", i), "x", r)
			unconverted.Put(c.t, store, fmt.Sprint("in/replaced", i), "x", r)
			unconverted.Tombstone(c.t, store, fmt.Sprint("in/dead", i), r)
		}
	}
}

func (c conversion) guard(bucket, home string) *engine.Guard {
	g, err := c.at.At(home).Guard(c.t.Context(), bucket)
	must(c.t, err)
	return g
}

const home = "s3://first/"

func (c conversion) convert() {
	_, err := issuers.InitShared(c.t.Context(), c.guard("first", home), c.iss, "uploads", issuers.SharedOptions{
		Owns:    []string{"s3://first/in/", "s3://second/in/"},
		Confirm: func(context.Context, issuers.SharedScope) error { return nil },
		Guard: func(_ context.Context, url string) (*engine.Guard, error) {
			return c.guard(strings.Split(url, "/")[2], home), nil
		},
	})
	must(c.t, err)
}

// problems audits a bucket, and returns the warnings and violations.
func (c conversion) problems(bucket string) (found []audit.Finding) {
	g := c.guard(bucket, "")
	var o audit.Options
	must(c.t, o.UseSite(c.t.Context(), c.at, g, true))
	_, all := run(c.t, g.Store(), o)
	for _, f := range all {
		if f.Severity != audit.Info {
			found = append(found, f)
		}
	}
	return found
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestUnconvertedScopeIsReportedOnce(t *testing.T) {
	withOldScope(t, func(c conversion) {
		var reported []string
		for _, f := range c.problems("second") {
			if f.Kind == audit.Unconverted && f.Severity == audit.Warning {
				_, command, _ := strings.Cut(f.Detail, "run: ")
				command, _, _ = strings.Cut(command, ";")
				reported = append(reported, command)
			}
		}
		if got := strings.Join(reported, ", "); got != "s3fence init --workers --scope uploads PREFIX..., s3fence init --workers --scope merged PREFIX..." {
			c.t.Error(got)
		}
	})
}

func TestAuditIsCleanAfterAConversion(t *testing.T) {
	withOldScope(t, func(c conversion) {
		c.convert()
		ctx := c.t.Context()
		for _, name := range []string{"first", "second"} {
			if found := c.problems(name); len(found) > 0 {
				c.t.Errorf("%s, after the conversion: %v", name, found)
			}
			g := c.guard(name, home)
			tok, err := g.Issue(ctx, c.iss, "uploads")
			must(c.t, err)
			for _, key := range []string{"in/dead", "in/dead0", "in/new", "in/replaced0", "in/replaced1"} {
				_, err = g.Put(ctx, tok, key, engine.Bytes(nil), nil)
				must(c.t, err)
			}
			for _, key := range []string{"in/below", "in/new"} {
				_, err = g.Delete(ctx, tok, key, &engine.DeleteOptions{Sequence: 2})
				must(c.t, err)
			}
			if found := c.problems(name); len(found) > 0 {
				c.t.Errorf("%s, after new writes: %v", name, found)
			}
		}
	})
}

// The second bucket has no fence of the scope, but the audit knows the scope's prefix there, and its age.
func TestProblemsInTheSecondBucket(t *testing.T) {
	withOldScope(t, func(c conversion) {
		store := c.guard("second", "").Store()
		bypass := func(key string) {
			_, err := store.Put(c.t.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
			must(c.t, err)
		}
		bypass("in/z-before")
		time.Sleep(time.Second)
		c.convert()
		time.Sleep(time.Second)
		bypass("in/z-since")
		unconverted.Tombstone(c.t, store, "in/missed0", unconverted.Record(c.id, "uploads", 1))
		unconverted.Tombstone(c.t, store, "in/missed1", unconverted.Record(c.id, derived, 1))
		unconverted.Put(c.t, store, "in/too-high", "x", unconverted.Record(c.id, "uploads", 99))
		want := "warning tombstone, warning tombstone, violation above-counter, warning unfenced, violation unfenced"
		if found := c.problems("second"); kinds(found) != want {
			c.t.Errorf("found %v", found)
		}
	})
}

// An object of a scope that can still write its key is not taken over, so neither it nor its delete is normal.
func TestObjectOfAScopeThatStillWrites(t *testing.T) {
	withOldScope(t, func(c conversion) {
		c.convert()
		unconverted.Claim(c.t, c.guard("first", "").Store(), unconverted.Record(engine.IssuerID{9}, "merged", 1))
		if found := kinds(c.problems("first")); !strings.Contains(found, "violation fence-lost") || !strings.Contains(found, "warning mixed-scope") {
			c.t.Errorf("found %s", found)
		}
	})
}

func TestDeletedItem(t *testing.T) {
	withOldScope(t, func(c conversion) {
		c.convert()
		store := c.guard("first", "").Store()
		want := ""
		for l, err := range store.List(c.t.Context(), engine.ListOptions{Prefix: engine.OwnPrefix + "items/"}) {
			must(c.t, err)
			must(c.t, store.Delete(c.t.Context(), l.Key))
			want = "violation fence-lost"
			break
		}
		if found := c.problems("first"); kinds(found) != want || (want == "") != (c.at.Counters == "") {
			c.t.Errorf("found %v, want %q", found, want)
		}
	})
}

// The audit's issuer does not lead to the fence, so it finds only the signpost.
func TestSignpostDoesNotEndTheAudit(t *testing.T) {
	withOldScope(t, func(c conversion) {
		unconverted.Put(c.t, c.guard("second", "").Store(), "left-out/kept", "x", unconverted.Record(c.id, "uploads", 2))
		c.convert()
		g := c.guard("second", "")
		if _, found := run(c.t, g.Store(), audit.Options{Prefix: "left-out/", Fence: g.Claimed}); len(found) > 0 {
			c.t.Errorf("found %v", found)
		}
	})
}
