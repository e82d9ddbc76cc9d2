package owner

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// changes remembers what a gateway has done to objects. It keeps only hashes, since a job may write millions.
type changes struct {
	mu   sync.Mutex
	seen map[uint64]struct{}
}

// A change is a write that gave an object this ETag, or one of the retagging operations.
type change struct {
	url, etag string
	retag     bool
}

var changeSeed = maphash.MakeSeed()

// retagging are the operations that change an object and keep its content. On older Ceph, they renew the object's time.
var retagging = []string{"PutObjectTagging", "DeleteObjectTagging", "PutObjectAcl", "PutObjectLegalHold", "PutObjectRetention"}

func (c *changes) observe(e gateway.Event) {
	ch := change{url: "s3://" + e.Bucket + "/" + e.Key, etag: s3text.Unquote(e.ETag), retag: slices.Contains(retagging, e.Operation)}
	if ch.etag == "" && !ch.retag {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen = make(map[uint64]struct{})
	}
	c.seen[maphash.Comparable(changeSeed, ch)] = struct{}{}
}

func (c *changes) has(ch change) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.seen[maphash.Comparable(changeSeed, ch)]
	return ok
}

// wrote reports whether a write through the gateway gave the object at url this ETag.
func (c *changes) wrote(url, etag string) bool {
	return c.has(change{url: url, etag: s3text.Unquote(etag)})
}

// retagged reports whether the gateway has changed the tags, the ACL or the retention of the object at url.
func (c *changes) retagged(url string) bool { return c.has(change{url: url, retag: true}) }
