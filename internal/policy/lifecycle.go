package policy

import (
	"strconv"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Lifecycle is the lifecycle configuration of one bucket, in the JSON that
// aws s3api put-bucket-lifecycle-configuration and mc ilm import take.
type Lifecycle struct {
	Rules []LifecycleRule
}

// A LifecycleRule removes old versions of the objects under a prefix.
type LifecycleRule struct {
	ID, Status                     string
	Filter                         LifecycleFilter
	Expiration                     *Expiration      `json:",omitempty"`
	AbortIncompleteMultipartUpload *AbortIncomplete `json:",omitempty"`
	NoncurrentVersionExpiration    NoncurrentExpiration
}

// An Expiration says when an object is removed.
type Expiration struct{ Days int }

// An AbortIncomplete says when an upload that was not completed is removed.
type AbortIncomplete struct{ DaysAfterInitiation int }

// A LifecycleFilter selects the objects that a rule applies to.
type LifecycleFilter struct{ Prefix string }

// A NoncurrentExpiration says when a version that was replaced is removed.
type NoncurrentExpiration struct {
	NoncurrentDays          int
	NewerNoncurrentVersions int `json:",omitempty"`
}

// stagedDays is the maximum duration of a multipart upload.
const stagedDays = 7

// Lifecycles returns, by bucket, rules that remove the old versions of s3fence's own
// objects. In a versioned bucket, each token from an S3 counter, each change of a key item
// beside it and each claim leaves an old version, and so does each heartbeat of a lease whose holder may not delete
// versions. The rules never touch a current version. They always keep two noncurrent
// versions of each object, so its record can still be found after a plain delete has
// put a delete marker over it.
func Lifecycles(c Config) map[string]Lifecycle {
	c.settleRoot()
	_ = c.settleAreas() // no rule depends on the prefixes
	all := make(map[string]Lifecycle)
	add := func(bucket, prefix string) {
		l := all[bucket]
		for _, r := range l.Rules {
			if r.Filter.Prefix == prefix {
				return
			}
		}
		id := "s3fence-old-versions"
		n := 0
		for _, r := range l.Rules {
			if r.Expiration == nil {
				n++
			}
		}
		if n > 0 {
			id += "-" + strconv.Itoa(n+1)
		}
		l.Rules = append(l.Rules, LifecycleRule{
			ID: id, Status: "Enabled", Filter: LifecycleFilter{prefix},
			NoncurrentVersionExpiration: NoncurrentExpiration{NoncurrentDays: 1, NewerNoncurrentVersions: 2},
		})
		all[bucket] = l
	}
	// Staged data left behind by a killed process, or by a writer that may not delete.
	for _, a := range c.areas {
		all[a.bucket] = Lifecycle{Rules: []LifecycleRule{{
			ID: "s3fence-staged", Status: "Enabled", Filter: LifecycleFilter{c.staging(a.bucket)},
			Expiration: &Expiration{stagedDays}, AbortIncompleteMultipartUpload: &AbortIncomplete{stagedDays},
			NoncurrentVersionExpiration: NoncurrentExpiration{NoncurrentDays: 1},
		}}}
	}
	add(c.RootBucket, engine.RootKey(c.Root, ""))
	for _, a := range c.areas {
		in, root := c.profileRoot(a.bucket)
		add(in, engine.RootKey(root, ""))
	}
	if c.IssuerBucket != "" {
		add(c.IssuerBucket, engine.RootKey(c.IssuerPrefix, ""))
	}
	return all
}
