package engine

import (
	"context"
	"errors"
)

// unannotated refuses an object that has annotations. S3 adds them to an object only after it was
// written, so an adoption or a move could not keep them. A caller who may not list them is warned.
func (c *call) unannotated(ctx context.Context, key, versionID string) error {
	for {
		has, err := c.g.store.Annotated(ctx, key, versionID)
		switch {
		case has:
			return invalid("%s has annotations, which would be lost: save and delete them first, and put them back afterwards", c.g.store.URL(key))
		case errors.Is(err, ErrDenied), errors.Is(err, ErrRejected), errors.Is(err, ErrUnsupported):
			c.g.safetyLog().WarnContext(ctx, "annotations are not kept, and whether the objects have any is unknown: that needs s3:ListObjectAnnotations",
				"bucket", c.g.store.URL(""), "error", err)
			return nil
		case err == nil, classify(err) == moved:
			return err
		}
		if err := c.pause(ctx, err); err != nil {
			return notSentYet("list the annotations", err)
		}
	}
}
