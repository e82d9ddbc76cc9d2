package transfer

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A mirror of the folder site/web spares what a .gitignore means from where it lies, also without a logger.
func TestDeleteSparesWhatGitIgnores(t *testing.T) {
	t.Parallel()
	extra := []string{".env", "old.js", "uploads/a", "uploads/b/c"}
	uploads := extra[2:]
	for name, tt := range map[string]struct {
		home   string
		lines  string
		spared []string
	}{
		"a folder":               {"site", "/web/uploads/", uploads},
		"a file":                 {"site", "web/.env", []string{".env"}},
		"two folders up":         {".", "/*/web/uploads", uploads},
		"any depth":              {".", "**/web/*.js", []string{"old.js"}},
		"all folders":            {"site", "/web/*/", uploads},
		"names with a letter":    {"site", "/web/*a*", uploads},
		"an exception":           {"site", "/web/uploads/* !/web/uploads/a", []string{"uploads/b/c"}},
		"below the source":       {"site/web/uploads", "/b/", []string{"uploads/b/c"}},
		"another folder":         {"site", "/api/uploads/", nil},
		"beside the source":      {"other", "/web/uploads/", nil},
		"the whole source":       {".", "site web/ /site/* /site/** site/web/* site/web/** site/web/**/* !site/web/.keep", nil},
		"the source, and a part": {"site", "web /web/uploads/b/ /web/*", []string{"uploads/b/c"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPlace(t)
			root := tree(t, map[string]string{"site/web/new.js": "1"})
			dir := filepath.Join(root, "site", "web")
			var lines Rules
			for line := range strings.FieldsSeq(tt.lines) {
				lines = append(lines, rules(t, "-"+line)...)
			}
			lines = lines.FromFile(filepath.Join(root, tt.home, ".gitignore"))
			var deleted []string
			for _, name := range extra {
				p.put("s", "m/"+name, "1")
				if !slices.Contains(tt.spared, name) {
					deleted = append(deleted, name+" deleted")
				}
			}
			o := SyncOptions{Delete: true, MaxDelete: len(deleted)}
			up := SyncUpOptions{SyncOptions: o}
			up.Rules = lines
			p.mirror(dir, up).want(t, nil, append([]string{"new.js created"}, deleted...)...)

			p.mirror(dir, *deleteUp()) // all of them are tombstones now
			for _, name := range extra {
				write(t, filepath.Join(dir, name), "1")
			}
			down := SyncDownOptions{SyncOptions: o}
			down.Rules = lines
			p.down(dir, down).want(t, nil, append([]string{"new.js fetched"}, deleted...)...)
		})
	}
}

// In a shared scope, a spared object may be the only sign of a newer owner.
func TestSparedObjectShowsANewerOwner(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	p.put("s", "m/page", "1")
	older := p.owner()
	p.put("s", "m/new.js", "1")
	root := tree(t, map[string]string{"dist/a": "1"})
	o := deleteUp()
	o.Rules = rules(t, "-dist/*.js").FromFile(filepath.Join(root, ".gitignore"))
	got := collect(SyncUp(t.Context(), p.g, older, Dir(filepath.Join(root, "dist")), "m", o))
	if !errors.Is(got.err, ErrNotDeleted) || p.live("m/")["page"] != "1" {
		t.Errorf("%q, %v", got.lines, got.err)
	}
}
