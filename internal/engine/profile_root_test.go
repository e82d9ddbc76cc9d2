package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// The fix for an untested store names the root that the user gave, without the prefix that it has for each bucket.
func TestUntestedStoreNamesTheUsersRoot(t *testing.T) {
	for _, c := range []struct{ bucket, root, saved, named string }{
		{"mem", "", "", ""},
		{"mem", "team/mem", "team/mem", "s3://mem/team/mem"},
		{"data", "", "data", "s3://mem"},
		{"data", "team/", "team/data", "s3://mem/team"},
	} {
		saved := engine.ProfileRoot(c.bucket, "mem", c.root)
		_, err := engine.GlanceProfile(mems3.New(), saved, "here", c.bucket)(t.Context())
		if cures := wantRefusal(t, err, engine.ErrStoreUnsafe).Cures; saved != c.saved || len(cures) != 1 || cures[0].Root != c.named {
			t.Errorf("%+v: saved under %q, with the fixes %+v", c, saved, cures)
		}
	}
}
