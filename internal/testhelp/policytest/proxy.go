package policytest

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// A Proxy is an S3 endpoint that enforces bucket policies in front of a server that does
// not support them. Denied requests get 403 AccessDenied; all others pass through
// unchanged, including the signature.
//
// The proxy only denies; granting access is up to the server.
type Proxy struct {
	// URL is the proxy's endpoint, which forwards to the server.
	URL string

	policies   []*Policy
	principals map[string]string

	mu     sync.Mutex
	denied []string
	asked  []string
}

// NewProxy runs a Proxy in front of the server at target, until the test ends, with the
// policies of one or more buckets. principals maps access keys to ARNs; other keys are
// unknown callers.
func NewProxy(t testing.TB, target string, principals map[string]string, policies ...[]byte) *Proxy {
	t.Helper()
	to, err := url.Parse(target)
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{principals: principals}
	for _, text := range policies {
		policy, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		p.policies = append(p.policies, policy)
	}
	through := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = to.Scheme
			r.Out.URL.Host = to.Host
			r.Out.Host = r.In.Host // it is signed
			if _, ok := r.In.Header["User-Agent"]; !ok {
				r.Out.Header["User-Agent"] = nil
			}
		},
		Transport:     &http.Transport{DisableCompression: true},
		FlushInterval: -1,
	}
	s := loopback.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if action, sid := p.denies(r); sid != "" {
			refuse(w, r, action, sid)
			return
		}
		through.ServeHTTP(w, r)
	}))
	// The store test needs an endpoint that drops a request whose body has stalled.
	s.Config.ReadTimeout, s.Config.IdleTimeout = 40*time.Second, time.Hour
	s.Start()
	t.Cleanup(s.Close)
	p.URL = s.URL
	return p
}

// Denied returns the denials so far: the action, the resource and the denying statement.
func (p *Proxy) Denied() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.denied)
}

// Actions returns the requested actions, without duplicates.
func (p *Proxy) Actions() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.asked)
}

func (p *Proxy) denies(r *http.Request) (action, sid string) {
	for _, q := range Requests(r) {
		q.Principal = p.principals[accessKey(r)]
		d, sid := Decide(q, p.policies...)
		p.mu.Lock()
		if !slices.Contains(p.asked, q.Action) {
			p.asked = append(p.asked, q.Action)
		}
		if d == Denied {
			p.denied = append(p.denied, q.Action+" "+q.Resource+" "+sid)
		}
		p.mu.Unlock()
		if d == Denied {
			return q.Action, sid
		}
	}
	return "", ""
}

// accessKey returns the access key that signed r.
func accessKey(r *http.Request) string {
	_, rest, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	if rest == "" {
		rest = r.URL.Query().Get("X-Amz-Credential")
	}
	key, _, _ := strings.Cut(rest, "/")
	return key
}

// Requests returns what a path-style request asks S3 for: an action on a resource, or one
// action per object for a batch delete. It keeps the body readable.
func Requests(r *http.Request) []Request {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	resource := "arn:aws:s3:::" + bucket
	q := r.URL.Query()
	if key == "" {
		return bucketRequests(r, resource, q)
	}
	resource += "/" + key
	one := Request{Resource: resource, Context: map[string][]string{}}
	for _, header := range []string{"If-Match", "If-None-Match", "x-amz-copy-source"} {
		if v := r.Header.Get(header); v != "" && (r.Method == http.MethodPut || r.Method == http.MethodPost) {
			one.Context["s3:"+strings.ToLower(header)] = []string{v}
		}
	}
	creates := "true"
	version := ""
	if q.Has("versionId") {
		version = "Version"
	}
	switch has := q.Has; {
	case has("tagging"):
		one.Action = "s3:" + verb(r) + "Object" + version + "Tagging"
	case has("acl"):
		one.Action = "s3:" + verb(r) + "Object" + version + "Acl"
	case has("retention"):
		one.Action = "s3:" + verb(r) + "ObjectRetention"
	case has("legal-hold"):
		one.Action = "s3:" + verb(r) + "ObjectLegalHold"
	case has("encryption"):
		one.Action = "s3:UpdateObjectEncryption"
	case r.Method == http.MethodPut && has("uploadId"), r.Method == http.MethodPost && has("uploads"):
		one.Action = "s3:PutObject"
		creates = "false"
	case r.Method == http.MethodPut, r.Method == http.MethodPost && has("uploadId"):
		one.Action = "s3:PutObject"
	case r.Method == http.MethodDelete && has("uploadId"):
		one.Action = "s3:AbortMultipartUpload"
	case has("uploadId"):
		one.Action = "s3:ListMultipartUploadParts"
	default:
		one.Action = "s3:" + verb(r) + "Object" + version
	}
	all := []Request{one}
	if one.Action == "s3:PutObject" {
		one.Context["s3:ObjectCreationOperation"] = []string{creates}
		for _, h := range [][2]string{
			{"x-amz-object-lock-mode", "s3:PutObjectRetention"}, {"x-amz-tagging", "s3:PutObjectTagging"}, {"x-amz-acl", "s3:PutObjectAcl"},
		} {
			if r.Header.Get(h[0]) != "" {
				all = append(all, Request{Action: h[1], Resource: resource})
			}
		}
		if source := r.Header.Get("x-amz-copy-source"); source != "" {
			all = append(all, sourceRequest(source))
		}
	}
	return all
}

// sourceRequest is the read that a copy makes of its source.
func sourceRequest(source string) Request {
	name, query, _ := strings.Cut(strings.TrimPrefix(source, "/"), "?")
	name, _ = url.PathUnescape(name) // the server rejects a malformed name
	r := Request{Action: "s3:GetObject", Resource: "arn:aws:s3:::" + name}
	if strings.HasPrefix(query, "versionId=") {
		r.Action = "s3:GetObjectVersion"
	}
	return r
}

// verb is how the actions for r's method begin.
func verb(r *http.Request) string {
	return cmp.Or(map[string]string{http.MethodPut: "Put", http.MethodDelete: "Delete"}[r.Method], "Get")
}

// settings maps the query name of each bucket setting to the suffix of its actions.
var settings = map[string]string{
	"policy": "BucketPolicy", "lifecycle": "LifecycleConfiguration", "replication": "ReplicationConfiguration",
	"versioning": "BucketVersioning", "encryption": "EncryptionConfiguration", "object-lock": "BucketObjectLockConfiguration",
	"location": "BucketLocation", "tagging": "BucketTagging", "notification": "BucketNotification",
}

func bucketRequests(r *http.Request, resource string, q url.Values) []Request {
	if r.Method == http.MethodPost && q.Has("delete") {
		return deletes(r, resource)
	}
	verb := verb(r)
	for name, ends := range settings {
		if !q.Has(name) {
			continue
		}
		if verb == "Delete" && ends != "BucketPolicy" {
			verb = "Put" // one permission for both
		}
		return []Request{{Action: "s3:" + verb + ends, Resource: resource}}
	}
	switch {
	case r.Method == http.MethodPost:
		// A form upload has its key in the body and can't carry a condition.
		return []Request{{Action: "s3:PutObject", Resource: resource + "/", Context: map[string][]string{"s3:ObjectCreationOperation": {"true"}}}}
	case verb == "Put":
		return []Request{{Action: "s3:CreateBucket", Resource: resource}}
	case verb == "Delete":
		return []Request{{Action: "s3:DeleteBucket", Resource: resource}}
	case q.Has("versions"):
		return []Request{{Action: "s3:ListBucketVersions", Resource: resource}}
	case q.Has("uploads"):
		return []Request{{Action: "s3:ListBucketMultipartUploads", Resource: resource}}
	}
	return []Request{{Action: "s3:ListBucket", Resource: resource}}
}

// deletes reads the body of a batch delete. S3 decides per object; the proxy allows all or none.
func deletes(r *http.Request, resource string) []Request {
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	var doc struct {
		Object []struct{ Key, VersionId string } //nolint:revive // as S3 spells it
	}
	if err != nil || xml.Unmarshal(body, &doc) != nil {
		return []Request{{Action: "s3:DeleteObject", Resource: resource + "/"}}
	}
	var all []Request
	for _, o := range doc.Object {
		action := "s3:DeleteObject"
		if o.VersionId != "" {
			action = "s3:DeleteObjectVersion"
		}
		all = append(all, Request{Action: action, Resource: resource + "/" + o.Key})
	}
	return all
}

// refuse sends S3's response to a request that a policy denies.
func refuse(w http.ResponseWriter, r *http.Request, action, sid string) {
	_, _ = io.Copy(io.Discard, r.Body) // a client that is still sending might miss the response
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(http.StatusForbidden)
	if r.Method != http.MethodHead {
		fmt.Fprintf(w, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<Error><Code>AccessDenied</Code>"+
			"<Message>User is not authorized to perform: %s with an explicit deny in a resource-based policy (%s)</Message></Error>", action, sid)
	}
}
