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

// A directory has become a file. sync creates its object only if it also deletes everything below it.
func TestSyncThatWouldHideAPrefix(t *testing.T) {
	t.Parallel()
	const refusal = "would hide everything under .*: rename .*, or first delete the objects"
	u := aNewUser(t)
	out := u.url + "out/"
	u = u.with("S3FENCE_NO_PROOF", "1", "S3FENCE_SCOPE", out)
	u.run(t, 0, "created 3,", "sync", folderOf(t, map[string][]byte{"d/x": {1}, "d/y.tmp": {1}, "gone": {1}}), out)
	dir := folderOf(t, map[string][]byte{"d": {1}})
	u.run(t, 2, refusal, "sync", dir, out)
	u.run(t, 2, refusal, "sync", "--dryrun", dir, out)
	u.run(t, 2, refusal, "sync", "--exclude", "d/*", dir, out)
	u.run(t, 2, refusal, "sync", "--delete", "--exclude", "*.tmp", dir, out)
	u.run(t, 0, "out/d/x\n.*out/d/y.tmp\n.*out/gone\n$", "ls", "-r", out)

	u.run(t, 0, "created 2,", "sync", folderOf(t, map[string][]byte{"c": {1}, "go": {1}}), out)
	u.run(t, 0, "created 1,.* deleted 5,", "sync", "--delete", dir, out)
	u.run(t, 1, "not found", "stat", out+"d/x")
}

// The scope of a prefix also owns the key without the slash, but a job may not hide the scope with it.
func TestJobThatWouldHideItsScope(t *testing.T) {
	t.Parallel()
	u := aNewUser(t).with("S3FENCE_NO_PROOF", "1")
	out := u.url + "out"
	job := func(code int, want, scope string, args ...string) {
		t.Helper()
		u.run(t, code, want, append([]string{"run", scope, "--", "env", clientVariable + "=1", testClient(t)}, args...)...)
	}
	job(0, "", out+"/", "put", out+"/a", "x")
	job(1, "would hide everything under .*: write to a key under that prefix", out+"/", "put", out, "x")
	u.run(t, 0, "out/a", "ls", "-r", out+"/")
	job(0, "", out+"2", "put", out+"2", "x", "put", out+"2", "y")
}
