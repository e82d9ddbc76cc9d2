package dirsync

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// sourceOf returns a directory named dist with the given files.
func sourceOf(t *testing.T, names string) string {
	files := map[string]string{}
	for name := range strings.FieldsSeq(names) {
		files["dist/"+name] = "1"
	}
	return filepath.Join(tree(t, files), "dist")
}

// selection returns the names that an upload of dir to s3://bucket/www/site would send.
func selection(t *testing.T, dir string, rs Rules) (names []string, err error) {
	w := Walk{Rules: rs}
	if w.Rules, err = w.CheckRules(t.Context(), Dir(dir), "s3://bucket/www/site", nil); err != nil {
		return nil, err
	}
	for e, err := range Dir(dir).Files(t.Context(), w) {
		if err := errors.Join(err, e.Err); err != nil {
			t.Fatal(err)
		}
		names = append(names, e.Name)
	}
	slices.Sort(names)
	return names, nil
}

// The first spelling in the error matches the name, and the second leaves it alone.
func TestNearMissHasASpellingForEachMeaning(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ rules, name string }{
		{"-.env", "api/.env"},
		{"+* -.env", "api/.env"},
		{"-node_modules/", "a/b/node_modules/x/y"},
		{"-secret*", "a/secret.txt"},
		{"-.*", "a/.git/config"},
		{"-{logs/*,.env}", "api/.env"},
		{"-*/uploads/*", "uploads/a"},
		{"-*/*.map", "a.map"},
		{"-{*/a,*/b}", "b"},
		{"+**/*.csv", "a.csv"},
		{"-* +{**/*.csv,**/*.tsv}", "a.tsv"},
		{"+data/**/*.csv", "data/a.csv"},
		{"+**/docs", "docs/a"},
		{"-dist/.env", ".env"},
		{"-/dist/.env", ".env"},
		{"-dist/*.map", "js/a.map"},
		{"-{dist/a,dist/b}", "b"},
		{"-site/uploads/*", "uploads/a"},
		{"-www/site/uploads", "uploads/a"},
		{"-bucket/www/site/uploads/", "uploads/a"},
		{"+dist/sub/*", "sub/deep/a"},
		{"-* +site/*", "a"},
		{"+dist/", "a"},
		{"-dist/* +*.html", "a"},
		{"-.env,keys", "keys/id"},
		{"-*.log,*.{tmp,bak},", "a/b.bak"},
		{"-dist/a,dist/b", "dist/b"},
	} {
		dir := sourceOf(t, tt.name)
		_, err := selection(t, dir, parseRules(t, tt.rules))
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), `"`+tt.name+`"`) || strings.Contains(err.Error(), "--include") {
			t.Errorf("%s, %s: %v", tt.rules, tt.name, err)
			continue
		}
		quoted := regexp.MustCompile(`'([^']*)'`).FindAllStringSubmatch(err.Error(), -1)
		includes := strings.Contains(err.Error(), "does not include")
		for i, spelling := range []string{quoted[1][1], quoted[2][1]} {
			fixed := strings.Replace(tt.rules, quoted[0][1], spelling, 1)
			if names, err := selection(t, dir, parseRules(t, fixed)); err != nil || (len(names) == 1) != (includes == (i == 0)) {
				t.Errorf("%s in place of %s: %q, %v", fixed, tt.rules, names, err)
			}
		}
	}
}

func TestNoNearMiss(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ rules, files, want string }{
		{"-.env", ".env a/b", "a/b"},
		{"-nothing -dist/nothing", "a", "a"},
		{"-logs/*", "logs/a app/logs/a", "app/logs/a"},
		{"-.env -*/.env", ".env a/.env b", "b"},
		{"-api -.env", "api/.env b", "b"},
		{"-.env +api/.env", ".env api/.env", "api/.env"},
		{"-*/*", "a b/c", "a"},
		{"-*/", "a b/c", "a"},
		{"+a", "a b/a", "a"},
		{"+**/*.csv +*.csv", "a.csv b/a.csv", "a.csv b/a.csv"},
		{"+**/*.csv -/a.csv", "a.csv b/a.csv", "b/a.csv"},
		{"+/*.csv", "a.csv b/a.csv", "a.csv"},
		{"+/docs", "docs/a b/docs/a", "docs/a"},
		{"-dist/cache", "cache/a dist/cache/a", "cache/a"},
		{"-site/*.log", "a.log site/z.log", "a.log"},
		{"-dist -dist/* -site/", "a", "a"},
		{"-*.py[cod] -*.{log,tmp} -[Bb]in", "a.py a.pyc a.log [id].js", "[id].js a.py"},
		{`-\[id\].js`, "[id].js i.js", "i.js"},
		{"-[id].js +*.js", "[id].js", "[id].js"},
		{"-a,b", "a a,b", "a"},
		{"-a,b -/a", "a c", "c"},
		{`-a\,b -a[,]b -{a,b}c`, "a", "a"},
		{"-*,v", "a", "a"},
		{"+a,b +c", "a c", "c"},
		{"+* -*.log", "a a.log", "a"},
		{"-*.log -* +a", "a b", "a"},
		{"-* +*", "a", "a"},
		{"+*.html -*/*", "a.html b/a.html", "a.html"},
		{"-a +/*", "a b/c", "a b/c"},
	} {
		if names, err := selection(t, sourceOf(t, tt.files), parseRules(t, tt.rules)); err != nil || strings.Join(names, " ") != tt.want {
			t.Errorf("%s: %q, %v", tt.rules, names, err)
		}
	}
}

func TestOtherSyntaxIsANearMiss(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ pattern, name, fix string }{
		{"app/[id]/*", "app/[id]/page.js", `app/\[id\]/*`},
		{"*[1].pdf", "a/report[1].pdf", `*\[1\].pdf`},
		{"[[...slug]]", "app/[[...slug]]/page.js", `\[\[...slug\]\]`},
		{"dist/[id].js", "[id].js", `dist/\[id\].js`},
		{"{{name}}/", "{{name}}/a", `\{\{name\}\}/`},
		{"[id]/*.{js,map}", "[id]/a.map", `\[id\]/*.{js,map}`},
		{"{name}/[a-z]", "{name}/a", `\{name\}/[a-z]`},
		{"[id]/{a,b}", "[id]/{a,b}", `\[id\]/\{a,b\}`},
		{".env, keys", "keys/id", "{.env,keys}"},
		{".env,keys", "api/.env", "{.env,keys}"},
		{"dist/a,dist/b", "b", "{dist/a,dist/b}"},
	} {
		rule, err := Exclude(tt.pattern)
		if err != nil {
			t.Fatal(err)
		}
		_, err = selection(t, sourceOf(t, tt.name), Rules{rule})
		if !errors.Is(err, engine.ErrInvalid) || !strings.Contains(err.Error(), `"`+tt.name+`"`) || !strings.Contains(err.Error(), "write '"+tt.fix+"'") {
			t.Errorf("%s, %s: %v", tt.pattern, tt.name, err)
		}
	}
}

func TestLineOfAFileIsNoList(t *testing.T) {
	t.Parallel()
	dir := sourceOf(t, "a.py [id].js")
	for _, rs := range []Rules{parseRules(t, "-*.py,cover").FromFile("list"), ignoring(dir, "*.py,cover")} {
		if names, err := selection(t, dir, rs); err != nil || len(names) != 2 {
			t.Errorf("%q, %v", names, err)
		}
	}
	if _, err := selection(t, dir, parseRules(t, "-[id].js").FromFile("list")); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("brackets: %v", err)
	}
}

func TestEveryTransferRefusesTheOrderOfRsync(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/a", "2")
	dir := sourceOf(t, "a .env")
	all := []Rules{append(ignoring(dir, ".env"), parseRules(t, "+*")...)}
	for _, patterns := range []string{"+a -*", "+*/ +a -**", "+a -/*", "+a -**/*", "-/.env +*", "-/.env +a +**", "+a -b -* +c"} {
		all = append(all, parseRules(t, patterns))
	}
	for _, rs := range all {
		up, down := deleteUp(), SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
		up.Rules = rs
		down.Rules = rs
		collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "m", &up.UploadOptions)).want(t, engine.ErrInvalid)
		p.mirror(dir, *up).want(t, engine.ErrInvalid)
		p.down(dir, down).want(t, engine.ErrInvalid)
		collect(Download(t.Context(), p.g, "m", dir, &down.DownloadOptions)).want(t, engine.ErrInvalid)
	}
}

func TestAbsolutePathIsANearMiss(t *testing.T) {
	t.Parallel()
	dir := sourceOf(t, "a/.env")
	root := filepath.ToSlash(dir)
	for _, pattern := range []string{root + "/a/.env", strings.TrimSuffix(root, "dist") + "**/.env"} {
		if _, err := selection(t, dir, parseRules(t, "-"+pattern)); !errors.Is(err, engine.ErrInvalid) {
			t.Errorf("%s: %v", pattern, err)
		}
	}
}

// No transfer needs a logger to refuse, and none writes first.
func TestEveryTransferRefusesANearMiss(t *testing.T) {
	t.Parallel()
	for _, patterns := range []string{"-.env", "-*/z/*", "-m/z/.env", "-bucket/m/z", "-dist/z", "+a +**/z", "-y,z"} {
		p := newPlace(t)
		full, few := sourceOf(t, "a z/.env"), sourceOf(t, "a")
		up, down := deleteUp(), SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
		up.Rules = parseRules(t, patterns)
		down.Rules = up.Rules
		collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(full), "m", &up.UploadOptions)).want(t, engine.ErrInvalid)
		p.mirror(full, *up).want(t, engine.ErrInvalid)

		p.put("s", "m/a", "2")
		p.down(full, down).want(t, engine.ErrInvalid)
		p.down(full, SyncDownOptions{DownloadOptions: down.DownloadOptions}).want(t, nil, "a fetched") // which leaves z alone

		p.put("s", "m/z/.env", "2")
		p.mirror(few, *up).want(t, engine.ErrInvalid)
		p.down(few, down).want(t, engine.ErrInvalid)
		collect(Download(t.Context(), p.g, "m", few, &down.DownloadOptions)).want(t, engine.ErrInvalid)
		p.mirror(few, SyncUpOptions{UploadOptions: up.UploadOptions}).want(t, nil, "a replaced")
	}
}

func TestOnlyLiveNamesAreNearMisses(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/old/.env", "1")
	p.put("s", "m/marker/.env/", "")
	dir := sourceOf(t, "a own/.env")
	o := deleteUp()
	o.Leave = []string{filepath.Join(dir, "own")}
	p.mirror(dir, *o).want(t, nil, "a created", "old/.env deleted", "marker/.env/ kept")
	o.Rules = parseRules(t, "-.env")
	p.mirror(dir, *o).want(t, nil, "a unchanged", "marker/.env/ kept")
}

// ignoring returns the rules for a .gitignore whose lines are separated by spaces.
func ignoring(path, lines string) (rs Rules) {
	for line := range strings.FieldsSeq(lines) {
		rule, _ := Exclude(line)
		rs = append(rs, rule)
	}
	return rs.FromFile(filepath.Join(path, ".gitignore"))
}

// A mirror of site/web neither transfers nor deletes what a .gitignore ignores from its own directory.
func TestGitignoreAtItsLocation(t *testing.T) {
	t.Parallel()
	names := []string{".env", "old.js", "uploads/a", "uploads/b/c"}
	uploads := names[2:]
	for name, tt := range map[string]struct {
		home    string
		lines   string
		ignored []string
	}{
		"a directory":            {"site", "/web/uploads/", uploads},
		"a file":                 {"site", "web/.env", []string{".env"}},
		"two directories up":     {".", "/*/web/uploads", uploads},
		"any depth":              {".", "**/web/o*.js", []string{"old.js"}},
		"all directories":        {"site", "/web/*/", uploads},
		"names with a letter":    {"site", "/web/*a*", uploads},
		"an exception":           {"site", "/web/uploads/* !/web/uploads/a", []string{"uploads/b/c"}},
		"a list of exceptions":   {"site", "* !*/ !*.js", []string{".env", "uploads/a", "uploads/b/c"}},
		"below the source":       {"site/web/uploads", "/b/", []string{"uploads/b/c"}},
		"another directory":      {"site", "/api/uploads/", nil},
		"beside the source":      {"other", "/web/uploads/ /.env", []string{".env"}},
		"no line":                {"site", "", nil},
		"the whole source":       {".", "site web/ /site/* /site/** site/web/* site/web/** site/web/**/* !site/web/.keep", nil},
		"the source, and a part": {"site", "web /web/uploads/b/ /web/*", []string{"uploads/b/c"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t)
			root := tree(t, map[string]string{"site/web/new.js": "1"})
			dir := filepath.Join(root, "site", "web")
			up, down := deleteUp(), SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
			up.Rules = ignoring(filepath.Join(root, tt.home), tt.lines)
			down.Rules = up.Rules
			all := append([]string{".git/config", "lib/.git"}, names...)
			others := func(first, outcome string) []string {
				lines := []string{first}
				for _, name := range names {
					if !slices.Contains(tt.ignored, name) {
						lines = append(lines, name+" "+outcome)
					}
				}
				return lines
			}
			for _, name := range all {
				p.put("s", "m/"+name, "1")
			}
			p.mirror(dir, *up).want(t, nil, others("new.js created", "deleted")...)

			p.mirror(dir, *deleteUp()) // all of them are tombstones now
			for _, name := range all {
				write(t, filepath.Join(dir, name), "1")
			}
			upload := collect(Upload(t.Context(), p.g, issue(t, p.l, "s"), Dir(dir), "other", &up.UploadOptions))
			slices.Sort(upload.lines)
			if want := slices.Sorted(slices.Values(others("new.js created", "created"))); !slices.Equal(upload.lines, want) {
				t.Errorf("got %q, %v, want %q", upload.lines, upload.err, want)
			}
			p.down(dir, down).want(t, nil, others("new.js unchanged", "deleted")...)
		})
	}
}

func TestNestedGitignoreInAnFS(t *testing.T) {
	t.Parallel()
	src := fstest.MapFS{"a": {}, "api/.gitignore": {Data: []byte(".env\n")}, "api/v2/.env": {}, ".git/HEAD": {}}
	sent := map[string]bool{}
	for e, err := range FS(src).Files(t.Context(), Walk{Rules: ignoring(".", "*.log")}) {
		sent[e.Name] = err == nil
	}
	if !maps.Equal(sent, map[string]bool{"a": true, "api/.gitignore": true}) {
		t.Error(sent)
	}
}

func TestUnreadableBesideAGitignore(t *testing.T) {
	disk.Unprivileged(t)
	dir := sourceOf(t, "a api/.gitignore api/.env volume/x")
	rs := ignoring(dir, "!keep volume/*")
	chmod := func(name string, mode os.FileMode) {
		if err := os.Chmod(filepath.Join(dir, name), mode); err != nil {
			t.Error(err)
		}
	}
	chmod("volume", 0)
	defer chmod("volume", 0o700)
	if names, err := selection(t, dir, rs); err != nil || len(names) != 3 {
		t.Errorf("an ignored directory: %q, %v", names, err)
	}
	chmod("api/.gitignore", 0)
	if _, err := selection(t, dir, rs); !errors.Is(err, os.ErrPermission) {
		t.Errorf("a .gitignore: %v", err)
	}
}
