package engine

import (
	"context"
	"errors"
	"fmt"
)

// checkACL refuses to adopt an object whose ACL has a grant that the adopted object would lack, or whose ACL
// can't be read.
func (c *call) checkACL(ctx context.Context, key, versionID string) error {
	for {
		grants, err := c.g.store.Grants(ctx, key, versionID)
		switch {
		case err == nil && c.g.keepsGrants(grants), errors.Is(err, ErrUnsupported):
			return nil
		case err == nil:
			// Only the bucket's ACL, which few roles may read, would show who owns the bucket.
			return WithCures(invalid("the ACL of %s grants %s to %s, which an adoption would drop", c.g.store.URL(key), grants[0].Permission, grants[0].Grantee),
				Fix("if the bucket's owner owns the object, grant that access in the bucket policy, and then set the object's ACL to private"),
				Fix("if another account owns the object, move the grants of all ACLs into the bucket policy, "+
					"and then disable the bucket's ACLs (Object Ownership: BucketOwnerEnforced)"))
		case errors.Is(err, ErrDenied):
			err = fmt.Errorf("an adoption would drop the object's ACL, so it needs s3:GetObjectAcl (on MinIO, s3:GetBucketPolicy) to read the ACL first: %w", err)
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
