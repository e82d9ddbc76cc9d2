package s3store_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

// onInput returns middleware that changes a field of every input that has it.
func onInput(field string, change func(reflect.Value)) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc(field, func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			if f := reflect.ValueOf(in.Parameters).Elem().FieldByName(field); f.IsValid() {
				change(f)
			}
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
	}
}

// onHeader returns middleware that changes the request's headers at the end of the Finalize step, or just
// before the request is signed.
func onHeader(afterSigning bool, change func(http.Header)) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		m := middleware.FinalizeMiddlewareFunc("own", func(
			ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler,
		) (middleware.FinalizeOutput, middleware.Metadata, error) {
			change(in.Request.(*smithyhttp.Request).Header)
			return next.HandleFinalize(ctx, in)
		})
		if afterSigning {
			return stack.Finalize.Add(m, middleware.After)
		}
		return stack.Finalize.Insert(m, "Signing", middleware.Before)
	}
}

// compliant returns a client whose writes all succeed, and a function that returns its last request.
func compliant(own ...func(*middleware.Stack) error) (*s3.Client, func() *http.Request) {
	var last *http.Request
	o := scriptedClient(nil, own...).Options()
	o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) {
		last = r.Clone(r.Context())
		if r.Body != nil {
			body, _ := io.ReadAll(r.Body)
			last.Body = io.NopCloser(bytes.NewReader(body))
		}
		return &http.Response{
			StatusCode: http.StatusOK, Header: http.Header{"Etag": {`"e2"`}}, Request: r,
			Body: io.NopCloser(strings.NewReader(`<Result><UploadId>u</UploadId><ETag>"e2"</ETag></Result>`)),
		}, nil
	})
	return s3.New(o), func() *http.Request { return last }
}

// isSigned reports whether the signature of r covers a header.
func isSigned(r *http.Request, header string) bool {
	_, names, _ := strings.Cut(r.Header.Get("Authorization"), "SignedHeaders=")
	names, _, _ = strings.Cut(names, ",")
	return slices.Contains(strings.Split(names+r.URL.Query().Get("X-Amz-SignedHeaders"), ";"), strings.ToLower(header))
}

// everyWrite makes each kind of write, and calls check with the headers on which that write depends.
func everyWrite(t *testing.T, s *s3store.AWSAdapter, check func(name string, want map[string]string)) {
	t.Helper()
	ctx := t.Context()
	done := func(name string, err error, want map[string]string) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		check(name, want)
	}
	metadata := map[string]string{engine.RecordKey: "record", "fence-position": "7", "theirs": "x"}
	h := engine.Headers{Metadata: metadata}
	ours := func(more ...string) map[string]string {
		want := map[string]string{"X-Amz-Meta-Fence-Token": "record", "X-Amz-Meta-Fence-Position": "7"}
		for pair := range slices.Chunk(more, 2) {
			want[pair[0]] = pair[1]
		}
		return want
	}
	for name, l := range map[string]engine.Limit{"": {}, "limited ": longAgo} {
		_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent().Within(l), Headers: h})
		done(name+"create", err, ours("If-None-Match", "*"))
		_, err = s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfMatch(`"e1"`).Within(l), Headers: h})
		done(name+"replace", err, ours("If-Match", `"e1"`))
		for header, c := range map[[2]string]engine.Condition{{"If-None-Match", "*"}: engine.IfAbsent(), {"If-Match", `"e1"`}: engine.IfMatch(`"e1"`)} {
			_, err = s.CompleteUpload(ctx, upload, engine.CompleteRequest{Condition: c.Within(l), Parts: []engine.Part{{Number: 1, ETag: `"p"`}}})
			done(name+"completion", err, map[string]string{header[0]: header[1]})
		}
	}
	_, err := s.Put(ctx, ".s3fence/counter", engine.PutRequest{Condition: engine.IfMatch(`"e1"`)})
	done("counter", err, map[string]string{"If-Match": `"e1"`})
	_, err = s.Put(ctx, "root/.s3fence/marker", engine.PutRequest{Condition: engine.IfAbsent(), Headers: engine.Headers{Metadata: map[string]string{"tested": "no"}}})
	done("marker", err, map[string]string{"X-Amz-Meta-Tested": "no"})
	_, err = s.CreateUpload(ctx, "k", engine.UploadRequest{Headers: h})
	done("upload", err, ours())
	_, err = s.CopyPart(ctx, upload, 1, engine.CopySource{Key: "from", ETag: `"e1"`})
	done("copy", err, map[string]string{"X-Amz-Copy-Source-If-Match": `"e1"`})
	_, err = s.DeleteWithin(ctx, "k", engine.DeleteRequest{Limit: longAgo, ETag: `"e1"`})
	done("delete", err, map[string]string{"If-Match": `"e1"`})
	if len(metadata) != 3 || metadata[engine.RecordKey] != "record" {
		t.Errorf("the caller's metadata became %v", metadata)
	}
}

func TestMiddlewareCannotRemoveTheGuard(t *testing.T) {
	strip := func(h http.Header) {
		for name := range h {
			if strings.HasPrefix(name, "X-Amz-Meta-") || strings.Contains(name, "If-") {
				delete(h, name)
			}
		}
	}
	type options = []func(*middleware.Stack) error
	for name, own := range map[string]options{
		"assigns metadata": {onInput("Metadata", func(f reflect.Value) { f.Set(reflect.ValueOf(map[string]string{"team": "a"})) })},
		"mutates metadata": {onInput("Metadata", func(f reflect.Value) {
			clear(f.Interface().(map[string]string))
		})},
		"clears conditions": {
			onInput("IfMatch", reflect.Value.SetZero), onInput("IfNoneMatch", reflect.Value.SetZero), onInput("CopySourceIfMatch", reflect.Value.SetZero),
		},
		"strips before signing": {onHeader(false, strip)},
		"strips after signing":  {onHeader(true, strip)},
		"strips last": {lastStep(func(r *smithyhttp.Request) error {
			strip(r.Header)
			return nil
		})},
	} {
		t.Run(name, func(t *testing.T) {
			c, last := compliant(own...)
			everyWrite(t, s3store.NewAWSAdapter(c, "bucket", nil), func(write string, want map[string]string) {
				r := last()
				for header, value := range want {
					got := slices.Concat(r.Header[header], r.Header[strings.ToLower(header)])
					if !slices.Equal(got, []string{value}) || !isSigned(r, header) {
						t.Errorf("%s: %s is %q, signed: %t", write, header, got, isSigned(r, header))
					}
				}
			})
		})
	}
}

func TestMiddlewareCannotChangeTheGuard(t *testing.T) {
	h := engine.Headers{Metadata: map[string]string{engine.RecordKey: "record"}}
	other := func(f reflect.Value) { f.Set(reflect.ValueOf(new(`"other"`))) }
	put := func(s *s3store.AWSAdapter) error {
		_, err := s.Put(t.Context(), "k", engine.PutRequest{Condition: engine.IfMatch(`"e1"`).Within(longAgo), Headers: h})
		return err
	}
	encode := onInput("Metadata", func(f reflect.Value) { f.Interface().(map[string]string)[engine.RecordKey] = "cmVjb3Jk" })
	for name, c := range map[string]struct {
		own   func(*middleware.Stack) error
		write func(*s3store.AWSAdapter) error
	}{
		"an encoded record":    {encode, put},
		"a second record":      {onHeader(false, func(h http.Header) { h["x-amz-meta-fence-token"] = []string{"other"} }), put},
		"any ETag":             {smithyhttp.SetHeaderValue("If-Match", "*"), put},
		"an ETag, once signed": {onHeader(true, func(h http.Header) { h.Set("If-Match", `"other"`) }), put},
		"an upload's record": {encode, func(s *s3store.AWSAdapter) error {
			_, err := s.CreateUpload(t.Context(), "k", engine.UploadRequest{Headers: h})
			return err
		}},
		"a completion's ETag": {onInput("IfMatch", other), func(s *s3store.AWSAdapter) error { return complete(t.Context(), s) }},
		"a source's ETag": {onInput("CopySourceIfMatch", other), func(s *s3store.AWSAdapter) error {
			_, err := s.CopyPart(t.Context(), upload, 1, engine.CopySource{Key: "from", ETag: `"e1"`})
			return err
		}},
		"a delete's ETag": {onInput("IfMatch", other), func(s *s3store.AWSAdapter) error {
			_, err := s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{Limit: longAgo, ETag: `"e1"`})
			return err
		}},
	} {
		store := script(stored)
		err := c.write(s3store.NewAWSAdapter(scriptedClient(store, c.own), "bucket", nil))
		only(t, name, err, engine.ErrRejected)
		if contains(t, err, "middleware has changed"); len(store.requests) > 0 {
			t.Errorf("%s: sent %s", name, store.methods())
		}
	}
}

func TestOtherChangesOfAWriteAreKept(t *testing.T) {
	c, last := compliant(
		onInput("Metadata", func(f reflect.Value) { f.Set(reflect.ValueOf(map[string]string{"team": "a"})) }),
		onInput("IfMatch", func(f reflect.Value) { f.Set(reflect.ValueOf(new("e1"))) }), // as old versions of Ceph need it
	)
	_, err := s3store.NewAWSAdapter(c, "bucket", nil).Put(t.Context(), "k", engine.PutRequest{
		Condition: engine.IfMatch(`"e1"`), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: "record", "private": "x"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for header, want := range map[string]string{"X-Amz-Meta-Fence-Token": "record", "X-Amz-Meta-Team": "a", "X-Amz-Meta-Private": "", "If-Match": "e1"} {
		if got := last().Header.Get(header); got != want {
			t.Errorf("%s is %q, want %q", header, got, want)
		}
	}
}

// A request that is sent again in another form does not start from what middleware did to the first.
func TestMiddlewareAndASecondAttempt(t *testing.T) {
	store := script(reply{status: 400, code: "InvalidRequest", message: "Content-MD5 is required"}, stored)
	c := scriptedClient(store, onInput("Metadata", reflect.Value.Clear))
	_, err := s3store.NewAWSAdapter(c, "bucket", nil).Put(t.Context(), "k", engine.PutRequest{
		Condition: engine.IfAbsent(), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: "record"}},
	})
	if err != nil || store.methods() != "PUT PUT" || store.requests[1].Header.Get("X-Amz-Meta-Fence-Token") != "record" {
		t.Errorf("%v after %q", err, store.methods())
	}
}

// A change of tags or of the ACL gets the headers of the client's middleware, and keeps its body and its limit.
func TestChangeRunsMiddleware(t *testing.T) {
	const tags = `<Tagging><TagSet><Tag><Key>n</Key><Value>1</Value></Tag></TagSet></Tagging>`
	for operation, target := range map[string][2]string{
		"PutObjectTagging": {"PUT", "tagging"}, "DeleteObjectTagging": {"DELETE", "tagging"}, "PutObjectAcl": {"PUT", "acl"},
	} {
		var seen string
		c, last := compliant(
			func(stack *middleware.Stack) error { return smithyhttp.AddHeaderValue("Proxy-Key", stack.ID())(stack) },
			onInput("Tagging", func(f reflect.Value) {
				seen = f.Elem().FieldByName("TagSet").Index(0).FieldByName("Key").Elem().String()
			}),
		)
		r, _ := http.NewRequestWithContext(t.Context(), target[0], "/k?"+target[1], strings.NewReader(tags))
		if _, err := s3store.NewForwarder(c, "bucket", nil).Within(r, longAgo); err != nil {
			t.Fatal(err)
		}
		sent := last()
		body, _ := io.ReadAll(sent.Body)
		if sent.Header.Get("Proxy-Key") != operation || isSigned(sent, "Proxy-Key") || acted(sent) != "" || string(body) != tags || sent.URL.Query().Get("X-Amz-Expires") != "35" {
			t.Errorf("%s: sent %s with %v", operation, body, sent.Header)
		}
		if (seen == "n") != (operation == "PutObjectTagging") || len(r.Header) > 0 {
			t.Errorf("%s: the middleware saw the tag %q, and the caller's headers became %v", operation, seen, r.Header)
		}
	}
}

// Whatever middleware does, a change is sent at most once, and its result is the store's.
func TestMiddlewareAroundAChange(t *testing.T) {
	for name, c := range map[string]struct {
		calls   int
		err     error
		methods string
		want    error
	}{
		"refuses":     {0, errors.New("over the quota"), "", engine.ErrNotSent},
		"repeats":     {2, nil, "PUT", engine.ErrDenied},
		"fails later": {1, errors.New("no audit log"), "PUT", engine.ErrDenied},
	} {
		store := script(denial)
		client := scriptedClient(store, func(stack *middleware.Stack) error {
			return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("own", func(
				ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
			) (middleware.InitializeOutput, middleware.Metadata, error) {
				for range c.calls {
					next.HandleInitialize(ctx, in)
				}
				return middleware.InitializeOutput{Result: &s3.PutObjectTaggingOutput{}}, middleware.Metadata{}, c.err
			}), middleware.Before)
		})
		_, err := s3store.NewForwarder(client, "bucket", nil).Within(retag(t), longAgo)
		if only(t, name, err, c.want); store.methods() != c.methods {
			t.Errorf("%s: sent %q", name, store.methods())
		}
	}
}

func TestForwardedSignatureOmitsWhatProxiesChange(t *testing.T) {
	c, last := compliant()
	f := s3store.NewForwarder(c, "bucket", nil)
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "/k", nil)
	r.Header = http.Header{"Proxy-Key": {"1"}, "If-Match": {`"e"`}, "Range": {"bytes=0-1"}}
	for name, send := range map[string]func(*http.Request) (*http.Response, error){"a read": f.RoundTrip, "ListBuckets": f.ListBuckets} {
		if _, err := send(r); err != nil {
			t.Fatal(err)
		}
		sent := last()
		if sent.Header.Get("Accept-Encoding") != "identity" || isSigned(sent, "Accept-Encoding") || sent.Header.Get("Proxy-Key") != "1" || isSigned(sent, "Proxy-Key") ||
			(name == "a read" && (!isSigned(sent, "If-Match") || !isSigned(sent, "Range"))) {
			t.Errorf("%s has %v", name, sent.Header)
		}
	}
}
