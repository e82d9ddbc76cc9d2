package e2e

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The workers' manual cleans up a dataset that is always busy, and leaves its current set.
func TestLambdaCleansUpABusyDataset(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := user{env: map[string]string{"S3FENCE_LOCAL": t.TempDir()}}
	u.run(t, 0, "", "init", "--workers", "--scope", "reports", "s3://reports/")
	dir := folderOf(t, map[string][]byte{"data.csv": {1}})
	for range 3 {
		u.run(t, 0, "", "publish", "--scope", "reports", dir, "s3://reports/export")
	}
	command := submatch(t, "`s3fence (publish gc [^`]*)`", readDocs(t, "docs/reference/events.md"))
	u.run(t, 0, "removed 2, kept 0,", strings.Fields(command)...)
	u.run(t, 0, "", "publish", "get", "s3://reports/export", t.TempDir())
}
