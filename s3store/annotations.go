package s3store

import (
	"context"
	"errors"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"

	"github.com/s3fence/s3fence/guard"
)

var opAnnotations = op{"list the annotations of", "s3:ListObjectAnnotations is not allowed"}

// Annotated reports whether an object has annotations, so that a Guard does not drop them by
// adopting or moving it. It queries only AWS, because other stores would return the object's
// content.
func (s *awsAdapter) Annotated(ctx context.Context, key, versionID string) (bool, error) {
	if !s.OnAWS(ctx) {
		return false, ctx.Err()
	}
	c := s.newCall(ctx)
	out, err := s.client.ListObjectAnnotations(ctx, &s3.ListObjectAnnotationsInput{
		Bucket: &s.name, Key: &key, VersionId: optional(versionID), MaxAnnotationResults: aws.Int32(1),
		RequestPayer: s.payer(),
	}, c.options)
	if err == nil {
		return len(out.Annotations) > 0, nil
	}
	a, err := s.fail(opAnnotations, key, err, c, "")
	if errors.As(err, new(*smithy.DeserializationError)) && a.status/100 == 2 {
		err = errors.Join(guard.ErrUnsupported, err) // not every region has annotations
	}
	return false, err
}

// Annotated returns false, because minio-go can't list annotations.
func (*minioAdapter) Annotated(context.Context, string, string) (bool, error) { return false, nil }
