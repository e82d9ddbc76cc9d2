package gateway

import (
	"context"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

func TestChangeWithoutAPermitNeedsBucketChanges(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(&changedStore{})
		g.o.Hint = func(c engine.Cure) string { return string(c.Kind) }
		refuses := func(line string) {
			g.t.Helper()
			if said := g.expect("403 AccessDenied", line, "").Body.String(); !strings.Contains(said, "Hint: "+string(engine.CureAllowBucketChanges)) {
				g.t.Errorf("%s: %s", line, said)
			}
		}
		refuses("PUT /data?policy")
		g.o.Scopes = nil
		refuses("PUT /data/k?tagging")
	})
}

// A store that reads keys as paths would change another object.
func TestChangeWithoutAPermitHasItsPathChecked(t *testing.T) {
	readsPaths := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, KeysArePaths: true}, nil
	}
	withHandlerFixture(t, func(g *handlerFixture) {
		store := &changedStore{}
		g.o.Buckets["data"] = Bucket{Guard: engine.New(g.o.Buckets["data"].Guard.Store(), &engine.Options{Profile: readsPaths}), Forward: store}
		g.o.AllowBucketChanges, g.o.Scopes = true, nil
		if answer := g.put("/a/../b?tagging"); !strings.HasPrefix(answer, "400 ") || len(store.sent) > 0 {
			g.t.Errorf("%s after sending %q", answer, store.sent)
		}
	})
}

// On S3 the repeated PutObject would get the bucket's new encryption.
func TestRetryAfterAChangeOfTheBucketWritesAgain(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(&changedStore{})
		g.o.AllowBucketChanges = true
		g.put("/own/k", ofCall("put", 1)...)
		g.put("?encryption")
		if answer := g.put("/own/k", ofCall("put", 2)...); g.event.Outcome != engine.Replaced {
			g.t.Errorf("%s, %+v", answer, g.event)
		}
	})
}
