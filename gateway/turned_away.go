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

	"github.com/s3fence/s3fence/gateway/internal/calls"
	"github.com/s3fence/s3fence/guard"
)

// An ownFailure is an error that the program's request would not have had if it had been
// sent directly to the store.
type ownFailure struct{ error }

func (e ownFailure) Unwrap() error { return e.error }

// ownCauses make a write fail only because it is guarded: the Guard's own condition or time limit
// has not held, however often it tried, or this process can open no more connections.
var ownCauses = []error{calls.ErrContended, guard.ErrConflict, guard.ErrExpired, guard.ErrNotYetValid, syscall.EMFILE}

// failedHere reports whether a request has failed in the gateway, and not in the program or in the store.
func failedHere(err error) bool {
	if r, ok := errors.AsType[*refusal](err); ok && r.guarded { // even if the write's outcome is in doubt
		return true
	}
	return errors.As(err, new(ownFailure)) || slices.ContainsFunc(ownCauses, func(cause error) bool { return errors.Is(err, cause) })
}

// Identify returns an Event with the Operation, Bucket and Key of a request. Write is set if the
// request would change an object. It reads no body and verifies no signature. It is for a handler
// that refuses requests before they reach the Gateway.
func (g *Gateway) Identify(r *http.Request) Event {
	q := &request{Request: r}
	if q.parse(g.bucketOfHost(r.Host)) != nil {
		return Event{}
	}
	q.op = q.find()
	e := Event{Bucket: q.bucket, Key: q.key, Write: q.changesObject()}
	if q.op != nil {
		e.Operation = q.op.name
	}
	return e
}

// name returns the name of the request's operation, or else its method.
func (q *request) name() string {
	if q.op == nil {
		return q.Method
	}
	return q.op.name
}

// changesObject reports whether the request would change an object's bytes or attributes. An unknown
// request for an object may do so.
func (q *request) changesObject() bool {
	switch q.name() {
	case "DeleteObjects", "PostObject":
		return true
	case "AbortMultipartUpload", "RestoreObject", "SelectObjectContent":
		return false
	}
	return q.key != "" && slices.Contains([]string{http.MethodPut, http.MethodPost, http.MethodDelete}, q.Method)
}

// maxBucketName is the length of the longest name that any store allows.
const maxBucketName = 255

// meantForS3 reports whether a program intended the request for its store. Whatever else reaches
// the port, such as a port scan or a request for another service, must not fail the job.
func (g *Gateway) meantForS3(q *request) bool {
	if _, served := g.o.Buckets[q.bucket]; served {
		return true
	}
	signature := cmp.Or(q.Header.Get("Authorization"), q.query.Get("X-Amz-Credential"))
	version2 := strings.HasPrefix(signature, "AWS ") || q.query.Has("AWSAccessKeyId")
	return len(q.bucket) <= maxBucketName && (version2 || strings.Contains(signature, "/s3/aws4_request"))
}

// readKeys finds the keys of a request that has them in its body, and was refused before the body
// was read. Only a refusal that has a key can be cleared by a later write.
func (q *request) readKeys() {
	name := q.name()
	if (name != "DeleteObjects" && name != "PostObject") || q.keys != nil || q.Body == nil {
		return
	}
	_ = http.NewResponseController(q.w).SetReadDeadline(time.Now().Add(drainTime))
	body := io.LimitReader(q.Body, maxDocument)
	var doc xmlDelete
	switch {
	case name == "PostObject":
		q.keys = keyOfForm(q.Header, body)
	case xml.NewDecoder(body).Decode(&doc) == nil && len(doc.Objects) <= maxDeletes:
		q.keys = doc.keys()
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
			key, _ = io.ReadAll(io.LimitReader(field, guard.MaxKey)) // the next field has the error too
		case "file": // it comes last
			return []string{strings.ReplaceAll(string(key), "${filename}", field.FileName())}
		}
	}
}

// turnedAway notes a request that has ended with the error r.
func (g *Gateway) turnedAway(q *request, r *refusal) {
	if !g.meantForS3(q) || q.reported {
		return
	}
	// A listing does not count, since nothing shows whether writes would have followed.
	if r.guarded && strings.HasPrefix(q.name(), "ListObject") && q.key == "" {
		g.warn(q, "a listing was refused, so a sync that needs it copies nothing",
			"bucket", q.bucket, "prefix", q.query.Get("prefix"), "code", r.code, "reason", r.message)
	}
	if !q.changesObject() {
		return
	}
	if len(q.keys) == 0 {
		g.report(q, q.key, r)
	}
	for _, key := range q.keys {
		if key != "" {
			g.report(q, key, r)
		}
	}
}

// createReadOnly handles CreateBucket for a read-only bucket. Many programs start with that
// request. If the bucket exists, they continue and their writes are refused. If not, they never
// send those writes, so this request is reported as refused instead.
func (g *Gateway) createReadOnly(q *request) error {
	resp, err := g.forward(q, http.MethodHead, nil)
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	if resp.StatusCode >= http.StatusInternalServerError {
		return refused(http.StatusServiceUnavailable, "ServiceUnavailable", "the store gave status %d when it was asked whether the bucket exists", resp.StatusCode)
	}
	if resp.StatusCode != http.StatusNotFound {
		return errBucketExists
	}
	err = g.unguarded(q.bucket, "")
	g.report(q, "", g.explain(q, err))
	return err
}
