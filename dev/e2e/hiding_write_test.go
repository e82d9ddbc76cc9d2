//go:build unix

package e2e

import (
	"path/filepath"
	"testing"
)

// On MinIO, no command creates an object that hides the prefix of the same name.
func TestWriteThatWouldHideAPrefix(t *testing.T) {
	t.Parallel()
	const refusal = "would hide everything under"
	u := aNewUser(t)
	u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", u.url+"out/")
	r := u.url + "out/r"
	other := u.url + "out/other"
	u.run(t, 0, "created 2,", "put", "-r", folderOf(t, map[string][]byte{"r/x": {1}, "other": {1}}), u.url+"out/")
	dir := folderOf(t, map[string][]byte{"a": {1}, "r": {1}})
	file := filepath.Join(dir, "a")
	for _, args := range [][]string{{"put", file, r}, {"put", "--dryrun", file, r}, {"cp", other, r}, {"mv", other, r}} {
		u.run(t, 2, refusal+"(?s:.*)hint: .*add a slash: "+r+"/ ", args...)
	}
	u.run(t, 2, refusal, "put", "--from-command", r, "--", "echo")
	u.run(t, 2, refusal, "rm", "--absent", r)
	u.run(t, 2, refusal, "put", "-r", dir, u.url+"out/")
	u.run(t, 1, "not found", "stat", u.url+"out/a")
	u.run(t, 0, "created "+r+"/a: token 2 ", "put", file, r+"/")
	u.run(t, 0, "out/r/x", "ls", "-r", u.url+"out/")

	u.run(t, 0, "created", "put", file, r+"2")
	u.run(t, 0, "deleted 2,", "rm", "-r", r)
	u.run(t, 0, "created 2,", "put", "-r", dir, u.url+"out/")
	u.run(t, 0, "deleted 1,", "rm", "-r", r)
	u.run(t, 0, "deleted 0,", "rm", "-r", r)
}
