package dirsync

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// In each case, the given .gitignore is in the directory above the source, app.
func TestAllowListForTheSource(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		given, flags string
		files        map[string]string
		want         string // the selection, or else the line that is refused
	}{
		"in the given file":         {"app/* !app/public/", "", nil, "'app/*'"},
		"in the source":             {"*.log", "", map[string]string{"app/.gitignore": "*\n!*/\n!*.html\n!.gitignore\n"}, "'*'"},
		"in two files":              {"/app/*", "", map[string]string{"app/.gitignore": "!public/\n!.gitignore\n"}, "'/app/*'"},
		"in info/exclude":           {"*.log", "", map[string]string{".git/info/exclude": "app/*\r\n!app/public/\r\n"}, "'app/*'"},
		"an excluded exception":     {"app/* !app/public/", "-/public", nil, "'app/*'"},
		"the rest is excluded":      {"app/* !app/public/", "-/.env", nil, "public/i.html"},
		"the rest is included":      {"app/* !app/public/", "+/.env", nil, ".env public/i.html"},
		"no such file":              {"app/* !app/robots.txt", "", nil, ".env public/i.html"},
		"an earlier exception":      {"!*.html app/**", "", nil, ".env public/i.html"},
		"an exception that is void": {"app/ !app/public/", "", nil, ".env public/i.html"},
		"placeholders": {
			"app/* !.gitkeep !app/logs/", "", map[string]string{"app/.gitkeep": "", "app/logs/.keep": "", "app/logs/.gitignore": ""},
			".env .gitkeep logs/.gitignore logs/.keep public/i.html",
		},
	} {
		root := tree(t, map[string]string{"app/.env": "", "app/public/i.html": ""})
		for name, text := range tt.files {
			write(t, filepath.Join(root, name), text)
		}
		names, err := selection(t, filepath.Join(root, "app"), append(ignoring(root, tt.given), parseRules(t, tt.flags)...))
		refused := errors.Is(err, engine.ErrInvalid) && strings.Contains(err.Error(), "the line "+tt.want) && strings.Contains(err.Error(), `".env"`)
		if !refused && strings.Join(names, " ") != tt.want {
			t.Errorf("%s: %q, %v", name, names, err)
		}
	}
}

func TestAllowListProtectsFromDeletion(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/public/i.html", "1")
	root := tree(t, map[string]string{"app/.env": "1"})
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
	o.Rules = ignoring(root, "app/* !app/public/")
	p.down(filepath.Join(root, "app"), o).want(t, engine.ErrInvalid)
}

func TestInfoExclude(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		home, source, lines string
		files               map[string]string
		want                string
	}{
		"at the top":           {"r", "r", "*.log", map[string]string{"r/.git/info/exclude": "secret\n"}, "web/page"},
		"carriage returns":     {"r", "r", "*.log", map[string]string{"r/.git/info/exclude": "# mine\rsecret\r"}, "web/page"},
		"UTF-16":               {"r", "r", "*.log", map[string]string{"r/.git/info/exclude": "\xff\xfes\x00*\x00"}, "web/page"},
		"above the source":     {"r", "r/web", "*.log", map[string]string{"r/.git/info/exclude": "/web/secret\n/page\n"}, "page"},
		"above the given file": {"r/web", "r/web", "*.log", map[string]string{"r/.git/info/exclude": "/web/secret\n/page\n"}, "page"},
		"the whole source":     {"r/web", "r/web", "*.log", map[string]string{"r/.git/info/exclude": "web\nweb/*\nsecret\n"}, "page"},
		"an exception":         {"r", "r", "!page", map[string]string{"r/.git/info/exclude": "secret\npage\n"}, "web/page"},
		"a lower priority":     {"r", "r", "secret", map[string]string{"r/.git/info/exclude": "!secret\n"}, "web/page"},
		"an inner repository":  {"r", "r", "*.log", map[string]string{"r/web/.git/info/exclude": "/secret\n"}, "web/page"},
		"an outer repository":  {"r", "r", "*.log", map[string]string{".git/info/exclude": "page\n", "r/.git/HEAD": ""}, "web/page web/secret"},
		"a submodule": {"r", "r", "*.log", map[string]string{
			"r/web/.git": "gitdir: ../.git/modules/web\n", "r/.git/modules/web/info/exclude": "/secret\n",
		}, "web/page"},
		"a linked work tree": {"r", "r", "*.log", map[string]string{
			"r/.git": "gitdir: ../main/.git/worktrees/r\n", "main/.git/worktrees/r/commondir": "../..\n", "main/.git/info/exclude": "secret\n",
		}, "web/page"},
	} {
		root := tree(t, tt.files)
		write(t, filepath.Join(root, "r/web/page"), "")
		write(t, filepath.Join(root, "r/web/secret"), "")
		names, err := selection(t, filepath.Join(root, tt.source), ignoring(filepath.Join(root, tt.home), tt.lines))
		if err != nil || strings.Join(names, " ") != tt.want {
			t.Errorf("%s: %q, %v", name, names, err)
		}
	}
}

func TestBracketsInAGitignore(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{"dist/[id]/key": "[id]/key", "[id]": "[id]/key", `\[id\]`: "", "[id] key": ""} {
		dir := sourceOf(t, "[id]/key")
		if names, err := selection(t, dir, ignoring(filepath.Dir(dir), lines)); err != nil || strings.Join(names, " ") != want {
			t.Errorf("%s: %q, %v", lines, names, err)
		}
	}
}

func TestDownloadKeepsTheFilesOfItsRules(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dir := tree(t, map[string]string{".gitignore": "*.log", "api/.gitignore": ".env", "api/.env": "1", "list": "*.tmp", "old": "1"})
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
	o.Rules = append(ignoring(dir, "*.log"), parseRules(t, "-*.tmp").FromFile(filepath.Join(dir, "list"))...)
	p.down(dir, o).want(t, nil, "a fetched", "old deleted")
	p.down(dir, o).want(t, nil, "a unchanged")

	p.put("s", "m/list", "2")
	o.Rules = o.Rules[1:]
	p.down(dir, o).want(t, nil, "a unchanged", "list fetched", "api/.env deleted", "api/.gitignore deleted", ".gitignore deleted")
}

func TestNestedGitignoreHasASizeLimit(t *testing.T) {
	t.Parallel()
	dir := sourceOf(t, "api/.gitignore")
	if err := os.Truncate(filepath.Join(dir, "api/.gitignore"), 1<<20+1); err != nil {
		t.Fatal(err)
	}
	if _, err := selection(t, dir, ignoring(dir, "*.log")); err == nil || !strings.Contains(err.Error(), ".gitignore is larger than 1 MiB") {
		t.Error(err)
	}
}

// A nested .gitignore costs the same however long the file above it is, even if it takes back a directory of that file.
func TestNestedGitignoreCompilesOnlyItsOwnLines(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts all goroutines
	const nested, lines = 50, 500
	dir := t.TempDir()
	for i := range nested {
		write(t, filepath.Join(dir, fmt.Sprint(i), ".gitignore"), "!out/\n")
		write(t, filepath.Join(dir, fmt.Sprint(i), "out/.gitignore"), "*.tmp\n")
	}
	rs := ignoring(dir, strings.Repeat("/*.log ", lines)+"out/")
	allocations := testing.AllocsPerRun(1, func() {
		placed := rs.in(Dir(dir))[0].git
		for i := range nested {
			if placed.ignores(fmt.Sprint(i, "/out/a")) || !placed.ignores(fmt.Sprint(i, "/out/a.tmp")) {
				t.Errorf("directory %d is misjudged", i)
			}
		}
	})
	if allocations > nested*lines {
		t.Errorf("%.0f allocations", allocations)
	}
}
