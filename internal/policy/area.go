package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/store/s3text"
)

// An area is the guarded part of one bucket.
type area struct {
	bucket string
	// owned are the prefixes under which writers may delete. None lies inside another.
	owned []string
	// whole is set if all keys of the bucket are guarded.
	whole bool
}

// data returns the prefixes of the guarded keys, without s3fence's own.
func (a area) data() []string {
	if a.whole {
		return []string{""}
	}
	return a.owned
}

// area returns the guarded part of bucket, which is zero if the bucket has only s3fence's own objects.
func (c *Config) area(bucket string) area {
	for _, a := range c.areas {
		if a.bucket == bucket {
			return a
		}
	}
	return area{}
}

// hasData reports whether bucket has guarded keys other than s3fence's own.
func (c *Config) hasData(bucket string) bool { return c.area(bucket).owned != nil }

// settleAreas sorts c.Prefix and c.Owned by their buckets.
func (c *Config) settleAreas() error {
	var errs []error
	c.Prefix = s3text.Folder(c.Prefix)
	c.areas = []area{{bucket: c.Bucket, whole: c.Prefix == ""}}
	for _, url := range c.Owned {
		bucket, prefix, err := s3text.ParseURL(url)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		i := slices.IndexFunc(c.areas, func(a area) bool { return a.bucket == bucket })
		if i < 0 {
			i = len(c.areas)
			c.areas = append(c.areas, area{bucket: bucket})
		}
		c.areas[i].owned = append(c.areas[i].owned, s3text.Folder(prefix))
	}

	first := &c.areas[0]
	switch inside := slices.IndexFunc(first.owned, func(p string) bool { return strings.HasPrefix(p, c.Prefix) }); {
	case inside < 0:
		first.owned = append(first.owned, c.Prefix)
	case !first.whole && !under(c.Prefix, first.owned):
		errs = append(errs, fmt.Errorf("the prefix %q is inside %q, and a policy can't exempt part of a prefix: "+
			"guard the whole bucket, or only the prefixes that scopes own", first.owned[inside], c.Prefix))
	}
	for i := range c.areas {
		a := &c.areas[i]
		a.owned = outermost(slices.Sorted(slices.Values(a.owned)))
		a.whole = a.whole || a.owned[0] == ""
	}
	return errors.Join(errs...)
}
