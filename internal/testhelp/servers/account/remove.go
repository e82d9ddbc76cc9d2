//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/s3store"
)

// An account is where the steps write: below a prefix of a bucket, and in a table.
type account struct {
	s3                    *s3.Client
	dynamo                *dynamodb.Client
	bucket, prefix, table string
}

// remove removes everything that the steps left.
func (a account) remove(ctx context.Context) error {
	err := errors.Join(a.removeObjects(ctx), a.removeTable(ctx))
	// Repeat, in case the store applies a killed process's requests late. Nothing signals when
	// it has finished them.
	time.Sleep(3 * time.Second)
	if err = errors.Join(err, a.removeObjects(ctx)); err != nil {
		return fmt.Errorf("remove s3://%s/%s and the table %s yourself: %w", a.bucket, a.prefix, a.table, err)
	}
	return nil
}

// removeObjects removes the unfinished uploads and all versions below the prefix.
func (a account) removeObjects(ctx context.Context) error {
	store := front.Unseal(s3store.New(a.s3, a.bucket, nil))
	for up, err := range store.Uploads(ctx, "") { // MinIO can't list by prefix
		if err == nil && strings.HasPrefix(up.Key, a.prefix) {
			err = store.AbortUpload(ctx, up)
		}
		if err != nil && !errors.Is(err, engine.ErrNotFound) {
			return err
		}
	}
	// MinIO lists keys below an object's key only when that object is gone.
	for found := true; found; {
		found = false
		var all errgroup.Group
		all.SetLimit(16)
		for v, err := range store.List(ctx, engine.ListOptions{Prefix: a.prefix, Versions: true}) {
			if err != nil {
				return errors.Join(err, all.Wait())
			}
			found = true
			all.Go(func() error {
				_, err := a.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &a.bucket, Key: &v.Key, VersionId: &v.ID})
				return err
			})
		}
		if err := all.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (a account) removeTable(ctx context.Context) error {
	// Dynalite has no deletion protection. Elsewhere, if it can't be lifted, the deletion
	// fails.
	_, lifted := a.dynamo.UpdateTable(ctx, &dynamodb.UpdateTableInput{TableName: &a.table, DeletionProtectionEnabled: aws.Bool(false)})
	active := dynamodb.NewTableExistsWaiter(a.dynamo).Wait(ctx, &dynamodb.DescribeTableInput{TableName: &a.table}, time.Minute)
	if _, err := a.dynamo.DeleteTable(ctx, &dynamodb.DeleteTableInput{TableName: &a.table}); err != nil {
		return errors.Join(lifted, active, err)
	}
	return nil
}
