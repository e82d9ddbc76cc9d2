package gateway

import (
	"encoding/xml"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

// An unmetRequest has a condition that second/old does not meet.
type unmetRequest struct {
	line    string // "part" and "complete" stand for those requests of a new upload
	headers []string
	// condition is what S3 calls the condition.
	condition string
}

func unmetRequests() map[string]unmetRequest {
	requests := map[string]unmetRequest{
		"create an upload": {"POST /data/second/old?uploads", []string{"If-None-Match", "*"}, "If-None-Match"},
		"delete":           {"DELETE /data/second/old", []string{"If-Match", `"other"`}, "If-Match"},
	}
	for _, c := range [][2]string{{"If-None-Match", "*"}, {"If-None-Match", `"other", *`}, {"If-Match", `"other"`}, {"If-Match", `"a", "b"`}} {
		requests[fmt.Sprint("put ", c)] = unmetRequest{"PUT /data/second/old", c[:], c[0]}
		requests[fmt.Sprint("copy ", c)] = unmetRequest{"PUT /data/second/old", []string{copySource, "data/own/old", c[0], c[1]}, c[0]}
		requests[fmt.Sprint("complete ", c)] = unmetRequest{"complete", c[:], c[0]}
	}
	for name, value := range map[string]string{
		"x-amz-copy-source-If-Match":            `"other"`,
		"x-amz-copy-source-If-None-Match":       "*",
		"x-amz-copy-source-If-Modified-Since":   "Fri, 01 Jan 2100 00:00:00 GMT",
		"x-amz-copy-source-If-Unmodified-Since": "Mon, 01 Jan 1990 00:00:00 GMT",
	} {
		headers := []string{copySource, "data/second/old", name, value}
		requests["copy "+name] = unmetRequest{"PUT /data/second/new", headers, name}
		requests["part "+name] = unmetRequest{"part", headers, name}
	}
	return requests
}

// send calls before just before the request, and returns the error of its 412.
func (r unmetRequest) send(g *handlerFixture, before func()) errorElements {
	g.t.Helper()
	line := r.line
	body := ""
	switch line {
	case "part":
		line = "PUT /data/second/new?partNumber=1&uploadId=" + g.beginUpload("second/new")
	case "complete":
		line, body = g.onePartUpload("second/old")
		line = "POST " + line
	}
	before()
	return g.elementsOf(g.expect("412 PreconditionFailed", line, body, r.headers...))
}

type errorElements struct{ Condition, Reason, Message string }

func (g *handlerFixture) elementsOf(w *httptest.ResponseRecorder) (e errorElements) {
	g.t.Helper()
	g.is(xml.Unmarshal(w.Body.Bytes(), &e), nil)
	return e
}

// s3fs raises FileExistsError only if the response names If-None-Match.
func TestFailedConditionIsNamed(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for name, r := range unmetRequests() {
			if got := r.send(g, func() {}); got.Condition != r.condition || got.Reason != "" || g.event.Refused != 0 {
				g.t.Errorf("%s: %+v, %d refused", name, got, g.event.Refused)
			}
		}
	})
}

// A fenced-out program must not take its write for one that an earlier run has made.
func TestStaleWriteNamesNoCondition(t *testing.T) {
	for loss, lose := range map[guard.Reason]func(*handlerFixture){
		guard.ErrStale: func(g *handlerFixture) { // by another process, so the gateway has not heard of it
			own := g.o.Buckets["data"].Guard
			g.is(own.Release(g.t.Context()), nil)
			newer := engine.New(own.Store(), nil)
			_, err := newer.Claim(g.t.Context(), tokenOf("second", 2), nil)
			g.is(err, nil)
			g.is(newer.Release(g.t.Context()), nil)
		},
		guard.ErrLeaseLost: func(g *handlerFixture) { g.is(g.Stop(g.t.Context(), guard.ErrLeaseLost), nil) },
	} {
		for name, r := range unmetRequests() {
			withHandlerFixture(t, func(g *handlerFixture) {
				if got := r.send(g, func() { lose(g) }); got.Condition != "" || got.Reason != string(loss) {
					g.t.Errorf("%s, %s: %+v", name, loss, got)
				}
			})
		}
	}
}

// The program's condition has held if the source of its copy was replaced, so the write is lost.
func TestReplacedSourceNamesNoCondition(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for _, p := range []precondition{{none: "*"}, {match: `"e"`}} {
			w := ending("own/old", "", engine.ErrPreconditionFailed)
			w.precondition = p
			req := g.request()
			_, err := g.write(req, w)
			r := g.responseFor(req, err)
			doc, _ := xml.Marshal(new(writer).errorDocument(req, r))
			if !r.guarded || strings.Contains(string(doc), "<Condition>") {
				g.t.Errorf("%+v: %s; it counts as refused: %t", p, doc, r.guarded)
			}
		}
	})
}

// s3fs recognises by the message that a file was replaced while it was open.
func TestEmbeddedStoreNamesTheConditionOfARead(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(FromStore(g.o.Buckets["data"].Guard.Store()))
		for name, value := range map[string]string{"If-Match": `"other"`, "If-Unmodified-Since": "Mon, 01 Jan 1990 00:00:00 GMT"} {
			got := g.elementsOf(g.expect("412 store", "GET /data/own/old", "", name, value))
			if got.Condition != name || !strings.Contains(got.Message, "pre-conditions") {
				g.t.Errorf("%s: %+v", name, got)
			}
		}
	})
}
