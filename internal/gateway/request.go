package gateway

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/gateway/internal/wire"
)

// A request is an HTTP request that the Gateway is handling.
type request struct {
	*http.Request
	w           *writer
	signed      *wire.Signed
	bucket, key string
	backend     backend // the Bucket that the bucket field names
	query       url.Values
	op          *operation
	// upload is the id of the upload that query names, once it is known not to be a newer owner's.
	upload string
	// received counts the body bytes read. It is atomic because the Guard may leave a read running.
	received atomic.Int64
	// due is the deadline of a read of the body that is under way or has timed out.
	due atomic.Pointer[time.Time]

	// reported is set if the handler reports refused keys itself.
	reported bool
	// keys are those that the body names.
	keys []string

	mu    sync.Mutex
	event Event
}

// note records something for the request's Event.
func (req *request) note(change func(*Event)) {
	req.mu.Lock()
	defer req.mu.Unlock()
	change(&req.event)
}

// changes reports whether the request would change anything.
func (req *request) changes() bool {
	return req.Method != http.MethodGet && req.Method != http.MethodHead
}

// level is the kind of resource that a request addresses.
type level int

const (
	service level = iota
	ofBucket
	ofObject
)

func (req *request) level() level {
	switch {
	case req.key != "":
		return ofObject
	case req.bucket != "":
		return ofBucket
	}
	return service
}

// parse extracts the bucket and key. The bucket is in the path, unless the host names one.
func (req *request) parse(ofHost string) error {
	var err error
	if req.query, err = url.ParseQuery(req.URL.RawQuery); err != nil {
		return s3Error(http.StatusBadRequest, "InvalidURI", "the query can't be read")
	}
	maps.DeleteFunc(req.query, func(name string, _ []string) bool { return isIgnored(name) })
	req.bucket = ofHost
	req.key = strings.TrimPrefix(req.URL.Path, "/")
	if ofHost == "" {
		req.bucket, req.key, _ = strings.Cut(req.key, "/")
	}
	switch {
	case req.key == "":
		return nil
	case req.bucket == "":
		return s3Error(http.StatusBadRequest, "InvalidBucketName", "the path %q has no bucket", req.URL.Path)
	}
	return engine.CheckKey(req.key)
}

// isIgnored reports whether S3 only logs a query parameter, such as the x-id that SDKs add. Another store might act on
// such a parameter, so it is never forwarded.
func isIgnored(name string) bool {
	return strings.HasPrefix(strings.ToLower(name), "x-") && !isAmz(name)
}

// isAmz reports whether a header or a query parameter is one of S3's x-amz-* options.
func isAmz(name string) bool { return strings.HasPrefix(strings.ToLower(name), "x-amz-") }

// An operation is a request that S3 has a name for.
type operation struct {
	name   string
	level  level
	method string
	// sub are the required parameters that distinguish the operation from others with the
	// same method.
	sub []string
	// with are its optional parameters. A trailing * matches any suffix.
	with []string
	// header, if set, names a required header, which may be empty.
	header string
	serve  func(*Gateway, *writer, *request) error
	// write means that it writes objects. routine marks a change that an exclusive scope allows
	// although bucket changes are not.
	write, routine bool
	// own marks an operation other than a write that the gateway handles itself, so the
	// store does not see the request's headers.
	own bool
	// does is its description in the documentation's table.
	does string
}

// find returns the request's operation, or nil if none matches. If two match, the one that
// requires a header wins.
func (req *request) find() *operation {
	var found *operation
	for i := range operations {
		if o := &operations[i]; o.level == req.level() && o.method == req.Method && req.matches(o) && (found == nil || o.header != "") {
			found = o
		}
	}
	return found
}

// matches reports whether the request has all that o requires, and no parameter that o lacks.
func (req *request) matches(o *operation) bool {
	for _, s := range o.sub {
		name, value, valued := strings.Cut(s, "=")
		if !req.query.Has(name) || (valued && req.query.Get(name) != value) {
			return false
		}
	}
	for name := range req.query {
		if !o.takes(name) {
			return false
		}
	}
	return o.header == "" || req.Header[o.header] != nil
}

// takes reports whether the operation accepts this parameter. All operations accept the
// signature's parameters, and those that stand for headers.
func (o *operation) takes(name string) bool {
	if isAmz(name) {
		return true
	}
	for _, s := range slices.Concat(o.sub, o.with) {
		s, _, _ = strings.Cut(s, "=")
		if prefix, any := strings.CutSuffix(s, "*"); s == name || (any && strings.HasPrefix(name, prefix)) {
			return true
		}
	}
	return false
}

// parameters names the query's parameters, without their values.
func (req *request) parameters() string {
	names := make([]string, 0, len(req.query))
	for name := range req.query {
		if len(name) > 40 {
			name = name[:40] + "..."
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return cmp.Or(strings.Join(names, ", "), "none")
}
