package site

import "context"

// MayHide reports false if the bucket's store is known to list every object.
func (s Site) MayHide(ctx context.Context, bucket string) bool {
	b, err := s.Bucket(ctx, bucket)
	return err != nil || (b.Endpoint != AWS && b.Endpoint != Local)
}
