//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// sync --delete names and counts what it keeps, and still succeeds.
func TestSyncReportsWhatItKeeps(t *testing.T) {
	t.Parallel()
	disk.NeedSymlinks(t)
	u := aNewUser(t)
	out := u.url + "out/"
	u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", out)
	u.run(t, 0, "created 2,", "sync", folderOf(t, map[string][]byte{"d/a": {1}, "link/x": {1}}), out)
	for _, marker := range []string{"out/", "out/d/", "out/manual/"} {
		if _, err := u.client().PutObject(t.Context(), &s3.PutObjectInput{Bucket: &u.bucket, Key: &marker}); err != nil {
			t.Fatal(err)
		}
	}
	dir := folderOf(t, map[string][]byte{"d/a": {1}})
	if err := os.Symlink("d", filepath.Join(dir, "link")); err != nil {
		t.Fatal(err)
	}
	up := []string{"sync", "--delete", "--no-follow-symlinks", dir, out}
	u.run(t, 0, "kept .*/manual/: it is a folder marker\nkept .*/link/x: .*skipped link.*\n.*deleted 0, kept 2,", up...)
	u.run(t, 0, `"kept":"folder-marker"(?s:.*)"kept":"skipped"`, append(up, "--json")...)
	u.run(t, 0, "kept 1,", append(up, "--exclude", "manual/*")...)

	// A backslash and a long name are no reason to keep a file.
	temporary := fspath.TempName()
	down := []string{"sync", "--delete", out, folderOf(t, map[string][]byte{temporary: {1}, `a\b`: {1}, `..\c`: {1}, "d \x01": {1}, "\xff": {1}})}
	u.run(t, 0, "kept .*"+temporary+": .*download(?s:.*)deleted 4, kept 1,", down...)
	u.run(t, 0, `"kept":"temporary"`, append(down, "--json")...)
}
