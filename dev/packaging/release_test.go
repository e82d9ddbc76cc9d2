//go:build unix

package packaging

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// TestRelease makes a release for this platform, and installs each of its packages in a folder.
func TestRelease(t *testing.T) {
	slow(t)
	config := regexp.MustCompile(`goos: \[.*\]\n(\s+)goarch: \[.*\]`).
		ReplaceAllString(read(t, ".goreleaser.yaml"), "goos: ["+runtime.GOOS+"]\n${1}goarch: ["+runtime.GOARCH+"]")
	source := newShell(clone(t), onPath(tool(t, "goreleaser")), "CONFIG="+config)
	source.run(t, `
		git remote set-url origin https://github.com/s3fence/s3fence
		git tag v1.2.3
		mkdir dist.wheels && echo >dist.wheels/stand-in.whl
		goreleaser release --skip=publish,announce,sbom,validate --config - <<<"$CONFIG"`)
	sums := source.run(t, "cat dist/SHA256SUMS")
	if !strings.Contains(sums, "stand-in.whl") {
		t.Errorf("the checksums leave out the wheels:\n%s", sums)
	}

	for _, p := range []struct{ format, unpack, bin, page string }{
		{"tar.gz", `tar -xzf "$DIST"/*.tar.gz`, ".", "man/man1"},
		{"deb", `bsdtar -xOf "$DIST"/*.deb 'data.tar*' | bsdtar -xf -`, "usr/bin", "usr/share/man/man1"},
		{"rpm", `bsdtar -xf "$DIST"/*.rpm`, "usr/bin", "usr/share/man/man1"},
	} {
		if p.format != "tar.gz" && runtime.GOOS != "linux" {
			continue
		}
		t.Run(p.format, func(t *testing.T) {
			root := t.TempDir()
			newShell(root, onPath(tool(t, "goreleaser")), "DIST="+filepath.Join(source.dir, "dist")).run(t, p.unpack)
			if _, err := os.Stat(filepath.Join(root, p.page, "s3fence-sync.1")); err != nil || !strings.Contains(sums, "."+p.format) {
				t.Errorf("the manual: %v; the checksums:\n%s", err, sums)
			}
			if p.format == "tar.gz" { // the changelog and the help point to these files
				newShell(root).run(t, "ls docs/stores.md docs/reference/errors.md examples/audit/suspects.sql")
			}
			runMainJob(t, filepath.Join(root, p.bin), "v1.2.3")
		})
	}
}

// TestWorkflows lints our workflows, and that of the docs against action.yml.
func TestWorkflows(t *testing.T) {
	slow(t)
	block := regexp.MustCompile("(?s)```yaml\n(on:.*?)```").FindStringSubmatch(read(t, "docs/pipelines.md"))
	if block == nil {
		t.Fatal("docs/pipelines.md has no workflow")
	}
	workflow := strings.ReplaceAll(block[1], "./.github/s3fence", "./")
	newShell(clone(t), onPath(tool(t, "actionlint")), "WORKFLOW="+workflow).run(t, `
		echo "$WORKFLOW" >.github/workflows/recipe.yml
		actionlint
		shellcheck .github/action/*.sh`)
}
