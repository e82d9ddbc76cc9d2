package gateway

// A job that ignores an error must not succeed if it lost a write only because of s3fence. So a
// request counts as refused if it would have changed an object, the gateway declined it, and the
// store might have accepted it. This file decides the first condition, and refusal.guarded records
// the other two. A failure of the gateway itself, such as a full disk, counts too.

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/calls"
)

// An ownFailure is an error that the program's request would not have had if it had been
// sent directly to the store.
type ownFailure struct{ error }

func (f ownFailure) Unwrap() error { return f.error }

// A needlessRequest is the refusal of a request whose success would have changed no data. The program gets the
// error, but has lost no write.
type needlessRequest struct{ error }

func (n needlessRequest) Unwrap() error { return n.error }

// failedHere reports whether a request has failed in the gateway, and not in the program or in the store.
func failedHere(err error) bool {
	if r, ok := errors.AsType[*refusal](err); ok && r.guarded { // even if the write's outcome is in doubt
		return true
	}
	return errors.As(err, new(ownFailure)) || causedByGuard(err) || errors.Is(err, calls.ErrContended) || errors.Is(err, syscall.EMFILE)
}

// Identify returns an Event with the Operation, Bucket and Key of a request. Write is set if the
// request would change an object. It reads no body and verifies no signature. It is for a handler
// that refuses requests before they reach the Gateway.
func (g *Gateway) Identify(r *http.Request) Event {
	req := &request{Request: r}
	if req.parse(g.bucketOfHost(r.Host)) != nil {
		return Event{}
	}
	req.op = req.find()
	e := Event{Bucket: req.bucket, Key: req.key, Write: req.changesObject()}
	if req.op != nil {
		e.Operation = req.op.name
	}
	return e
}

// name returns the name of the request's operation, or else its method.
func (req *request) name() string {
	if req.op == nil {
		return req.Method
	}
	return req.op.name
}

// changesObject reports whether the request would change an object's bytes or attributes. An unknown
// request for an object may do so.
func (req *request) changesObject() bool {
	switch req.name() {
	case "DeleteObjects", "PostObject":
		return true
	case "AbortMultipartUpload", "RestoreObject", "SelectObjectContent":
		return false
	}
	return req.key != "" && slices.Contains([]string{http.MethodPut, http.MethodPost, http.MethodDelete}, req.Method)
}

// listsObjects reports whether the request lists a bucket's objects, or their versions.
func (req *request) listsObjects() bool {
	return strings.HasPrefix(req.name(), "ListObject") && req.key == ""
}

// maxBucketName is the length of the longest name that any store allows.
const maxBucketName = 255

// meantForS3 reports whether a program intended the request for its store. Whatever else reaches
// the port, such as a port scan or a request for another service, must not fail the job.
func (g *Gateway) meantForS3(req *request) bool {
	if _, served := g.o.Buckets[req.bucket]; served {
		return true
	}
	signature := cmp.Or(req.Header.Get("Authorization"), req.query.Get("X-Amz-Credential"))
	version2 := strings.HasPrefix(signature, "AWS ") || req.query.Has("AWSAccessKeyId")
	return len(req.bucket) <= maxBucketName && (version2 || strings.Contains(signature, "/s3/aws4_request"))
}

// readKeys finds the keys of a request that has them in its body, and was refused before the body
// was read. Only a refusal that has a key can be cleared by a later write.
func (req *request) readKeys() {
	name := req.name()
	if (name != "DeleteObjects" && name != "PostObject") || req.keys != nil || req.Body == nil {
		return
	}
	_ = http.NewResponseController(req.w).SetReadDeadline(time.Now().Add(drainTime))
	body := io.LimitReader(req.Body, maxDocument)
	var doc xmlDelete
	switch {
	case name == "PostObject":
		req.keys = keyOfForm(req.Header, body)
	case xml.NewDecoder(body).Decode(&doc) == nil && len(doc.Objects) <= maxDeletes:
		req.keys = doc.keys()
	}
}

// keyOfForm returns the key of a form upload, or nothing if it can't be read.
func keyOfForm(h http.Header, body io.Reader) []string {
	form, err := (&http.Request{Header: h, Body: io.NopCloser(body)}).MultipartReader()
	if err != nil {
		return nil
	}
	var key []byte
	for {
		field, err := form.NextPart()
		if err != nil {
			return nil
		}
		switch strings.ToLower(field.FormName()) {
		case "key":
			key, _ = io.ReadAll(io.LimitReader(field, engine.MaxKey)) // the next field has the error too
		case "file": // it comes last
			return []string{strings.ReplaceAll(string(key), "${filename}", field.FileName())}
		}
	}
}

// turnedAway notes a request that has ended with the error r.
func (g *Gateway) turnedAway(req *request, r *refusal) {
	if !g.meantForS3(req) || req.reported {
		return
	}
	// A listing does not count, since nothing shows whether writes would have followed.
	if r.guarded && req.listsObjects() {
		g.warn(req, "a listing was refused, so a sync that needs it copies nothing",
			"bucket", req.bucket, "prefix", req.query.Get("prefix"), "code", r.code, "reason", r.message)
	}
	if !req.changesObject() {
		return
	}
	if len(req.keys) == 0 {
		g.report(req, req.key, r)
	}
	for _, key := range req.keys {
		if key != "" {
			g.report(req, key, r)
		}
	}
}

// createReadOnly handles CreateBucket for a read-only bucket. Many programs start with that
// request. If the bucket exists, they continue and their writes are refused. If not, they never
// send those writes, so this request is reported as refused instead.
func (g *Gateway) createReadOnly(req *request) error {
	resp, err := g.forward(req, http.MethodHead, nil)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if isTransient(resp.StatusCode) {
		return s3Error(http.StatusServiceUnavailable, "ServiceUnavailable", "the store gave status %d when it was asked whether the bucket exists", resp.StatusCode)
	}
	if resp.StatusCode != http.StatusNotFound {
		return errBucketExists
	}
	err = g.unguarded(req.bucket, "")
	g.report(req, "", g.responseFor(req, err))
	return err
}
