package gateway

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

func TestConditionOfAWriteMayNameAnAlias(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for header, want := range map[string]string{"If-None-Match": "412 PreconditionFailed", "If-Match": "200"} {
			key := "own/" + header
			g.expect("200", "PUT /data/"+key, "first")
			g.aliases.put(digest("data", key), alias{told: "told", etag: g.event.ETag})
			g.expect(want, "PUT /data/"+key, "second", header, `"told"`)
		}
	})
}

func TestFinishedWriteReportsItsETagAndDelaysNoStop(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		req := g.request()
		_, err := g.write(req, write{key: "own/k", do: func(_ context.Context, a attempt) (engine.Result, error) {
			if a.id.IsZero() {
				g.t.Error("the attempt has no write id")
			}
			return engine.Result{Outcome: engine.Created, ETag: "e"}, nil
		}})
		if g.is(err, nil); req.event.ETag != "e" {
			g.t.Errorf("the event is %+v", req.event)
		}
		g.is(g.Stop(g.t.Context(), io.EOF), nil)
	})
}

func TestGatewayIsBlamedForAWriteWithoutASequence(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		session, err := g.o.Buckets["data"].Guard.ResumeSession(g.t.Context(), tokenOf("own", 1), &engine.SessionOptions{
			Next: func(context.Context) (int64, error) { return 0, io.EOF },
		})
		g.is(err, nil)
		g.o.Scopes[slices.IndexFunc(g.o.Scopes, func(s Scope) bool { return s.Prefix == "own/" })].Session = session
		_, err = g.write(g.request(), ending("own/k", engine.Created, nil))
		if g.is(err, io.EOF); !failedHere(err) {
			g.t.Errorf("the store is blamed for %v", err)
		}
	})
}

// A maybeMinIO is a remote store that is not AWS.
type maybeMinIO struct{ engine.Store }

func (maybeMinIO) Traits() engine.Traits { return engine.Traits{Remote: true} }

func TestWriteThatWouldHideTheScopeIsNotAttempted(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.o.Buckets["data"] = Bucket{Guard: engine.New(maybeMinIO{g.o.Buckets["data"].Guard.Store()}, nil)}
		req := g.request()
		req.key = "own"
		_, err := g.write(req, ending(req.key, engine.Created, nil))
		g.is(err, miniolist.ErrHides)
	})
}
