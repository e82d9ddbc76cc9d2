package engine

import (
	"context"
	"errors"
	"fmt"
)

// unannotated refuses an object that has annotations. S3 adds them to an object only after it was
// written, so an adoption or a move could not keep them. It also refuses a caller who may not list them.
func (c *call) unannotated(ctx context.Context, key, versionID string) error {
	for {
		has, err := c.g.store.Annotated(ctx, key, versionID)
		switch {
		case has:
			return invalid("%s has annotations, which would be lost: save and delete them first, and put them back afterwards", c.g.store.URL(key))
		case errors.Is(err, ErrDenied):
			err = fmt.Errorf("the object may have annotations, which would be lost, so s3:ListObjectAnnotations is needed to list the annotations first: %w", err)
		case errors.Is(err, ErrRejected), errors.Is(err, ErrUnsupported): // not every Region has annotations
			c.g.safetyLog().WarnContext(ctx, "annotations are not kept, and the store does not say whether the objects have any",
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
