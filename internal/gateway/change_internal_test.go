package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A changedStore notes how each request was forwarded to it, and accepts it once its failures are used up.
type changedStore struct {
	sent     []string
	failures []storeFailure
}

// A storeFailure is an error, and the status of the answer that came with it, if any.
type storeFailure struct {
	status int
	err    error
}

func (s *changedStore) RoundTrip(r *http.Request) (*http.Response, error) {
	return s.Within(r, engine.Limit{})
}

func (s *changedStore) Within(r *http.Request, l engine.Limit) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	s.sent = append(s.sent, fmt.Sprintf("%s %s, limited: %v", r.URL.Path, body, !l.IsZero()))
	f := storeFailure{status: http.StatusOK}
	if len(s.failures) > 0 {
		f, s.failures = s.failures[0], s.failures[1:]
	}
	if f.status == 0 {
		return nil, f.err
	}
	return &http.Response{StatusCode: f.status, ContentLength: -1, Body: io.NopCloser(strings.NewReader("the store's"))}, f.err
}

// An object of an exclusive scope changes only under a permit, whatever else is allowed.
func TestWhichChangesAreForwarded(t *testing.T) {
	const passed, denied, unknown = "200 the store's", "403 AccessDenied", "501 NotImplemented"
	type changeCase struct {
		allowed      bool
		path         string
		headers      []string
		answer, sent string
		write        bool
	}
	check := func(g *handlerFixture, c changeCase) {
		store := &changedStore{}
		g.forwardTo(store)
		g.o.AllowBucketChanges = c.allowed
		if answer := g.put(c.path, c.headers...); answer != c.answer || strings.Join(store.sent, "; ") != c.sent || g.event.Write != c.write {
			g.t.Errorf("%+v: %s after sending %q, %+v", c, answer, store.sent, g.event)
		}
	}
	withHandlerFixture(t, func(g *handlerFixture) {
		for _, c := range []changeCase{
			{path: "/own/old?tagging", answer: passed, sent: "/own/old doc, limited: true", write: true},
			{path: "/own/old?retention", answer: denied},
			{path: "/other?tagging", answer: denied, write: true},
			{path: "?policy", answer: denied},
			{path: "", answer: "409 BucketAlreadyOwnedByYou"},
			{path: "/own/old?tagging", headers: []string{"Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg=="}, answer: "400 BadDigest", write: true},
			{path: "/other", headers: []string{"X-Amz-Acl", "public-read"}, answer: denied, write: true},
			{allowed: true, path: "/own/old?retention", answer: passed, sent: "/own/old doc, limited: true", write: true},
			{allowed: true, path: "/second/old?tagging", answer: passed, sent: "/second/old doc, limited: true", write: true},
			{allowed: true, path: "/other?tagging", answer: denied, write: true},
			{allowed: true, path: "", answer: passed, sent: "/ doc, limited: false"},
			{allowed: true, path: "/own/old?retention", headers: []string{"X-Amz-Copy-Source", "data/k"}, answer: unknown},
			{allowed: true, path: "", headers: []string{"X-Minio-Force-Delete", "true"}, answer: unknown},
		} {
			check(g, c)
		}
		g.forwardTo(struct{ http.RoundTripper }{})
		if own, other := g.put("/own/old?acl"), g.put("/other?acl"); own != unknown || other != denied {
			g.t.Errorf("with a forwarder that sets no limits: %s, and outside the scopes %s", own, other)
		}
		g.o.Scopes = nil
		check(g, changeCase{allowed: true, path: "/other?tagging", answer: passed, sent: "/other doc, limited: false"})
	})
}

func TestKeyThatBeginsWithASlashIsForwarded(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		store := &changedStore{}
		g.forwardTo(store)
		g.o.AllowBucketChanges, g.o.Scopes = true, nil
		if answer := g.put("//a%20b?tagging"); !slices.Equal(store.sent, []string{"//a b doc, limited: false"}) {
			g.t.Errorf("%s after sending %q", answer, store.sent)
		}
	})
}

// A store that reads keys as paths would change an object of the exclusive scope, without its permit.
func TestChangeOfAKeyThatLeadsElsewhereIsNotForwarded(t *testing.T) {
	readsPaths := func(context.Context) (engine.Profile, error) {
		return engine.Profile{Pass: true, KeysArePaths: true}, nil
	}
	withHandlerFixture(t, func(g *handlerFixture) {
		store := &changedStore{}
		g.o.Buckets["data"] = Bucket{Guard: engine.New(g.o.Buckets["data"].Guard.Store(), &engine.Options{Profile: readsPaths}), Forward: store}
		g.o.AllowBucketChanges = true
		if answer := g.put("/second/../own/old?tagging"); !strings.HasPrefix(answer, "400 ") || len(store.sent) > 0 {
			g.t.Errorf("%s after sending %q", answer, store.sent)
		}
	})
}

// The client gets the store's own answer only if that is the whole truth.
func TestAnswerToAFailedChange(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		rejected := storeFailure{http.StatusBadRequest, engine.ErrRejected}
		for _, c := range []struct {
			want     string
			failures []storeFailure
		}{
			{"400 the store's", []storeFailure{rejected}},
			{"400 InvalidRequest", []storeFailure{{err: engine.ErrRejected}}},
			{"403 AccessDenied", []storeFailure{{http.StatusForbidden, engine.ErrDenied}}},
			{"500 InternalError", []storeFailure{{err: errors.New("no answer")}, rejected}},
		} {
			g.forwardTo(&changedStore{failures: c.failures})
			if got := g.put("/own/old?tagging"); got != c.want {
				g.t.Errorf("%v: %s, want %s", c.failures, got, c.want)
			}
		}
		g.o.AllowBucketChanges = true
		g.forwardTo(&changedStore{failures: []storeFailure{{err: io.EOF}}})
		if got := g.put("?policy"); got != "503 ServiceUnavailable" {
			g.t.Errorf("a change of the bucket without an answer: %s", got)
		}
	})
}

// On S3 a repeated PutObject would undo the change, so the object's fence record can't answer it.
func TestRetryAfterAChangeWritesAgain(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(&changedStore{})
		g.o.AllowBucketChanges = true
		for _, path := range []string{"/own/k", "/second/k"} {
			g.put(path, ofCall("put", 1)...)
			g.put(path + "?tagging")
			if answer := g.put(path, ofCall("put", 2)...); g.event.Outcome != engine.Replaced {
				g.t.Errorf("%s: %s, %+v", path, answer, g.event)
			}
		}
	})
}

func TestChangeDoesNotWaitForALostRequest(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(&changedStore{failures: []storeFailure{{err: errors.New("no answer")}}})
		g.put("/own/old?tagging")
		begun := time.Now()
		if got := g.put("/own/old?tagging"); got != "200 the store's" || time.Since(begun) > 0 {
			g.t.Errorf("%s after %v", got, time.Since(begun))
		}
	})
}

// Outside an exclusive scope, allowing bucket changes would not help.
func TestHintForAChangeOutsideTheScope(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.o.Hint = func(c engine.Cure) string { return string(c.Kind) }
		for key, want := range map[string]engine.CureKind{"own/old": engine.CureAllowBucketChanges, "other": engine.CureServe} {
			said := g.expect("403 AccessDenied", "POST /data/"+key+"?restore", "").Body.String()
			if !strings.Contains(said, "Hint: "+string(want)) {
				g.t.Errorf("%s: %s", key, said)
			}
		}
	})
}
