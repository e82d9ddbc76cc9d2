package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/s3fence/s3fence/internal/base/dynamo"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
)

// storeOptions returns the options of every bucket that is opened.
func (set *settings) storeOptions() *s3store.Options {
	o := set.headers
	o.RequestPayer = set.given.payer.value != ""
	o.ExpectedBucketOwner = set.given.bucketOwner.value
	return &o
}

// tableName returns the name or the ARN of the DynamoDB table of --issuer.
func (set *settings) tableName() (string, error) {
	table, err := dynamo.FromIssuer(set.given.issuer.value)
	return table.Given, err
}

// issuerBucket returns the bucket and the prefix of an --issuer in S3, "" for any
// other.
func (set *settings) issuerBucket() (bucket, prefix string, err error) {
	url := set.given.issuer.value
	if !strings.HasPrefix(url, "s3://") {
		return "", "", nil
	}
	bucket, prefix, err = parseURL(url)
	return bucket, strings.TrimRight(prefix, "/"), err
}

// issuerURL names the issuer in messages.
func (set *settings) issuerURL() (string, error) {
	if dir, err := set.localDir(); dir != "" || err != nil {
		return "local:" + dir, err
	}
	bucket, prefix, err := set.issuerBucket()
	if bucket != "" || err != nil {
		return strings.TrimRight("s3://"+bucket+"/"+prefix, "/"), err
	}
	table, err := set.tableName()
	return "dynamodb://" + table, err
}

// issuerName names the issuer of a site in messages.
func (set *settings) issuerName(at site.Site) (string, error) {
	if at.Counters != "" {
		_, _, err := at.CounterBucket()
		return strings.TrimRight(at.Counters, "/"), err
	}
	return set.issuerURL()
}

// localDir returns the directory of the embedded store, "" if it is not used.
func (set *settings) localDir() (string, error) {
	g := &set.given
	for _, s := range []setting{g.endpoint, g.tableEndpoint, g.issuer, g.bucketOwner} {
		switch {
		case !s.fromFlag || g.local.value == "":
		case g.local.fromFlag:
			return "", usage.Errorf("--local and --%s are mutually exclusive", s.flag)
		default:
			return "", usage.Errorf("S3FENCE_LOCAL selects the embedded store, but --%s is for a server: leave out the flag, or unset S3FENCE_LOCAL", s.flag)
		}
	}
	return g.local.value, nil
}

// needLocalStore refuses a --local directory that has no store, so that a typo creates none.
func (set *settings) needLocalStore() error {
	dir, err := set.localDir()
	if dir == "" || err != nil {
		return err
	}
	if _, err := os.Stat(localstack.Paths(dir)[0]); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the embedded store in %s: %w: check --local and S3FENCE_LOCAL; the first write creates a store", dir, engine.ErrNotFound)
	}
	return nil
}

// ownerOf returns the account that must own bucket, or "".
func (set *settings) ownerOf(bucket string) string {
	owners, _ := url.ParseQuery(set.env.bucketOwners) // it keeps what it can parse
	return cmp.Or(set.given.bucketOwner.value, owners.Get(bucket))
}

// memoryEndpoint is the name of an endpoint in the --state file.
func (set *settings) memoryEndpoint(endpoint string) (string, error) {
	if endpoint != site.Local {
		return endpoint, nil
	}
	dir, err := set.localDir()
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	return endpoint + ":" + dir, err
}
