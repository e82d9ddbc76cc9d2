package gateway

import (
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// claim returns the session of a new owner of second/.
func (g *handlerFixture) claim(number int64) *engine.Session {
	session, err := g.o.Buckets["data"].Guard.ResumeSession(g.t.Context(), tokenOf("second", number), nil)
	g.is(err, nil)
	return session
}

func TestUploadIsContinuedOnlyUnderItsToken(t *testing.T) {
	const late, unknown = "412 PreconditionFailed", "404 NoSuchUpload"
	withHandlerFixture(t, func(g *handlerFixture) {
		g.storeAnswers(http.StatusOK, "<ListPartsResult/>")
		scope := &g.o.Scopes[slices.IndexFunc(g.o.Scopes, func(s Scope) bool { return s.Prefix == "second/" })]
		first := scope.Session
		scope.Session = g.claim(2)
		upload, list := g.onePartUpload("second/k")
		try := func(write, abort string) {
			g.t.Helper()
			g.expect(write, "PUT "+upload+"&partNumber=1", "other")
			g.expect(write, "PUT "+upload+"&partNumber=1", "", copySource, "data/own/old")
			g.expect(write, "POST "+upload, list)
			g.expect("200", "GET "+upload, "")
			g.expect(abort, "DELETE "+upload, "")
		}
		scope.Session = first
		try(late, late)
		if g.uploads.list("data", "") == nil {
			g.t.Error("the older owner has aborted it")
		}
		scope.Session = g.claim(3)
		try(unknown, "204")
		if left := g.uploads.list("data", ""); left != nil {
			g.t.Errorf("still listed: %v", left)
		}
		direct, _ := g.onePartUpload("own/k")
		g.expect("204", "DELETE "+direct, "")
		g.expect(unknown, "DELETE "+direct, "")
		for _, method := range []string{"GET", "POST", "DELETE"} {
			g.expect(unknown, method+" /data/second/k?uploadId=damaged", list)
		}
		outside := strings.Replace(upload, "second/", "other/", 1)
		g.expect("403 AccessDenied", "POST "+outside, list)
		g.expect("403 AccessDenied", "DELETE "+outside, list)
		g.expect("200", "GET "+outside, "") // the store answers
	})
}

func TestBeginningOfAnUpload(t *testing.T) {
	const algorithm, kind, sse = "X-Amz-Checksum-Algorithm", "X-Amz-Checksum-Type", "X-Amz-Server-Side-Encryption"
	withHandlerFixture(t, func(g *handlerFixture) {
		for _, c := range [][2][]string{
			{{algorithm, "CRC32", kind, "FULL_OBJECT"}, {algorithm, "CRC32", kind, "FULL_OBJECT"}},
			{{algorithm, "CRC32"}, {algorithm, "CRC32"}},
			{{kind, "FULL_OBJECT"}, nil},
			{{sse, "AES256"}, {sse, "AES256"}},
		} {
			got, want := g.expect("200", "POST /data/own/k?uploads", "", c[0]...).Header(), putRequest(c[1]...).Header
			for _, name := range []string{algorithm, kind, sse} {
				if !slices.Equal(got[name], want[name]) {
					g.t.Errorf("%q: answered with %v", c[0], got)
				}
			}
		}
		g.expect("400 InvalidTag", "POST /data/own/refused?uploads", "", "X-Amz-Tagging", "a=1&a=2")
		g.expect("412 PreconditionFailed", "POST /data/own/old?uploads", "", "If-None-Match", "*")
		if listed := g.uploads.list("data", ""); len(listed) != 4 {
			g.t.Errorf("listed: %v", listed)
		}
	})
}

// As on S3, the upload that is completed last wins, whatever happened since it began.
func TestCompletionOfAnUpload(t *testing.T) {
	const sse = "X-Amz-Server-Side-Encryption"
	withHandlerFixture(t, func(g *handlerFixture) {
		for _, key := range []string{"own/k", "second/k"} {
			upload, list := g.onePartUpload(key, sse, "AES256")
			g.expect("200", "PUT /data/"+key, "meanwhile")
			g.expect("400 InvalidRequest", "POST "+upload, list, "X-Amz-Mp-Object-Size", "5")
			// The checksum is that of the object, and not of the list.
			w := g.expect("200", "POST "+upload, list, "X-Amz-Checksum-Crc32", "SQ9wxg==")
			var doc xmlCompleted
			g.is(xml.Unmarshal(w.Body.Bytes(), &doc), nil)
			o, err := g.o.Buckets["data"].Guard.Stat(g.t.Context(), key)
			g.is(err, nil)
			if want := (xmlCompleted{doc.XMLName, "s3://data/" + key, "data", key, `"` + strings.Trim(o.ETag, `"`) + `"`}); doc != want || o.Size != 4 || w.Header().Get(sse) != "AES256" {
				g.t.Errorf("%+v with %v for %+v", doc, w.Header(), o)
			}
			if listed := g.uploads.list("data", ""); listed != nil || g.received.values.Len() > 0 {
				g.t.Errorf("left behind: %v, %v", listed, maps.Collect(g.received.values.All()))
			}
			// Any gateway recognises the repetition. This one does so even after another write.
			first := g.Gateway
			g.Gateway, err = New(g.o)
			g.is(err, nil)
			if g.expect("200", "POST "+upload, list); g.event.Outcome != engine.AlreadyApplied {
				g.t.Errorf("%s again: %+v", key, g.event)
			}
			g.Gateway = first
			g.expect("200", "PUT /data/"+key, "afterwards")
			g.expect("200", "POST "+upload, list)
			g.expect("404 NoSuchUpload", "POST "+upload, listOfParts("other", 1))
		}
	})
}

func TestListOfPartsIsChecked(t *testing.T) {
	const malformed, disordered, missed = "400 MalformedXML", "400 InvalidPartOrder", "400 InvalidRequest"
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("own/k")
		for doc, want := range map[string]string{
			strings.TrimSuffix(list, ">"): malformed, listOfParts("e"): malformed,
			listOfParts("e", 0): disordered, listOfParts("e", 10001): disordered, listOfParts("e", 2, 2): disordered, listOfParts("e", 1, 3, 2): disordered,
			listOfParts("e", 1, 2, 10000): missed,
		} {
			g.expect(want, "POST "+upload, doc)
		}
		g.expect("400 InvalidDigest", "POST "+upload, list, "Content-Md5", "?")
		g.expect("400 BadDigest", "POST "+upload, list, "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	})
}

func TestUploadHasAtMostTenThousandParts(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, _ := g.onePartUpload("own/k")
		for n, want := range map[int]string{10000: "400 InvalidPartOrder", 10001: "400 MalformedXML"} {
			g.expect(want, "POST "+upload, "<CompleteMultipartUpload>"+strings.Repeat("<Part/>", n)+"</CompleteMultipartUpload>")
		}
	})
}

// The gateway aborts the upload of a late program. Its retry must still learn that it is late.
func TestLateUploadIsAbortedAndStaysLate(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, list := g.onePartUpload("second/k")
		_, err := g.claim(2).Put(g.t.Context(), "second/k", engine.Bytes([]byte("newer")), nil)
		g.is(err, nil)
		for range 2 {
			g.expect("412 PreconditionFailed", "POST "+upload, list)
		}
		if listed := g.uploads.list("data", ""); listed != nil {
			g.t.Errorf("still listed: %v", listed)
		}
	})
}

func TestPartsAreListedUnderTheProgramsNames(t *testing.T) {
	const listed = `<ListPartsResult xmlns="s3"><Key>%s</Key><UploadId>%s</UploadId><Part><Size>4</Size></Part></ListPartsResult>`
	withHandlerFixture(t, func(g *handlerFixture) {
		id := g.beginUpload("second/a&b")
		p, err := g.o.Buckets["data"].Guard.OpenParts("second/a&b", id)
		g.is(err, nil)
		up, line := p.StoreUpload(), "GET /data/second/a%26b?max-parts=1&uploadId="+id
		store := g.storeAnswers(http.StatusOK, fmt.Sprintf(listed, escaped(up.Key), up.ID))
		if got := g.expect("200", line, "").Body.String(); got != xml.Header+fmt.Sprintf(listed, "second/a&amp;b", id) || g.event.Key != "second/a&b" || store.open != 0 {
			g.t.Errorf("%s, %+v; %d answers are open", got, g.event, store.open)
		}
		if asked := store.got[0].URL; asked.Path != "/"+up.Key || asked.Query().Get("uploadId") != up.ID || asked.Query().Get("max-parts") != "1" {
			g.t.Errorf("asked for %s, want %+v", asked, up)
		}
		store.cut = engine.ErrUnreachable
		g.expect("503 ServiceUnavailable", line, "")
		store.err = io.EOF
		g.expect("503 ServiceUnavailable", line, "")
		g.storeAnswers(http.StatusOK, "<ListPartsResult>")
		g.expect("502 InternalError", line, "")
		g.storeAnswers(http.StatusNotFound, "the store's")
		if got := g.expect("404 store", line, "").Body.String(); got != "the store's" {
			g.t.Error(got)
		}
	})
}

// Otherwise the program would get the object in place of its parts, or hear that it is missing.
func TestEmbeddedStoreListsNoParts(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		g.forwardTo(FromStore(g.o.Buckets["data"].Guard.Store()))
		for _, key := range []string{"own/old", "second/k"} {
			g.expect("501 store", "GET /data/"+key+"?uploadId="+g.beginUpload(key), "")
		}
	})
}

// A locatingStore knows the URLs of its objects, unless it has an error.
type locatingStore struct {
	http.RoundTripper
	err error
}

func (s locatingStore) Location(_ context.Context, key string) (string, error) {
	return "https://store.example/" + key, s.err
}

func TestLocationOfACompletedUpload(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		for want, err := range map[string]error{"https://store.example/own/k": nil, "s3://data/own/k": io.EOF} {
			g.forwardTo(locatingStore{err: err})
			upload, list := g.onePartUpload("own/k")
			if got := g.expect("200", "POST "+upload, list).Body.String(); !strings.Contains(got, "<Location>"+want+"<") {
				g.t.Errorf("%s lacks %s", got, want)
			}
		}
	})
}

// A failingAborter is a store whose aborts fail with err.
type failingAborter struct {
	engine.Store
	err error
}

func (s failingAborter) AbortUpload(context.Context, engine.Upload) error { return s.err }

func TestUploadIsListedUntilItIsKnownToBeGone(t *testing.T) {
	withHandlerFixture(t, func(g *handlerFixture) {
		upload, _ := g.onePartUpload("own/k")
		store := g.o.Buckets["data"].Guard.Store()
		abort := func(failure error, want string) (listed bool) {
			g.o.Buckets["data"] = Bucket{Guard: engine.New(failingAborter{store, failure}, nil)}
			g.expect(want, "DELETE "+upload, "")
			return g.uploads.list("data", "") != nil
		}
		if !abort(engine.ErrDenied, "403 AccessDenied") {
			g.t.Error("the upload is no longer listed after an abort that was denied")
		}
		if abort(engine.ErrNoUpload, "404 NoSuchUpload") {
			g.t.Error("an upload that the store does not have is still listed")
		}
	})
}
