package sdkcall

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
)

var errRepeated = errors.New("s3fence sends this request only once")

// ofTheSDK are the prefixes of the headers that describe the SDK's own request, which is not sent.
var ofTheSDK = []string{"Content-", "X-Amz-Checksum-", "X-Amz-Sdk-", "Amz-Sdk-"}

// Through calls send from inside the client's middleware, if r is a HEAD, lists no keys, or changes an object's tags
// or ACL. It passes any other request straight to send. The path of r is a key in bucket, and body is r's body.
//
// The middleware can add headers, and refuse or skip a change. It can't alter the rest of the request or
// its result, and can't repeat it. The body of send's response is read into memory, so it must be short.
func Through(
	client *s3.Client, bucket string, r *http.Request, body []byte, send func(*http.Request) (*http.Response, error),
) (resp *http.Response, err error) {
	call := callFor(client, bucket, r, body)
	if call == nil {
		return send(r)
	}
	sent := false
	do := func(built *http.Request) (*http.Response, error) {
		if sent {
			return nil, errRepeated
		}
		sent = true
		if resp, err = send(withHeadersOf(r, built)); resp == nil {
			return nil, err
		}
		return duplicate(resp), nil
	}
	why := call(r.Context(), func(o *s3.Options) {
		o.Retryer = aws.NopRetryer{}
		o.Credentials = nil // send signs the request
		o.ExpressCredentials = nil
		o.HTTPClient = smithyhttp.ClientDoFunc(do)
	})
	switch {
	case sent:
		return resp, err
	case r.Method == http.MethodHead: // s3fence's own request, which a cache or a list of allowed calls must not stop
		return send(r)
	case why != nil:
		return nil, fmt.Errorf("%w: %w", engine.ErrNotSent, why)
	}
	return &http.Response{StatusCode: http.StatusOK, Header: make(http.Header), Body: http.NoBody, Request: r}, nil
}

// A call is one of the SDK's operations, with its input.
type call func(context.Context, func(*s3.Options)) error

func bind[In, Out any](operation func(context.Context, In, ...func(*s3.Options)) (Out, error), in In) call {
	return func(ctx context.Context, option func(*s3.Options)) error {
		_, err := operation(ctx, in, option)
		return err
	}
}

// callFor returns the call that corresponds to r, or nil.
func callFor(c *s3.Client, bucket string, r *http.Request, body []byte) call {
	key := strings.TrimPrefix(r.URL.Path, "/")
	query := r.URL.Query()
	header := func(name string) *string {
		if value := r.Header.Get(name); value != "" {
			return &value
		}
		return nil
	}
	var version *string
	if query.Has("versionId") {
		version = new(query.Get("versionId"))
	}
	switch {
	case r.Method == http.MethodHead && key == "":
		return bind(c.HeadBucket, &s3.HeadBucketInput{Bucket: &bucket})
	case key == "" && query.Has("list-type") && query.Get("max-keys") == "0":
		return bind(c.ListObjectsV2, &s3.ListObjectsV2Input{Bucket: &bucket, Prefix: new(query.Get("prefix")), MaxKeys: new(int32(0))})
	case key == "":
		return nil
	case r.Method == http.MethodHead:
		return bind(c.HeadObject, &s3.HeadObjectInput{Bucket: &bucket, Key: &key, VersionId: version})
	case r.Method == http.MethodPut && query.Has("tagging"):
		return bind(c.PutObjectTagging, &s3.PutObjectTaggingInput{Bucket: &bucket, Key: &key, VersionId: version, Tagging: tagging(body)})
	case r.Method == http.MethodDelete && query.Has("tagging"):
		return bind(c.DeleteObjectTagging, &s3.DeleteObjectTaggingInput{Bucket: &bucket, Key: &key, VersionId: version})
	case r.Method == http.MethodPut && query.Has("acl"):
		return bind(c.PutObjectAcl, &s3.PutObjectAclInput{
			Bucket: &bucket, Key: &key, VersionId: version,
			ACL: types.ObjectCannedACL(r.Header.Get("X-Amz-Acl")), AccessControlPolicy: accessPolicy(body),
			GrantFullControl: header("X-Amz-Grant-Full-Control"), GrantRead: header("X-Amz-Grant-Read"), GrantWrite: header("X-Amz-Grant-Write"),
			GrantReadACP: header("X-Amz-Grant-Read-Acp"), GrantWriteACP: header("X-Amz-Grant-Write-Acp"),
		})
	}
	return nil
}

// tagging returns the tags in the body of a PutObjectTagging.
func tagging(body []byte) *types.Tagging {
	var doc struct {
		Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
	}
	_ = xml.Unmarshal(body, &doc) // the store rejects a malformed body
	tags := make([]types.Tag, len(doc.Tags))
	for i, t := range doc.Tags {
		tags[i] = types.Tag{Key: &t.Key, Value: &t.Value}
	}
	return &types.Tagging{TagSet: tags}
}

// accessPolicy returns the policy in the body of a PutObjectAcl, or nil.
func accessPolicy(body []byte) *types.AccessControlPolicy {
	var doc struct {
		Owner  *types.Owner
		Grants []struct {
			Permission types.Permission
			Grantee    struct {
				Type                               types.Type `xml:"type,attr"`
				ID, DisplayName, EmailAddress, URI *string
			}
		} `xml:"AccessControlList>Grant"`
	}
	if xml.Unmarshal(body, &doc) != nil {
		return nil
	}
	policy := &types.AccessControlPolicy{Owner: doc.Owner}
	for _, g := range doc.Grants {
		to := g.Grantee
		policy.Grants = append(policy.Grants, types.Grant{
			Permission: g.Permission,
			Grantee:    &types.Grantee{Type: to.Type, ID: to.ID, DisplayName: to.DisplayName, EmailAddress: to.EmailAddress, URI: to.URI},
		})
	}
	return policy
}

// withHeadersOf returns a copy of r that also has the headers that middleware has added to built.
func withHeadersOf(r, built *http.Request) *http.Request {
	r = r.Clone(r.Context())
	if r.Header == nil {
		r.Header = make(http.Header)
	}
	for name, values := range built.Header {
		if r.Header[name] == nil && !slices.ContainsFunc(ofTheSDK, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			r.Header[name] = values
		}
	}
	return r
}

// duplicate returns a copy of resp for the SDK to consume.
func duplicate(resp *http.Response) *http.Response {
	body, _ := io.ReadAll(resp.Body) // it is short, and only explains the status
	_ = resp.Body.Close()
	resp.Body = io.NopCloser(bytes.NewReader(body))
	other := *resp
	other.Header = resp.Header.Clone()
	other.Body = io.NopCloser(bytes.NewReader(body))
	return &other
}
