package e2e

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// awkwardName has characters that are special to a shell, to xargs, to JSON or in a URL.
const awkwardName = `-it's "a" {} $x+ü%20?#.json`

func TestFileScopesBackfill(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "backfill.sh", false)
	dir := t.TempDir()
	files := fstest.MapFS{"a": {Data: []byte("new")}, awkwardName: {Data: []byte("odd")}, "sub/empty": {}, "a ": {Data: []byte("space")}}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("a", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	files["link"] = files["a"]
	args := []string{dir, p.bucket, "out"}
	a := p.url + "out/a"
	p.handle(0, "created", a)
	p.handle(0, "created", p.url+"out/sub/empty")
	p.run(t, 14, `^[^\n]*overlaps.*\n.*\n.*hint: .*backfill.*#it-overlaps`, "put", "-r", "--scope", p.url+"out/", dir, p.url+"out/")

	p.refusesEmpty(args...)
	p.refuses("No such file", dir+"/typo", p.bucket, "out")
	p.whileOwned(a, func() { p.fails("lease is taken", args...) })
	p.has(p.bucket, "out/a", "x")
	p.has(p.bucket, "out/"+awkwardName, "odd")

	old := p.token(a)
	p.races(args...)
	p.refusesToken(10, old, a)
	p.succeeds(dir, p.bucket, "out/")
	for name, file := range files {
		p.has(p.bucket, "out/"+name, string(file.Data))
	}
	p.handle(0, "replaced", a)
	p.run(t, 0, "", "audit", p.url+"out/")

	fresh := t.TempDir()
	if err := os.CopyFS(fresh, fstest.MapFS{"new.csv": {}, "new (2)": {}, "résumé": {}, "voilà": {}, "表": {}}); err != nil {
		t.Fatal(err)
	}
	for _, space := range "\u00a0\u1680\u2003\u202f\u205f\u3000" {
		if err := os.WriteFile(fresh+"/copy"+string(space), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if code, said := p.execute(fresh, p.bucket, "out"); code != 0 || strings.Contains(said, "hides") {
		t.Errorf("new files: exit code %d\n%s", code, said)
	}

	unsupported := t.TempDir()
	if err := os.CopyFS(unsupported, fstest.MapFS{"star*": {}, "line\nbreak": {}}); err != nil {
		t.Fatal(err)
	}
	p.refuses("wildcard", unsupported, p.bucket, "out")
}

func TestFileScopesMove(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "move.sh", true)
	to := serverstest.Name(t)
	args := []string{p.bucket, to, "out"}
	a := p.url + "out/a"
	moved := "s3://" + to + "/out/"
	p.handle(0, "created", a, "--metadata", "team=sales", "--metadata", "tier=gold", "--content-type", "text/csv", "--expires", "2099-01-01")
	p.handle(0, "created", p.url+"out/"+awkwardName)

	p.refusesEmpty(args...)
	p.refuses("not found", args...)
	makeBuckets(t, p.minio, to)
	proven.At(t, p.minio, to, p.env["AWS_ENDPOINT_URL"])
	p.whileOwned(a, func() { p.fails("lease", args...) })
	p.run(t, 1, "not found", "ls", moved)

	old := p.token(a)
	p.failsWithout("^PUT /"+to+"/out/a", args...)
	if !p.races(args...) {
		t.Fatal("neither run has finished the copy")
	}
	if obj := p.has(to, "out/a", "x"); obj.Metadata["team"] != "sales" || *obj.ContentType != "text/csv" {
		t.Errorf("the copy has the metadata %v and the type %s", obj.Metadata, *obj.ContentType)
	} else if obj.Metadata["tier"] != "" || obj.ExpiresString != nil {
		t.Errorf("the page says that tier and Expires are dropped, but the copy has %v and %v", obj.Metadata, obj.ExpiresString)
	}
	p.handle(18, "was left", a)
	p.refusesToken(10, old, a)
	p.refusesToken(14, old, moved+"a")
	p.run(t, 1, "violation: unfenced", "audit", moved)

	p.handle(0, "replaced", moved+awkwardName)
	p.run(t, 0, "replaced", "put", "--scope", moved+"a", "--from-command", moved+"a", "--", "printf", "newer")
	p.succeeds(args...)
	p.has(to, "out/a", "newer")
	p.run(t, 0, "", "audit", moved)
}

func TestFileScopesRemoveState(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, versioned := range map[string]bool{"unversioned": false, "versioned": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newFileProcedure(t, "remove-state.sh", versioned)
			removeFileState(t, p)
			if versioned { // the file's noncurrent versions remain
				p.run(t, 1, "violation: fence-lost", "audit", p.url+"out/")
			} else {
				p.run(t, 0, " 0 violations", "audit", p.url+"out/")
			}
		})
	}
}

func removeFileState(t *testing.T, p *fileProcedure) {
	const key = "out/gone" + awkwardName
	gone := p.url + key
	p.handle(0, "created", gone)
	p.handle(0, "created", p.url+"out/kept")
	p.run(t, 0, "created", "put", "--scope", p.url+"out/kept-prefix/", "-", p.url+"out/kept-prefix/k")
	kept := p.versions("/kept")

	p.refusesEmpty(p.bucket, key)
	for _, existing := range []string{key, "out/kept-prefix"} {
		p.refuses("cannot confirm", p.bucket, existing)
	}
	p.refuses("", p.bucket, key+"/")
	p.failsWithout("^HEAD /[^/]+/out/", p.bucket, key)

	// The file gets a second generation of its scope, and both must go.
	first := p.token(gone)
	p.run(t, 0, "", "leave", "--yes", gone)
	p.run(t, 0, "", "init", "--scope", gone)
	p.run(t, 0, "deleted", "rm", "--scope", gone, gone)
	p.whileOwned(gone, func() { p.fails("lease", p.bucket, key) })
	old := p.token(gone)
	p.failsWithout("^POST .*delete", p.bucket, key)
	p.failsWithout("claims.*versions", p.bucket, key) // after the counter is gone
	p.refusesToken(10, old, gone)

	p.races(p.bucket, key)
	p.execute(p.bucket, key) // exits with code 2 if the two runs have already removed everything
	if state := p.versions(`^\.s3fence/.*gone`); len(state) > 0 {
		t.Fatalf("%q remain", state)
	}
	p.refuses("none owns", p.bucket, key)
	p.refusesToken(13, old, gone)
	p.handle(0, "created .* token 1 ", gone)
	p.refusesToken(13, old, gone)
	p.refusesToken(14, first, gone)

	p.run(t, 0, "deleted", "rm", "--scope", gone, gone)
	p.succeeds(p.bucket, key)
	if now := p.versions("/kept"); !slices.Equal(kept, now) {
		t.Errorf("other scopes have changed from %q to %q", kept, now)
	}
	p.run(t, 0, "nothing is wrong", "status", p.url)
}

func TestFileScopesRemoveStateInATable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "remove-state.sh", true)
	items := p.useTable()
	left := func(want int) {
		t.Helper()
		if got := items("gone"); len(got) != want {
			t.Fatalf("the items are %q, want %d", got, want)
		}
	}
	const key = "out/gone" + awkwardName
	gone := p.url + key
	p.handle(0, "created", gone)
	p.handle(0, "created", p.url+"out/kept")
	p.run(t, 0, "", "leave", "--yes", gone)
	p.run(t, 0, "", append([]string{"init", "--scope", gone}, p.issuer...)...)
	p.run(t, 0, "deleted", "rm", "--scope", gone, gone)
	p.whileOwned(gone, func() { p.fails("lease", p.bucket, key) })
	old := p.token(gone)

	p.failsWithout("DeleteItem", p.bucket, key)
	left(2)
	if pointers := p.versions(`^\.s3fence/counters/.*gone`); len(pointers) != 2 {
		t.Fatalf("the pointers are %q", pointers)
	}
	p.failsWithout("^POST .*delete", p.bucket, key) // after an item is gone
	left(1)
	p.failsWithout("claims.*versions", p.bucket, key) // after its pointer is gone
	p.refusesToken(10, old, gone)

	p.races(p.bucket, key)
	p.execute(p.bucket, key) // exits with code 2 if the two runs have already removed everything
	left(0)
	if state := p.versions(`^\.s3fence/.*gone`); len(state) > 0 {
		t.Fatalf("%q remain", state)
	}
	p.handle(0, "created .* token 1 ", gone)
	p.refusesToken(13, old, gone)
	p.handle(0, "replaced .* token 2 ", p.url+"out/kept")

	// With one generation, the interrupted run has removed the item of the scope that the next run ends again.
	p.run(t, 0, "deleted", "rm", "--scope", gone, gone)
	p.failsWithout("^POST .*delete", p.bucket, key)
	left(0)
	p.succeeds(p.bucket, key)
	p.run(t, 0, "nothing is wrong", "status", p.url)
}

func TestFileScopesReturnInATable(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "return-to-files.sh", false)
	items := p.useTable()
	out := p.url + "out/"
	p.handle(0, "created", out+"file")
	p.run(t, 0, "", "leave", "-r", "--yes", out)
	p.run(t, 0, "", "init", "--scope", out)
	p.failsWithout("DeleteItem", p.bucket, "out")
	p.succeeds(p.bucket, "out")
	if left := items("/out/file/"); len(left) > 0 {
		t.Errorf("%q remain", left)
	}
	p.handle(0, "replaced .* token 1 ", out+"file")
}

func TestFileScopesReturn(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "return-to-files.sh", true)
	out := p.url + "out/"
	a := out + "a"
	beside := p.url + "outer/a"
	files := []string{a, out + "sub/" + awkwardName}
	for _, url := range append(files, beside) {
		p.handle(0, "created", url)
	}
	p.putPlain("out/marker/") // MinIO does not let adopt rewrite it
	p.putPlain("out-typo/k")
	ofFile := p.token(a)
	p.refuses("overlaps", p.bucket, "out")
	p.run(t, 0, "", "leave", "-r", "--yes", p.url)
	p.run(t, 0, "", "init", "--scope", out)

	p.refusesEmpty(p.bucket, "out")
	p.refuses("out-typo", p.bucket, "out-typo")
	p.whileOwned(out, func() { p.fails("lease is taken", p.bucket, "out") })
	ofPrefix := p.token(out)
	p.failsWithout(`^(PUT|POST) /[^/]+/out/a\b`, p.bucket, "out")
	p.refusesToken(10, ofFile, a) // so its fence is still there
	p.failsWithout("claims.*versions", p.bucket, "out")
	p.handle(14, "overlaps", out+"new")

	p.races(p.bucket, "out")
	p.succeeds(p.bucket, "out")
	p.has(p.bucket, "out/a", "x")
	p.refusesToken(13, ofFile, a)
	p.run(t, 1, "violation: fence-lost", "audit", out+"sub/")
	for _, url := range files {
		p.handle(0, "replaced .* token 1 ", url)
	}
	p.refuses("was left", p.bucket, "out")
	p.refusesToken(14, ofFile, a)
	p.refusesToken(10, ofPrefix, a)
	p.handle(18, "was left", beside)
	p.run(t, 0, "nothing is wrong", "status", p.url)
	p.run(t, 0, " 0 violations", "audit", out+"sub/")
}

// A key can hold a control sequence for the administrator's terminal.
func TestFileScopesReturnEscapesKeys(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "return-to-files.sh", false)
	const key = "out/red\x1b[31m\u202e"
	p.putPlain(key) // the command starts a scope for such a name only if the file exists
	p.handle(0, "replaced", p.url+key)
	p.run(t, 0, "", "leave", "-r", "--yes", p.url)
	p.run(t, 0, "", "init", "--scope", p.url+"out/")
	p.denied.Store(regexp.MustCompile(`^(PUT|POST) /[^/]+/out/red`))
	code, out := p.execute(p.bucket, "out")
	if code == 0 || !strings.Contains(out, `not adopted: "`+p.url+`out/red\u001b[31m\u202e"`) || strings.ContainsAny(out, "\x1b\u202e") {
		t.Errorf("exit code %d: %q", code, out)
	}
}

func TestFileScopesReturnWithoutFiles(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "return-to-files.sh", false)
	out := p.url + "out/"
	p.handle(0, "created", out+"a")
	p.run(t, 0, "", "leave", "-r", "--yes", out)
	p.run(t, 0, "", "init", "--scope", out)
	p.run(t, 0, "deleted", "rm", "--scope", out, out+"a")
	p.succeeds(p.bucket, "out")
	p.handle(0, "created", out+"a")
}

func TestFileScopesKeepTheStateOfARecreatedFile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p := newFileProcedure(t, "remove-state.sh", false)
	file := p.url + "out/a"
	const writeBeforeLeave = `s3fence() {
		[ "$1" != leave ] || echo delayed | command s3fence put --scope "${url%/}" - "${url%/}"
		command s3fence "$@"
	}
	`
	p.script = writeBeforeLeave + p.script
	p.handle(0, "created", file)
	p.run(t, 0, "deleted", "rm", "--scope", file, file)
	p.fails("cannot confirm", p.bucket, "out/a")
	p.run(t, 0, "", "init", "--scope", file)
	p.handle(0, "replaced", file)
}
