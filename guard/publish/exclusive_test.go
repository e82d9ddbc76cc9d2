package publish_test

import (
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
