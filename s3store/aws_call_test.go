package s3store_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/s3store"
)

func putWithin(ctx context.Context, s engine.Store) error {
	_, err := s.Put(ctx, "k", engine.PutRequest{Condition: engine.IfAbsent().Within(longAgo), Body: engine.Bytes([]byte("body"))})
	return err
}

// lastStep is middleware that sees the request just before it is sent, and may stop it.
func lastStep(see func(*smithyhttp.Request) error) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		return stack.Deserialize.Add(middleware.DeserializeMiddlewareFunc("own", func(
			ctx context.Context, in middleware.DeserializeInput, next middleware.DeserializeHandler,
		) (middleware.DeserializeOutput, middleware.Metadata, error) {
			if err := see(in.Request.(*smithyhttp.Request)); err != nil {
				return middleware.DeserializeOutput{}, middleware.Metadata{}, err
			}
			return next.HandleDeserialize(ctx, in)
		}), middleware.After)
	}
}

func TestStoppedByMiddlewareIsNotSent(t *testing.T) {
	c := scriptedClient(script(stored), lastStep(func(*smithyhttp.Request) error { return errors.New("over the quota") }))
	if err := create(t.Context(), s3store.NewAWSAdapter(c, "bucket", nil)); !errors.Is(err, engine.ErrNotSent) {
		t.Error(err)
	}
}

// What the SDK may log of a time-limited request must not be a valid request without the limit.
func TestSDKComputesNoSignatureOfItsOwn(t *testing.T) {
	var seen http.Header
	c := scriptedClient(script(stored), lastStep(func(r *smithyhttp.Request) error { seen = r.Header.Clone(); return nil }))
	if err := putWithin(t.Context(), s3store.NewAWSAdapter(c, "bucket", nil)); err != nil {
		t.Fatal(err)
	}
	day, _, _ := strings.Cut(seen.Get("X-Amz-Date"), "T")
	if got, want := seen.Get("Authorization"), "AWS4-HMAC-SHA256 Credential=AKIATEST/"+day+"/us-east-1/s3/aws4_request"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A minio-go client without our transport gets one harmless request, and never the write.
func TestMinIOWithoutTheTransport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // minio-go pauses after a failure
		for _, c := range []struct {
			name, owner string
			reply       reply
			want        error
			says        string
		}{
			{"a limit", "", stored, engine.ErrUnsupported, "can't be signed with an expiry time"},
			{"denied", "", denial, engine.ErrUnsupported, "can't be signed with an expiry time"},
			{"no answer", "", reply{err: errors.New("no route")}, engine.ErrNotSent, "no route"},
			{"an owner", "111122223333", stored, engine.ErrUnsupported, "can't carry the expected owner"},
		} {
			store := script(c.reply)
			s := client{url: secureURL, transport: store, bare: true, opts: &s3store.Options{ExpectedBucketOwner: c.owner}}.minio(t)
			var err error
			if c.owner == "" {
				_, err = s.DeleteWithin(t.Context(), "k", engine.DeleteRequest{Limit: longAgo})
			} else {
				err = s.Delete(t.Context(), "k")
			}
			only(t, c.name, err, c.want)
			if contains(t, err, c.says); store.methods() != "HEAD" {
				t.Errorf("%s: sent %s", c.name, store.methods())
			}
		}
	})
}

// After a HEAD that names no cause, a GET of one byte of the same version asks for it.
func TestHeadAsksWithAGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // minio-go pauses after a failure
		undated := map[string]string{"Date": ""}
		for _, c := range []struct {
			name string
			get  reply
			want error
		}{
			{"it has a cause", reply{status: 400, code: "ExpiredToken", header: undated}, engine.ErrNotSent},
			{"it succeeds", stored, engine.ErrDenied},
			{"it has no answer", reply{err: errors.New("reset")}, engine.ErrDenied},
		} {
			for _, sdk := range sdks {
				store := script(reply{status: 403, header: undated}, c.get)
				s := sdk.open(client{url: secureURL, transport: store, opts: &s3store.Options{RequestPayer: true}}, t)
				_, err := s.Head(t.Context(), "k", engine.HeadOptions{VersionID: "v1"})
				if only(t, sdk.name+": "+c.name, err, c.want); store.methods() != "HEAD GET" || store.open > 0 {
					t.Fatalf("%s: %s: sent %s, and left %d bodies open", sdk.name, c.name, store.methods(), store.open)
				}
				if r := store.requests[1]; r.Header.Get("Range") != "bytes=0-0" || r.URL.Query().Get("versionId") != "v1" || r.Header.Get("x-amz-request-payer") == "" {
					t.Errorf("%s: %s: sent %s with %v", sdk.name, c.name, r.URL, r.Header)
				}
			}
		}
	})
}

// Some causes of a refused HEAD are plain from its headers.
func TestHeadNeedsNoGet(t *testing.T) {
	for says, header := range map[string]map[string]string{
		"the clock of this machine is wrong": nil,
		"s3:GetObject is not allowed":        {"Date": "", "x-minio-error-code": "AccessDenied"},
		"signed for us-east-1":               {"Date": "", "x-amz-bucket-region": "eu-west-1"},
	} {
		for _, sdk := range sdks {
			store := script(reply{status: 403, header: header})
			_, err := sdk.open(client{url: secureURL, transport: store}, t).Head(t.Context(), "k", engine.HeadOptions{})
			if contains(t, err, says); store.methods() != "HEAD" {
				t.Errorf("%s: %s: sent %s", sdk.name, says, store.methods())
			}
		}
	}
}

// After a time-limited write is denied, two HEADs show whether its query was the reason.
func TestDeniedWriteAsksAboutItsQuery(t *testing.T) {
	for _, sdk := range sdks {
		store := script(denial, stored, reply{status: 403})
		opts := &s3store.Options{RequestPayer: true}
		err := putWithin(t.Context(), sdk.open(client{url: secureURL, transport: store, opts: opts}, t))
		contains(t, err, "which time-limited requests use")
		if cures(t, err, "REST-QUERY-STRING"); store.methods() != "PUT HEAD HEAD" || store.requests[1].Header.Get("x-amz-request-payer") == "" {
			t.Errorf("%s: %v", sdk.name, store.requests)
		}
	}
}

func TestDenialNamesTheExpectedOwner(t *testing.T) {
	for _, sdk := range sdks {
		s := sdk.open(client{url: secureURL, transport: script(denial), opts: &s3store.Options{ExpectedBucketOwner: "111122223333"}}, t)
		contains(t, create(t.Context(), s), "does not belong to account 111122223333")
	}
}

// A failed lookup of the host is final the second time.
func TestLookupFailsTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // minio-go pauses after a failure
		for _, sdk := range sdks {
			s := sdk.open(client{url: secureURL, transport: script(reply{err: &net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}})}, t)
			for _, final := range []bool{false, true} {
				if err := create(t.Context(), s); !errors.Is(err, engine.ErrNotSent) || errors.Is(err, engine.ErrUnreachable) != final {
					t.Errorf("%s: final %t: %v", sdk.name, final, err)
				}
			}
		}
	})
}
