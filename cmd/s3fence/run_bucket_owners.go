package main

import (
	"cmp"
	"net/url"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// bucketOwnersVariable has the --expected-bucket-owner of the surrounding runs for each bucket of their scopes, as a
// query string. The job may use other accounts' buckets too, so the flag can't apply to all that it does.
const bucketOwnersVariable = "S3FENCE_BUCKET_OWNERS"

// passBucketOwners makes --expected-bucket-owner apply to the job's commands, for the buckets of these URLs.
func (set *settings) passBucketOwners(env *awsenv.Env, urls []string) {
	account := set.given.bucketOwner.value
	if account == "" {
		return
	}
	owners, _ := url.ParseQuery(set.env.bucketOwners) // it keeps what it can parse
	for _, u := range urls {
		if bucket, _, err := s3text.ParseURL(u); err == nil {
			owners.Set(bucket, account)
		}
	}
	env.Set(owners.Encode(), bucketOwnersVariable)
}

// ownerOf returns the account that must own bucket, or "".
func (set *settings) ownerOf(bucket string) string {
	owners, _ := url.ParseQuery(set.env.bucketOwners) // it keeps what it can parse
	return cmp.Or(set.given.bucketOwner.value, owners.Get(bucket))
}
