package cli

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
func (set *Settings) storeOptions() *s3store.Options {
	o := set.Headers
	o.RequestPayer = set.Given.Payer.Value != ""
	o.ExpectedBucketOwner = set.Given.BucketOwner.Value
	return &o
}

// TableName returns the name or the ARN of the DynamoDB table of --issuer.
func (set *Settings) TableName() (string, error) {
	table, err := dynamo.FromIssuer(set.Given.Issuer.Value)
	return table.Given, err
}

// IssuerBucket returns the bucket and the prefix of an --issuer in S3, "" for any
// other.
func (set *Settings) IssuerBucket() (bucket, prefix string, err error) {
	url := set.Given.Issuer.Value
	if !strings.HasPrefix(url, "s3://") {
		return "", "", nil
	}
	bucket, prefix, err = ParseURL(url)
	return bucket, strings.TrimRight(prefix, "/"), err
}

// IssuerURL names the issuer in messages.
func (set *Settings) IssuerURL() (string, error) {
	if dir, err := set.LocalDir(); dir != "" || err != nil {
		return "local:" + dir, err
	}
	bucket, prefix, err := set.IssuerBucket()
	if bucket != "" || err != nil {
		return strings.TrimRight("s3://"+bucket+"/"+prefix, "/"), err
	}
	table, err := set.TableName()
	return "dynamodb://" + table, err
}

// IssuerName names the issuer of a site in messages.
func (set *Settings) IssuerName(at site.Site) (string, error) {
	if at.Counters != "" {
		_, _, err := at.CounterBucket()
		return strings.TrimRight(at.Counters, "/"), err
	}
	return set.IssuerURL()
}

// LocalDir returns the directory of the embedded store, "" if it is not used.
func (set *Settings) LocalDir() (string, error) {
	g := &set.Given
	for _, s := range []Setting{g.Endpoint, g.TableEndpoint, g.Issuer, g.BucketOwner} {
		switch {
		case !s.FromFlag || g.Local.Value == "":
		case g.Local.FromFlag:
			return "", usage.Errorf("--local and --%s are mutually exclusive", s.Flag)
		default:
			return "", usage.Errorf("S3FENCE_LOCAL selects the embedded store, but --%s is for a server: leave out the flag, or unset S3FENCE_LOCAL", s.Flag)
		}
	}
	return g.Local.Value, nil
}

// NeedLocalStore refuses a --local directory that has no store, so that a typo creates none.
func (set *Settings) NeedLocalStore() error {
	dir, err := set.LocalDir()
	if dir == "" || err != nil {
		return err
	}
	if _, err := os.Stat(localstack.Paths(dir)[0]); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the embedded store in %s: %w: check --local and S3FENCE_LOCAL; the first write creates a store", dir, engine.ErrNotFound)
	}
	return nil
}

// ownerOf returns the account that must own bucket, or "".
func (set *Settings) ownerOf(bucket string) string {
	owners, _ := url.ParseQuery(set.Env.BucketOwners) // it keeps what it can parse
	return cmp.Or(set.Given.BucketOwner.Value, owners.Get(bucket))
}

// StateEndpoint is the name of an endpoint in the --state file.
func (set *Settings) StateEndpoint(endpoint string) (string, error) {
	if endpoint != site.Local {
		return endpoint, nil
	}
	dir, err := set.LocalDir()
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	return endpoint + ":" + dir, err
}
