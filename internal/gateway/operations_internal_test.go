package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// An olderVersionStore has every object only in the version "v".
type olderVersionStore struct{ engine.Store }

func (olderVersionStore) Head(_ context.Context, _ string, o engine.HeadOptions) (engine.Object, error) {
	if o.VersionID != "v" {
		return engine.Object{}, engine.ErrNotFound
	}
	return engine.Object{}, nil
}

func TestSubresourcesOfAVersion(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.o.AllowBucketChanges = true
		g.o.Scopes = nil // a scope's changes need a forwarder that sets time limits
		g.o.Buckets["data"] = Bucket{Guard: engine.New(olderVersionStore{g.o.Buckets["data"].Guard.Store()}, nil)}
		g.storeAnswers(http.StatusOK, "")
		for _, sub := range []string{"attributes", "tagging", "acl", "legal-hold", "retention", "annotation", "annotation&annotationName=a"} {
			g.expect("404 NoSuchKey", "GET /data/second/k?"+sub, "")
			g.expect("200", "GET /data/second/k?versionId=v&"+sub, "")
			if sub != "attributes" && !strings.HasPrefix(sub, "annotation") {
				g.expect("200", "PUT /data/second/k?versionId=v&"+sub, "")
			}
		}
	})
}

func TestDeletesAndListingsAreNotJustPassedOn(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.storeAnswers(http.StatusOK, "<ListVersionsResult><Version><Key>"+engine.ScopeFenceKey("", "own")+"</Key></Version></ListVersionsResult>")
		g.expect("403 AccessDenied", "DELETE /data/own/old?versionId=v", "")
		g.expect("200", "POST /data?delete", "<Delete><Object><Key>second/old</Key></Object></Delete>")
		for query, keys := range map[string]int{"max-keys=9": 1, "max-keys=9&list-type=2": 1, "max-keys=9&versions": 0} {
			if got := g.expect("200", "GET /data?"+query, "").Body.String(); strings.Count(got, "<Key>") != keys || strings.Count(got, "<Key>own/old<") != keys {
				g.t.Errorf("%s: %s", query, got)
			}
		}
	})
}

// The store does not see the headers of these requests, so an option would be dropped in silence.
func TestUnknownOptionIsRefusedUnlessTheStoreSeesIt(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for _, c := range []struct {
			line          string
			copies, write bool
		}{
			{line: "PUT /data/own/k", write: true},
			{line: "PUT /data/own/k", copies: true, write: true},
			{line: "DELETE /data/own/k", write: true},
			{line: "DELETE /data/own/k?versionId=v", write: true},
			{line: "POST /data?delete", write: true},
			{line: "POST /data/own/k?uploads", write: true},
			{line: "PUT /data/own/k?uploadId=u&partNumber=1", write: true},
			{line: "PUT /data/own/k?uploadId=u&partNumber=1", copies: true, write: true},
			{line: "POST /data/own/k?uploadId=u", write: true},
			{line: "DELETE /data/own/k?uploadId=u"},
			{line: "GET /"},
			{line: "GET /data"},
			{line: "GET /data?list-type=2"},
			{line: "GET /data?uploads"},
		} {
			headers := []string{"X-Amz-New-Option", "on"}
			if c.copies {
				headers = append(headers, copySource, "data/own/old")
			}
			answer := g.expect("501 NotImplemented", c.line, "", headers...).Body.String()
			if !strings.Contains(answer, "x-amz-new-option") || g.event.Write != c.write {
				g.t.Errorf("%+v: %s, %+v", c, answer, g.event)
			}
		}
	})
}

func TestUploadWithACopiedPartCanBeAborted(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.expect("200", "PUT /data/own/source", "part")
		upload, list := g.onePartUpload("own/k")
		g.expect("200", "PUT "+upload+"&partNumber=2", "", copySource, "data/own/source")
		g.expect("204", "DELETE "+upload, "")
		g.expect("404 NoSuchUpload", "POST "+upload, list)
	})
}

func TestHeadersOfAConnectionStayOnIt(t *testing.T) {
	const hop = "Connection Keep-Alive Transfer-Encoding Trailer Upgrade "
	req := requestOf("GET /data/k", "")
	for name := range strings.FieldsSeq(hop + `Te Proxy-Authorization Proxy-Connection Expect Host Accept-Encoding Content-Length
		Authorization X-Amz-Date X-Amz-Security-Token X-Amz-Content-Sha256 X-Amz-Decoded-Content-Length X-Amz-Trailer
		User-Agent Amz-Sdk-Invocation-Id Amz-Sdk-Request X-Amz-Sdk-Checksum-Algorithm`) {
		req.Header.Set(name, "the program's")
	}
	if r, err := req.forwarded(t.Context(), http.MethodGet, nil); err != nil || len(r.Header) > 0 {
		t.Errorf("the store gets %+v, %v", r, err)
	}
	resp := &http.Response{StatusCode: http.StatusOK, ContentLength: -1, Header: make(http.Header)}
	for name := range strings.FieldsSeq(hop + "Server Date X-Amz-Id-2 Alt-Svc Strict-Transport-Security Access-Control-Allow-Origin") {
		resp.Header.Set(name, "the store's")
	}
	resp.Header.Set("X-Amz-Request-Id", "id")
	w := &writer{ResponseWriter: httptest.NewRecorder()}
	err := w.answer(resp, true)
	if w.Header().Del("X-S3fence-Store-Request-Id"); err != nil || len(w.Header()) > 0 {
		t.Errorf("the program gets %v, %v", w.Header(), err)
	}
}

func TestCompletionHasItsOwnCondition(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/old")
		g.expect("412 PreconditionFailed", "POST "+upload, list, "If-None-Match", "*")
	})
}

// The gateway may give up an upload while its completion is under way, and the abort may come second.
func TestCompletionThatBeatsTheAbortSucceeds(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/k")
		ended, cancel := context.WithCancel(g.t.Context())
		cancel()
		g.abandon(ended, engine.ErrStale, g.uploadsOf("")...)
		g.expect("200", "POST "+upload, list)
	})
}

func TestParametersOfMinIOClientsAreAccepted(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for query, answer := range map[string]string{
			"lifecycle&withUpdatedAt=true": "<LifecycleConfiguration/>",
			"list-type=2&metadata=true":    "<ListBucketResult/>",
			"list-type=2&unsorted=true":    "<ListBucketResult/>",
			"versions&metadata=true":       "<ListVersionsResult/>",
		} {
			g.storeAnswers(http.StatusOK, answer)
			g.expect("200", "GET /data?"+query, "")
		}
	})
}
