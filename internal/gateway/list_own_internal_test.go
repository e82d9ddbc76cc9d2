package gateway

import (
	"context"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/localstack"
)

var commonPrefix = regexp.MustCompile(`<CommonPrefixes><Prefix>([^<]*)`)

// A root is listed only if it holds a program's object too. So is the prefix in it for the profile of another bucket.
func TestPrefixesOfOwnObjectsAreNotListed(t *testing.T) {
	for _, root := range []string{"", "all/state/"} {
		withHandlerFixture(t, func(g *handlerFixture) {
			ctx := g.t.Context()
			l, err := localstack.Open(g.t.TempDir(), nil)
			g.is(err, nil)
			defer l.Close()
			defer synctest.Wait()
			store := front.Unseal(l.Store("lake"))
			gd := engine.New(store, &engine.Options{Root: root, OpenBucket: func(context.Context, string) (engine.Store, error) {
				return front.Unseal(l.Store("exports")), nil
			}})
			defer gd.Release(ctx)
			owns := []string{"s3://lake/", "s3://exports/daily/"}
			_, err = gd.MakeExclusive(ctx, "lake", engine.ExclusiveOptions{Issuer: engine.IssuerID{1}, Owns: owns})
			g.is(err, nil)
			tok, err := tokenOf("lake", 1).Exclusive(gd.Home())
			g.is(err, nil)
			session, err := gd.ResumeSession(ctx, tok, nil)
			g.is(err, nil)
			profile := engine.RootKey(engine.ProfileRoot("exports", "lake", root), "profile.json")
			_, err = store.Put(ctx, profile, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil)})
			g.is(err, nil)
			g.o.Scopes = []Scope{{"lake", "", session}}

			lists := func(prefix, want string) {
				g.t.Helper()
				for _, kind := range []string{"list-type=2", "marker=", "versions"} {
					forward := FromStore(store)
					if kind == "versions" {
						forward = versionsOf(g, store, prefix)
					}
					g.o.Buckets["lake"] = Bucket{Guard: gd, Forward: forward}
					var got []string
					page := g.expect("200", "GET /lake?delimiter=/&prefix="+prefix+"&"+kind, "").Body.String()
					for _, match := range commonPrefix.FindAllStringSubmatch(page, -1) {
						got = append(got, match[1])
					}
					if strings.Join(got, " ") != want {
						g.t.Errorf("root %q, prefix %q, %s: %q, want %q", root, prefix, kind, got, want)
					}
				}
			}
			put := func(key string) {
				_, err := session.Put(ctx, key, engine.Bytes(nil), nil)
				g.is(err, nil)
			}
			put("orders/k")
			lists("", "orders/")
			put(root + "exports/k")
			if root == "" {
				lists("", "exports/ orders/")
			} else {
				lists("", "all/ orders/")
				lists(root, root+"exports/")
			}
		})
	}
}

// versionsOf responds with the common prefixes that store has under prefix.
func versionsOf(g *handlerFixture, store engine.Store, prefix string) http.RoundTripper {
	var page strings.Builder
	for l, err := range store.List(g.t.Context(), engine.ListOptions{Prefix: prefix, Delimiter: "/"}) {
		g.is(err, nil)
		page.WriteString("<CommonPrefixes><Prefix>" + l.Key + "</Prefix></CommonPrefixes>")
	}
	return g.storeAnswers(http.StatusOK, "<ListVersionsResult>"+page.String()+"</ListVersionsResult>")
}
