package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The release covers all systems, and each archive contains the pages that .ci/pages
// generates.
func TestReleaseConfiguration(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	b, err := os.ReadFile("../../.goreleaser.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var c struct {
		Version int
		Before  struct{ Hooks []string }
		Builds  []struct {
			Main                              string
			Env, Goos, Goarch, Flags, Ldflags []string
		}
		Archives []struct{ Files []any }
		Checksum struct{ Algorithm string }
		Sboms    []struct{ Artifacts string }
	}
	if err := yaml.Unmarshal(b, &c); err != nil {
		t.Fatal(err)
	}
	if c.Version != 2 || len(c.Builds) != 1 || len(c.Archives) != 1 || len(c.Sboms) != 1 || c.Sboms[0].Artifacts != "archive" || c.Checksum.Algorithm != "sha256" {
		t.Fatalf("%+v", c)
	}
	build := c.Builds[0]
	if build.Main != "./cmd/s3fence" || !slices.Equal(build.Goos, []string{"linux", "darwin", "windows"}) || !slices.Equal(build.Goarch, []string{"amd64", "arm64"}) ||
		!slices.Equal(build.Flags, []string{"-trimpath"}) || !slices.Equal(build.Env, []string{"CGO_ENABLED=0"}) ||
		!slices.Equal(build.Ldflags, []string{"-s -w -X main.release=v{{ .Version }}"}) {
		t.Errorf("%+v", build)
	}
	if last := c.Before.Hooks[len(c.Before.Hooks)-1]; last != ".ci/pages dist.pages/s3fence dist.pages" {
		t.Fatalf("the pages are made by %q", last)
	}
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("there is no bash to run .ci/pages")
	}
	pages := t.TempDir()
	if out, err := exec.Command("bash", "../../.ci/pages", exe(), pages).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, f := range c.Archives[0].Files {
		name, fixed := f.(string)
		at, least := filepath.Join("../..", name), 1
		if !fixed {
			src := f.(map[string]any)["src"].(string)
			at, least = filepath.Join(pages, strings.TrimPrefix(src, "dist.pages/")), 4
		}
		if found, err := filepath.Glob(at); err != nil || len(found) < least {
			t.Errorf("%v of the archive matches %d files: %v", f, len(found), err)
		}
	}
}

// A release build has the version that the linker was given.
func TestReleaseVersion(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for _, args := range [][]string{{"version"}, {"--version"}, {"version", "--json"}} {
		b, err := exec.CommandContext(t.Context(), exe(), args...).Output()
		want := regexp.MustCompile(`^s3fence v1\.2\.3\n`)
		if len(args) == 2 {
			want = regexp.MustCompile(`^\{"op":"version","outcome":"done","version":"v1\.2\.3",.*"go":"go[^"]+","platform":"[a-z]+/[a-z0-9]+"\}\n$`)
		}
		if err != nil || !want.Match(b) {
			t.Errorf("%s: %q, %v", strings.Join(args, " "), b, err)
		}
	}
}
