package dirsync

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

func TestDownloadWritesThroughNoLink(t *testing.T) {
	t.Parallel()
	disk.NeedSymlinks(t)
	p := newPlace(t)
	p.put("s", "m/releases/1/f", "one")
	p.put("s", "m/site/stable/sub/f", "two")
	dir := tree(t, map[string]string{"releases/1/f": "one", "site/index": ""})
	if err := os.Symlink(filepath.FromSlash("../releases/1"), filepath.Join(dir, "site", "stable")); err != nil {
		t.Fatal(err)
	}
	before := hashes(t, dir, "")
	for _, dryRun := range []bool{true, false} {
		got := collect(Download(t.Context(), p.g, "m", dir, &DownloadOptions{DryRun: dryRun}))
		if got.count("releases/1/f fetched") != 1 || got.count(filepath.Join(dir, "site", "stable")+" is a symbolic link") != 1 {
			t.Errorf("dry run %v: %q, %v", dryRun, got.lines, got.err)
		}
	}
	if after := hashes(t, dir, ""); !maps.Equal(after, before) {
		t.Errorf("the directory has %v, want %v", after, before)
	}
}

// An excluded folder marker is not created, so neither its name nor what is in its way matters.
func TestExcludedFolderMarkers(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	for _, key := range []string{"cache/", "logs//", "tmp/", "empty/", "keep"} {
		p.put("s", "m/"+key, "")
	}
	var o SyncDownOptions
	o.Rules = parseRules(t, "-cache/* -logs -tmp")
	o.Delete = true
	collect(Download(t.Context(), p.g, "m", tree(t, map[string]string{"cache": ""}), &o.DownloadOptions)).want(t, nil, "empty fetched", "keep fetched")
	dir := tree(t, map[string]string{"cache": ""})
	p.down(dir, o).want(t, nil, "empty fetched", "keep fetched", "cache deleted")
	if got := slices.Sorted(maps.Keys(hashes(t, dir, ""))); !slices.Equal(got, []string{"empty", "keep"}) {
		t.Errorf("the directory has %q", got)
	}
}

// Another tool may have uploaded a download's temporary files.
func TestSyncDownOfTemporaryNames(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	file, inDirectory := fspath.TempName(), fspath.TempName()+"/a"
	p.put("s", "m/"+file, "1")
	p.put("s", "m/"+inDirectory, "1")
	dir := t.TempDir()
	p.down(dir, SyncDownOptions{}).want(t, nil, file+" fetched", inDirectory+" fetched")
	p.put("s", "m/"+file, "22")
	p.down(dir, SyncDownOptions{}).want(t, nil, file+" fetched", inDirectory+" unchanged")
}

func TestDownloadSendsHeadsOnlyForTombstones(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.put("s", "m/b", "1")
	p.bury("m/gone")
	collect(Download(t.Context(), p.g, "m/", t.TempDir(), nil)).want(t, nil, "a fetched", "b fetched")
	if n := p.heads.Load(); n != 1 {
		t.Errorf("%d HEADs", n)
	}
}
