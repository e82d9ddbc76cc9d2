package main

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/issuer"
)

// rotation returns our credentials if they derive from keys in a file, and otherwise nil.
func (a *stores) rotation(ctx context.Context) *awsenv.Rotation {
	if a.configured.Embedded {
		return nil
	}
	cfg, _ := a.clients.Config(ctx) // whatever opens a bucket reports the error
	keys, _ := cfg.Credentials.(*awsenv.Rotation)
	return keys
}

// followKeys makes the command switch to new access keys in its AWS profile, after checking that they
// can find the landmark.
func (a *stores) followKeys(ctx context.Context, landmark owner.Landmark) {
	keys := a.rotation(ctx)
	if keys == nil {
		return
	}
	options := a.storeOptions()
	table, _ := a.tableName() // a scope that uses the table has opened it
	keys.Follow(context.WithoutCancel(ctx), func(ctx context.Context, credentials aws.CredentialsProvider) error {
		clients, err := a.clients.SigningWith(ctx, credentials)
		if err != nil {
			return err
		}
		theirs := landmark
		theirs.Site.Bucket = func(ctx context.Context, name string) (site.Bucket, error) {
			client, err := clients.Bucket(ctx, name)
			if err != nil {
				return site.Bucket{}, err
			}
			return site.Remote(client, name, options)
		}
		theirs.Site.Table = func(ctx context.Context) (issuer.ExclusiveIssuer, error) {
			client, err := clients.DynamoDB(ctx)
			if err != nil {
				return nil, err
			}
			return issuer.OpenDynamoDB(ctx, client, table)
		}
		theirs.Site.DynamoDB = clients.DynamoDBIn
		return theirs.Check(ctx)
	}, a.log)
}
