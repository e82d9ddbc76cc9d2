package s3store_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/s3fence/s3fence/s3store"
)

// beforeACL returns middleware that calls f for each PutObjectAcl. The call continues only if f returns true.
func beforeACL(f func(*s3.PutObjectAclInput) (bool, error)) func(*middleware.Stack) error {
	return func(stack *middleware.Stack) error {
		return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("acl", func(
			ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler,
		) (middleware.InitializeOutput, middleware.Metadata, error) {
			if proceed, err := f(in.Parameters.(*s3.PutObjectAclInput)); !proceed {
				return middleware.InitializeOutput{Result: &s3.PutObjectAclOutput{}}, middleware.Metadata{}, err
			}
			return next.HandleInitialize(ctx, in)
		}), middleware.Before)
	}
}

// S3 rejects a canned ACL beside grants, so middleware that sets a default must see the grants.
func TestMiddlewareSeesTheGrantsOfAChange(t *testing.T) {
	const policy = `<AccessControlPolicy><Owner><ID>me</ID></Owner><AccessControlList><Grant>` +
		`<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>you</ID></Grantee>` +
		`<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`
	byDefault := beforeACL(func(in *s3.PutObjectAclInput) (bool, error) {
		if p := in.AccessControlPolicy; p != nil {
			g := p.Grants[0]
			return *p.Owner.ID == "me" && *g.Grantee.ID == "you" && g.Permission == types.PermissionRead, errors.New("another policy")
		}
		if in.ACL == "" && in.GrantRead == nil {
			in.ACL = types.ObjectCannedACLBucketOwnerFullControl
		}
		return true, nil
	})
	for body, header := range map[string]http.Header{policy: {}, "": {"X-Amz-Grant-Read": {"id=you"}}} {
		store := script(stored)
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, "/k?acl", strings.NewReader(body))
		r.Header = header
		if _, err := s3store.NewForwarder(scriptedClient(store, byDefault), "bucket", nil).Within(r, longAgo); err != nil {
			t.Fatal(err)
		}
		if acl := store.requests[0].Header.Get("X-Amz-Acl"); acl != "" {
			t.Errorf("the grants in %q and %v got the canned ACL %s", body, header, acl)
		}
	}
}

// Middleware may report success instead of sending a change, as for a store without ACLs.
func TestMiddlewareSkipsAChange(t *testing.T) {
	skips := beforeACL(func(*s3.PutObjectAclInput) (bool, error) { return false, nil })
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, "/k?acl", nil)
	resp, err := s3store.NewForwarder(scriptedClient(script(stored), skips), "bucket", nil).Within(r, longAgo)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%v, %v", resp, err)
	}
}
