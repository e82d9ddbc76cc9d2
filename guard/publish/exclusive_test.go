package publish_test

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/internal/mems3"
	"github.com/s3fence/s3fence/guard/publish"
)

// Three nights back to back, then a clean-up while a fourth owner claims.
func TestPublishInAnExclusiveScope(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, m := t.Context(), mems3.New()
		process := func() *guard.Guard { return guard.New(m, &guard.Options{NoWait: true}) }
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		owner := func(n int64) guard.Token {
			tok, err := token(t, n).Exclusive("s3://mem/")
			must(err)
			return tok
		}
		scope := func() *guard.ExclusiveScope {
			s, err := process().ExclusiveScope(ctx, "", testScope)
			must(err)
			return s
		}
		_, err := process().MakeExclusive(ctx, testScope, guard.ExclusiveOptions{Issuer: testIssuer, Owns: []string{"s3://mem/site"}})
		must(err)
		files := oneFile(guard.Bytes([]byte("same")))
		var set publish.Published
		for n := range int64(3) {
			g := process()
			set, err = publish.New(g).Publish(ctx, owner(n+1), "site", files, &publish.Options{Append: n == 1})
			must(err)
			must(g.Release(ctx))
		}
		_, err = publish.New(process()).Publish(ctx, owner(2), "site", files, &publish.Options{Sequence: 2})
		wantRefusal(t, err, guard.ErrStale)
		_, err = publish.New(process()).Publish(ctx, owner(9), "elsewhere", files, nil)
		wantRefusal(t, err, guard.ErrScopeMismatch)

		g, removed := process(), 0
		for f, err := range publish.New(g).Garbage(ctx, "site", &publish.GarbageOptions{Keep: -1}) {
			must(err)
			_, err = publish.New(g).Discard(ctx, f)
			must(err)
			if s := scope(); s.Number != int64(3+removed) || len(s.Permits) != 1 || m.Body(f.Key) != "(absent)" {
				t.Errorf("%s holds %q, under %+v", f.Key, m.Body(f.Key), s)
			}
			must(g.Release(ctx))
			removed++
			_, err = process().Claim(ctx, owner(4), nil)
			must(err)
		}
		if removed != 2 || m.Body(set.Files[0].Key("site")) != "same" {
			t.Errorf("removed %d files; the live one holds %q", removed, m.Body(set.Files[0].Key("site")))
		}
	})
}

// A new owner counts from 1, and may replace a manifest that was copied or whose scope was left. Its
// files are no garbage while its publish is running, although their number is below the manifest's.
func TestGarbageSparesTheNextOwner(t *testing.T) {
	for name, former := range map[string]struct {
		scope  string
		issuer guard.IssuerID
		owned  bool // it has owned the dataset, and was left
	}{
		"a copy":                {scope: "staging", issuer: testIssuer},
		"a copy of a namesake":  {scope: testScope, issuer: guard.IssuerID{1}},
		"a scope that was left": {scope: "former", issuer: testIssuer, owned: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, m := t.Context(), mems3.New()
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				g := guard.New(m, nil)
				own := func(scope string, issuer guard.IssuerID) {
					_, err := g.MakeExclusive(ctx, scope, guard.ExclusiveOptions{Issuer: issuer, Owns: []string{"s3://mem/site"}})
					must(err)
				}
				tokenOf := func(scope string, issuer guard.IssuerID, n int64, exclusive bool) guard.Token {
					tok, err := guard.NewToken(issuer, scope, n)
					if err == nil && exclusive {
						tok, err = tok.Exclusive("s3://mem/")
					}
					must(err)
					return tok
				}
				writer := guard.New(m, &guard.Options{RootStore: mems3.New()}) // it stands for a copy from elsewhere
				if former.owned {
					writer = g
					own(former.scope, former.issuer)
				} else {
					own(testScope, testIssuer)
				}
				var first string
				for n := int64(2); n <= 3; n++ {
					set, err := publish.New(writer).Publish(ctx, tokenOf(former.scope, former.issuer, n, former.owned), "site", oneFile(guard.Bytes([]byte("old"))), nil)
					must(err)
					first = cmp.Or(first, set.Files[0].Key("site"))
				}
				if former.owned {
					must(g.Release(ctx))
					_, err := g.Claim(ctx, tokenOf(former.scope, former.issuer, math.MaxInt64, true), nil)
					must(err)
					must(g.Release(ctx))
					own(testScope, testIssuer)
				}
				running := strings.Replace(first, "2-", "1-", 1)
				_, err := g.Put(ctx, tokenOf(testScope, testIssuer, 1, true), running, guard.Bytes([]byte("new")), nil)
				must(err)
				must(g.Release(ctx))

				var removed []string
				for f, err := range publish.New(g).Garbage(ctx, "site", &publish.GarbageOptions{Keep: -1}) {
					must(err)
					_, err = publish.New(g).Discard(ctx, f)
					must(err)
					removed = append(removed, f.Key)
				}
				if !slices.Equal(removed, []string{first}) || m.Body(running) != "new" {
					t.Errorf("removed %q, want only %s", removed, first)
				}
			})
		})
	}
}
