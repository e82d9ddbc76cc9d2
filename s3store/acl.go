package s3store

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
)

var opACL = op{"read the ACL of", "s3:GetObjectAcl is not allowed"}

// Grants reads an object's ACL, as specified by [engine.Store].
func (s *awsAdapter) Grants(ctx context.Context, key, versionID string) ([]engine.Grant, error) {
	if err := s.checkKey(ctx, opACL, key); err != nil {
		return nil, err
	}
	c := s.newCall(ctx)
	out, err := s.client.GetObjectAcl(ctx, &s3.GetObjectAclInput{
		Bucket: &s.name, Key: &key, VersionId: optional(versionID), RequestPayer: s.payer(),
	}, c.options)
	if err != nil {
		return nil, aclError(s.fail(opACL, key, err, c, ""))
	}
	var owner string
	if out.Owner != nil {
		owner = aws.ToString(out.Owner.ID)
	}
	var grants []engine.Grant
	for _, g := range out.Grants {
		if to := g.Grantee; to != nil {
			grants = addGrant(grants, owner, aws.ToString(cmp.Or(to.ID, to.EmailAddress)), aws.ToString(to.URI), string(g.Permission))
		}
	}
	return grants, nil
}

// Grants reads an object's ACL, as specified by [engine.Store].
func (s *minioAdapter) Grants(ctx context.Context, key, versionID string) ([]engine.Grant, error) {
	if err := s.checkKey(ctx, opACL, key); err != nil {
		return nil, err
	}
	c, err := s.ready(ctx, opACL, key)
	if err != nil {
		return nil, err
	}
	info, err := s.client.GetObjectACL(c.watch(ctx), s.name, key)
	if err == io.EOF { //nolint:errorlint // the response has no XML element; the EOF of a connection is wrapped
		return nil, engine.ErrUnsupported
	}
	if err != nil {
		a, err := s.fail(opACL, key, err, c, "")
		// A version's key has a delete marker, so the response only shows whether the store may have ACLs.
		if versionID == "" || a.server == "MinIO" || !errors.Is(err, engine.ErrNotFound) {
			return nil, aclError(a, err)
		}
	}
	if versionID != "" {
		return nil, s.reject(opACL, key, errors.New("minio-go can't read the ACL of a version, but aws-sdk-go-v2 can"))
	}
	var grants []engine.Grant
	for _, g := range info.Grant {
		grants = addGrant(grants, info.Owner.ID, g.Grantee.ID, g.Grantee.URI, g.Permission)
	}
	return grants, nil
}

// addGrant adds the grant to an account or a group, unless it is to the object's owner.
func addGrant(grants []engine.Grant, owner, account, group, permission string) []engine.Grant {
	if group == "" && (account == owner || account == "") {
		return grants
	}
	return append(grants, engine.Grant{Grantee: cmp.Or(group, account), Group: group != "", Permission: permission})
}

// aclError marks the errors which mean that there is no ACL as [engine.ErrUnsupported].
func aclError(a answer, err error) error {
	otherDocument := errors.As(err, new(xml.UnmarshalError)) || errors.As(err, new(*xml.SyntaxError))
	switch {
	case otherDocument && a.status < http.StatusMultipleChoices: // a store that does not know the request sends the content
	case a.code == "AccessControlListNotSupported":
	case a.server == "MinIO" && errors.Is(err, engine.ErrDenied): // it has no ACLs, but denies most users the request
	case strings.HasPrefix(a.server, "Werkzeug/") && a.status == http.StatusInternalServerError: // moto, for a multipart object without one
	default:
		return err
	}
	return errors.Join(engine.ErrUnsupported, err)
}
