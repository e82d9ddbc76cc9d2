package e2e

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// buffered sets $BUFFERED to a stand-in for a store whose writes pass readers: MinIO without its
// telltale header, behind a proxy that reads each answer whole.
func (at sampleServers) buffered(ts *testscript.TestScript, _ bool, _ []string) {
	target, err := url.Parse(at.s3.URL)
	ts.Check(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Del("X-Minio-Error-Code")
		return err
	}
	ts.Setenv("BUFFERED", listenWith(at.t, proxy))
}

// resolving sets $RESOLVING to a stand-in for a store that reads keys as paths: MinIO behind a proxy
// that resolves ".." in a HEAD.
func (at sampleServers) resolving(ts *testscript.TestScript, _ bool, _ []string) {
	target, err := url.Parse(at.s3.URL)
	ts.Check(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	ts.Setenv("RESOLVING", listenWith(at.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead || !strings.Contains(r.URL.Path, "/../") {
			proxy.ServeHTTP(w, r)
			return
		}
		key := strings.TrimPrefix(path.Clean(r.URL.Path), "/"+at.name+"/")
		obj, err := serverstest.S3Client(at.s3).HeadObject(r.Context(), &s3.HeadObjectInput{Bucket: &at.name, Key: &key})
		if err != nil {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		w.Header().Set("ETag", *obj.ETag)
		w.Header().Set("X-Amz-Meta-"+engine.RecordKey, obj.Metadata[engine.RecordKey])
	})))
}

// passesReaders KEY checks that the profile at KEY says that writes pass readers.
func (at sampleServers) passesReaders(ts *testscript.TestScript, neg bool, args []string) {
	got, err := serverstest.S3Client(at.s3).GetObject(at.t.Context(), &s3.GetObjectInput{Bucket: &at.name, Key: &args[0]})
	ts.Check(err)
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	ts.Check(err)
	profile, err := engine.ParseProfile(text)
	ts.Check(err)
	if profile.WritesPassReaders == neg {
		ts.Fatalf("writes pass readers: %t, in %s", neg, text)
	}
}
