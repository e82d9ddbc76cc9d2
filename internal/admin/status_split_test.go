package admin_test

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/admin"
	"github.com/s3fence/s3fence/issuer"
)

// A misListing store lists one key with these ETags in turn, and then as usual. For "" it leaves the
// key out, and for "denied" it fails.
type misListing struct {
	guard.Store
	guard.LimitedDeleter
	key   string
	etags *[]string
}

func (s misListing) List(ctx context.Context, o guard.ListOptions) iter.Seq2[guard.Listed, error] {
	if o.Prefix != s.key || len(*s.etags) == 0 {
		return s.Store.List(ctx, o)
	}
	etag := (*s.etags)[0]
	*s.etags = (*s.etags)[1:]
	return func(yield func(guard.Listed, error) bool) {
		if etag == "denied" {
			yield(guard.Listed{}, guard.ErrDenied)
		} else if etag != "" {
			yield(guard.Listed{Key: s.key, Version: guard.Version{ETag: etag}}, nil)
		}
	}
}

func TestStatusNoticesASplitObject(t *testing.T) {
	for _, key := range []string{".s3fence/scopes/job.json", "team/.s3fence/counters/job.json"} {
		inFixture(t, func(f *fixture) {
			f.Issuer = issuer.NewS3(f.local.Store("data"), "team")
			f.IssuerName = "s3://data/team"
			f.exclusive("job", "s3://data/")
			f.claim("job")
			var etags []string
			f.wrap = func(s guard.Store) guard.Store { return misListing{s, s.(guard.LimitedDeleter), key, &etags} }
			job := admin.StatusOptions{URL: "s3://data", Scope: "job"}

			// A writer may replace the object between two requests.
			for _, etags = range [][]string{{"denied", "denied"}, {"", "denied"}, {"former"}, {"former", "later"}, {""}} {
				f.shows(job, "job")
			}
			for _, etags = range [][]string{{"", ""}, {"other", "other"}} {
				r, _ := errors.AsType[*guard.Refusal](f.shows(job, "job "+string(guard.ErrStoreUnsafe))[0].Problems[0])
				if advice := r.Cures[0].Advice; !strings.HasSuffix(advice, "mc admin heal ALIAS/data/"+key) {
					t.Error(advice)
				}
			}
		})
	}
}
