package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/unconverted"
)

func TestWhatTheStoreIsAsked(t *testing.T) {
	sent := []string{
		"Range", "bytes=1-", "Content-Type", "text/plain", "X-Amz-Checksum-Mode", "ENABLED",
		"X-Amz-Checksum-Crc32", "V3bJEA==", "User-Agent", "program", "Connection", "close",
	}
	ofRead := http.Header{"Range": {"bytes=1-"}, "Content-Type": {"text/plain"}, "X-Amz-Checksum-Mode": {"ENABLED"}}
	withHandlerFixture(t, func(g *handlerFixture) {
		g.o.AllowBucketChanges = true
		g.o.Scopes = nil // a scope's changes need a forwarder that sets time limits
		for _, c := range []struct {
			line, body, want string
			sent             []string
			header           http.Header
		}{
			{"GET /data/own/old?versionId=v&x-id=GetObject&X-Amz-Checksum-Mode=ENABLED", "", "GET /own/old?versionId=v ", sent, ofRead},
			{"GET /data/own/old?x-user=a%26acl&X-Minio-Extract=true&x-amz_acl=a&x-%0Ax-amz-acl=a", "", "GET /own/old ", sent, ofRead},
			{"DELETE /data?policy&x-minio-force-delete=true", "", "DELETE /?policy= ", nil, http.Header{}},
			{"HEAD /data/own/old", "", "HEAD /own/old ", sent, ofRead},
			{"HEAD /data", "", "HEAD / ", sent, ofRead},
			{"GET /data/own/old?acl=%0A", "", "GET /own/old?acl= ", sent, ofRead},
			{"GET /data?location=%0A", "ignored", "GET /?location= ", sent, ofRead},
			{"DELETE /data?policy=%0A", "ignored", "DELETE /?policy= ", sent, http.Header{"Content-Type": {"text/plain"}}},
			{"POST /data/second/old?restore", "doc", "POST /second/old?restore= doc", nil, http.Header{}},
			{"PUT /data?policy", "doc", "PUT /?policy= doc", nil, http.Header{"Content-Md5": {"mgm039qC4+Zl4xCS0cPsjQ=="}}},
		} {
			store, wantBody := g.storeAnswers(http.StatusOK, "answer"), "answer"
			if strings.HasPrefix(c.line, "HEAD") {
				wantBody = ""
			}
			w := g.expect("200", c.line, c.body, c.sent...)
			r := store.got[0]
			body, _ := io.ReadAll(r.Body)
			if got := r.Method + " " + r.URL.String() + " " + string(body); got != c.want || !reflect.DeepEqual(r.Header, c.header) || w.Body.String() != wantBody || store.open != 0 {
				g.t.Errorf("%s: %q with %v, answered %q; %d answers are open", c.line, got, r.Header, w.Body, store.open)
			}
		}
		store := g.storeAnswers(http.StatusOK, "")
		if g.expect("400 BadDigest", "PUT /data?policy", "damaged", "Content-Md5", "mgm039qC4+Zl4xCS0cPsjQ=="); store.got != nil {
			g.t.Error("a damaged document was passed on")
		}
	})
}

func TestWhatTheProgramIsAnswered(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		store := g.storeAnswers(http.StatusPartialContent, "body", "Etag", "e", "Server", "store", "X-Amz-Meta-Name", "Value",
			metadataHeader+engine.RecordKey, "record", metadataHeader+rules.RecentKey, "recent", engine.RecordKey, "no metadata", "X-Amz-Data-"+engine.RecordKey, "nor this")
		shown := putRequest("Etag", "e", "Server", "s3fence", engine.RecordKey, "no metadata", "X-Amz-Data-"+engine.RecordKey, "nor this").Header
		shown["x-amz-meta-name"] = []string{"Value"}
		got := g.expect("206", "GET /data/own/old", "").Header()
		if got.Del("X-Amz-Request-Id"); !reflect.DeepEqual(got, shown) {
			g.t.Errorf("%v, want %v", got, shown)
		}
		for store.length = range int64(2) {
			if got := g.expect("206", "HEAD /data/own/old", "").Header().Get("Content-Length"); got != []string{"0", "1"}[store.length] {
				g.t.Errorf("a length of %d is given as %q", store.length, got)
			}
		}
	})
}

// The body of the store's error names its own request id, so the header and the log have that too.
func TestRequestIDOfAForwardedAnswer(t *testing.T) {
	for status, want := range map[int]string{399: "own", 400: "store's"} {
		w := &writer{ResponseWriter: httptest.NewRecorder(), id: "own"}
		w.Header().Set("X-Amz-Request-Id", w.id)
		err := w.answer(&http.Response{StatusCode: status, Header: http.Header{"X-Amz-Request-Id": {"store's"}}}, true)
		if h := w.Header(); err != nil || w.id != want || h.Get("X-Amz-Request-Id") != want || h.Get("X-S3fence-Store-Request-Id") != "store's" || (w.code == "store") != (status == 400) {
			t.Errorf("%d: %+v, %v, %v", status, w, h, err)
		}
	}
}

func TestBodyThatTheStoreCutsOffIsNotComplete(t *testing.T) {
	for cut, want := range map[error]any{io.ErrUnexpectedEOF: http.ErrAbortHandler, http.ErrBodyNotAllowed: nil, io.EOF: nil} {
		func() {
			defer func() {
				if got := recover(); got != want {
					t.Errorf("after %v: %v, want %v", cut, got, want)
				}
			}()
			w := &writer{ResponseWriter: httptest.NewRecorder()}
			if err := w.answer(&http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(iotest.ErrReader(cut))}, false); err != nil {
				t.Error(err)
			}
		}()
	}
}

func TestReadThatTheStoreDoesNotAnswer(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		store := g.storeAnswers(http.StatusOK, "")
		store.err = io.EOF
		for _, line := range []string{"GET /data/own/old", "GET /data/own/old?acl", "GET /data?location"} {
			g.expect("503 ServiceUnavailable", line, "")
		}
		// The store is not blamed if the program gave up.
		ended, cancel := context.WithCancel(g.t.Context())
		cancel()
		if _, err := g.o.Buckets["data"].send(putRequest().WithContext(ended)); !errors.Is(err, io.EOF) || errors.Is(err, engine.ErrNotSent) { //nolint:bodyclose // there is none
			g.t.Error(err)
		}
	})
}

func TestTombstonesAndOwnObjectsAreMissing(t *testing.T) {
	const missing = "404 NoSuchKey"
	withHandlerFixture(t, func(g *handlerFixture) {
		bucket := g.o.Buckets["data"].Guard.Store()
		g.forwardTo(FromStore(bucket))
		unconverted.Tombstone(g.t, bucket, "second/old", unconverted.Record(engine.IssuerID{1}, "second", 1))
		fence := engine.ScopeFenceKey("", "own")
		_, err := bucket.Head(g.t.Context(), fence, engine.HeadOptions{})
		g.is(err, nil)
		for key, want := range map[string]string{"own/old": "200", "second/old": missing, fence: missing} {
			g.expect(want, "GET /data/"+key, "")
			g.expect(want, "HEAD /data/"+key, "")
			g.expect(want, "GET /data/"+key+"?tagging", "")
		}
		g.storeAnswers(http.StatusOK, "")
		g.expect(missing, "GET /data/own/never?tagging", "")
		// These answers have no metadata. One that confirms an ETag can't be about a tombstone.
		for _, c := range []struct {
			status              int
			noneMatch, of, live string
		}{
			{304, "", missing, "304"}, {304, "*", missing, "304"}, {304, `"e"`, "304", "304"},
			{412, `"e"`, missing, "412 store"}, {416, `"e"`, missing, "416 store"}, {403, "", "403 store", "403 store"},
		} {
			g.storeAnswers(c.status, "")
			g.expect(c.of, "GET /data/second/old", "", "If-None-Match", c.noneMatch)
			g.expect(c.live, "GET /data/own/old", "", "If-None-Match", c.noneMatch)
		}
	})
}
