package engine

import (
	"context"
	"errors"
)

// checkACL refuses to adopt an object whose ACL has a grant that the adopted object would lack. A caller who may
// not read the ACL is warned, since most buckets have ACLs disabled.
func (c *call) checkACL(ctx context.Context, key, versionID string) error {
	for {
		grants, err := c.g.store.Grants(ctx, key, versionID)
		switch {
		case err == nil && c.g.keepsGrants(grants), errors.Is(err, ErrUnsupported):
			return nil
		case err == nil:
			return invalid("the ACL of %s grants %s to %s, which an adoption would drop: grant that access in the bucket policy instead, "+
				"then set the object's ACL to private", c.g.store.URL(key), grants[0].Permission, grants[0].Grantee)
		case errors.Is(err, ErrDenied), errors.Is(err, ErrRejected):
			c.g.safetyLog().WarnContext(ctx, "ACLs are not kept, and whether the objects have any is unknown: that needs s3:GetObjectAcl",
				"bucket", c.g.store.URL(""))
			return nil
		case classify(err) == moved: // MinIO finds no version under a delete marker; the copy notices an object that is gone
			return nil
		}
		if err := c.pause(ctx, err); err != nil {
			return notSentYet("read the ACL", err)
		}
	}
}

// keepsGrants reports whether every object that the Guard writes gets these grants.
func (g *Guard) keepsGrants(grants []Grant) bool {
	if len(grants) == 1 && g.store.Traits().DefaultACL == "bucket-owner-full-control" {
		return !grants[0].Group && grants[0].Permission == "FULL_CONTROL"
	}
	return len(grants) == 0
}
