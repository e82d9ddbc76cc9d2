package gateway

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/tombstone"
)

// hidden reports whether a header is s3fence's own metadata.
func hidden(name string) bool {
	key, ok := strings.CutPrefix(strings.ToLower(name), strings.ToLower(metadataHeader))
	return ok && rules.Reserved(key).Hidden
}

// notForwarded are headers of a request that concern only this connection or its signature.
var notForwarded = map[string]bool{
	"Authorization": true, "X-Amz-Date": true, "X-Amz-Security-Token": true, "X-Amz-Content-Sha256": true,
	"Connection": true, "Keep-Alive": true, "Te": true, "Trailer": true, "Transfer-Encoding": true, "Upgrade": true,
	"Proxy-Authorization": true, "Proxy-Connection": true, "Expect": true, "Host": true, "Accept-Encoding": true,
	"Content-Length": true, "Amz-Sdk-Invocation-Id": true, "Amz-Sdk-Request": true, "User-Agent": true,
	"X-Amz-Decoded-Content-Length": true, "X-Amz-Trailer": true, "X-Amz-Sdk-Checksum-Algorithm": true,
}

// forwarded returns the request for the store, which Bucket.Forward signs.
func (req *request) forwarded(ctx context.Context, method string, body []byte) (*http.Request, error) {
	query := url.Values{}
	for name, values := range req.query {
		switch {
		case name != "uploadId" && name != "annotationName" && slices.Contains(req.op.sub, name):
			query.Set(name, "") // for some values, MinIO would serve a plain GET, PUT or DELETE
		case !isAmz(name):
			query[name] = values
		}
	}
	r, err := http.NewRequestWithContext(ctx, method, "/", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.URL.Path = "/" + req.key // set directly: URL parsing would treat a key with a leading slash as a host
	r.URL.RawQuery = query.Encode()
	for name, values := range req.Header {
		if req.changes() && !slices.Contains(ofChanges, name) {
			continue
		}
		if (!notForwarded[name] && !strings.HasPrefix(name, "X-Amz-Checksum-")) || name == "X-Amz-Checksum-Mode" {
			r.Header[name] = values
		}
	}
	if method == http.MethodPut { // AWS requires a digest of tags, ACLs and settings
		sum := md5.Sum(body)
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	return r, nil
}

// forward sends the request to the store.
func (g *Gateway) forward(req *request, method string, body []byte) (*http.Response, error) {
	r, err := req.forwarded(req.Context(), method, body)
	if err != nil {
		return nil, err
	}
	return req.backend.send(r)
}

func (b Bucket) send(r *http.Request) (*http.Response, error) {
	resp, err := b.Forward.RoundTrip(r)
	if err != nil {
		return nil, unanswered(r, err)
	}
	return resp, nil
}

// unanswered returns the error for a forwarded request that has failed with err.
func unanswered(r *http.Request, err error) error {
	if r.Context().Err() != nil {
		return err
	}
	return fmt.Errorf("%w: the store did not respond: %w", guard.ErrNotSent, err)
}

// read forwards an object read, hiding tombstones and s3fence's own data.
func (g *Gateway) read(w *writer, req *request) error {
	if engine.IsOwn(req.key) {
		return s3Error(http.StatusNotFound, "NoSuchKey", "the key is reserved for s3fence")
	}
	resp, err := g.forward(req, req.Method, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if tombstone.IsText(resp.Header.Get(metadataHeader + engine.RecordKey)) {
		return s3Error(http.StatusNotFound, "NoSuchKey", "the object was deleted")
	}
	// These responses have no metadata, so a HEAD must check for a tombstone.
	if s := resp.StatusCode; (s == http.StatusNotModified && !req.revalidated(resp)) || s == http.StatusPreconditionFailed || s == http.StatusRequestedRangeNotSatisfiable {
		if err := g.checkLive(req); err != nil {
			return err
		}
	}
	return w.answer(resp, req.Method == http.MethodHead)
}

// revalidated reports whether a 304 confirms an ETag that the request names. No program knows a tombstone's ETag.
func (req *request) revalidated(resp *http.Response) bool {
	known := req.Header.Get("If-None-Match")
	if known == "" || strings.Contains(known, "*") {
		return false
	}
	// MinIO also returns 304 if only the time matches.
	return req.Header.Get("If-Modified-Since") == "" || anyETag(known, resp.Header.Get("ETag"))
}

// readAside forwards a read whose response does not include the metadata.
func (g *Gateway) readAside(w *writer, req *request) error {
	if engine.IsOwn(req.key) {
		return s3Error(http.StatusNotFound, "NoSuchKey", "the key is reserved for s3fence")
	}
	if err := g.checkLive(req); err != nil {
		return err
	}
	return g.passThrough(w, req)
}

// checkLive looks for a tombstone with a HEAD.
func (g *Gateway) checkLive(req *request) error {
	if req.backend.Guard == nil {
		return errNoGuard
	}
	obj, err := req.backend.Guard.Store().Head(req.Context(), req.key, engine.HeadOptions{VersionID: req.query.Get("versionId")})
	if err != nil {
		return err
	}
	if tombstone.IsText(obj.Metadata[engine.RecordKey]) {
		return s3Error(http.StatusNotFound, "NoSuchKey", "the object was deleted")
	}
	return nil
}

// passThrough forwards a request, and returns the store's response.
func (g *Gateway) passThrough(w *writer, req *request) error {
	var body []byte
	if req.Method == http.MethodPut || req.Method == http.MethodPost {
		var err error
		if body, err = g.document(req); err != nil {
			return err
		}
	}
	resp, err := g.forward(req, req.Method, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return w.answer(resp, req.Method == http.MethodHead)
}

// notReturned are response headers that concern only the connection to the store.
var notReturned = map[string]bool{
	"Connection": true, "Keep-Alive": true, "Transfer-Encoding": true, "Trailer": true, "Upgrade": true,
	"Server": true, "X-Amz-Request-Id": true, "X-Amz-Id-2": true, "Alt-Svc": true,
	"Strict-Transport-Security": true, "Access-Control-Allow-Origin": true, "Date": true,
}

// answer copies the store's response to the client.
func (w *writer) answer(resp *http.Response, headOnly bool) error {
	for name, values := range resp.Header {
		if notReturned[name] || hidden(name) {
			continue
		}
		if key, ok := strings.CutPrefix(name, metadataHeader); ok {
			// Use lower case, as AWS does: boto3 does not normalise metadata names.
			name = strings.ToLower(metadataHeader + key)
		}
		w.Header()[name] = values
	}
	if id := resp.Header.Get("X-Amz-Request-Id"); id != "" {
		w.Header().Set("x-s3fence-store-request-id", id)
		if resp.StatusCode >= http.StatusBadRequest { // the body has it too
			w.id = id
			w.Header().Set("x-amz-request-id", id)
		}
	}
	if resp.ContentLength >= 0 {
		w.Header().Set("Content-Length", strconv.FormatInt(resp.ContentLength, 10))
	}
	if resp.StatusCode >= http.StatusBadRequest {
		w.code = "store"
	}
	w.WriteHeader(resp.StatusCode)
	if headOnly {
		return nil
	}
	b := copyBuffers.Get().(*[256 << 10]byte)
	defer copyBuffers.Put(b)
	// A body that the store truncates must not look complete: either its length was declared,
	// or the connection is aborted.
	if _, err := io.CopyBuffer(onlyWriter{w}, resp.Body, b[:]); err != nil {
		if errors.Is(err, http.ErrBodyNotAllowed) {
			return nil
		}
		panic(http.ErrAbortHandler)
	}
	return nil
}

// onlyWriter hides io.ReaderFrom, so that the buffer is used.
type onlyWriter struct{ io.Writer }
