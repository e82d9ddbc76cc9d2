package dirsync

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// A file that a key spells differently is extra only if the disk tells the two spellings apart.
func TestSyncDownOfAnotherSpelling(t *testing.T) {
	for _, tt := range []struct{ name, key, file, rules string }{
		{name: "the key's directory sorts first", key: "Docs/f", file: "docs/f"},
		{name: "the file's directory sorts first", key: "docs/f", file: "Docs/f"},
		{name: "a file's own name", key: "README", file: "readme"},
		{name: "normalization", key: "cafe\u0301/f", file: "caf\u00e9/f"},
		{name: "an excluded key", key: "Docs/f", file: "docs/f", rules: "-Docs"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			same := disk.SameName(t, strings.TrimSuffix(tt.key, "/f"), strings.TrimSuffix(tt.file, "/f"))
			p := newPlace(t)
			p.put("s", "m/"+tt.key, "1")
			for i := range 8 { // so that the walk reaches the file after its download
				p.put("s", fmt.Sprint("m/between", i), "1")
			}
			dst := tree(t, map[string]string{tt.file: "1"})
			for round, dry := range []bool{true, false, false, false, true} {
				write(t, filepath.Join(dst, "extra"), "1")
				want := 1
				if !same && round < 2 {
					want++
				}
				down := p.down(dst, SyncDownOptions{
					DownloadOptions: DownloadOptions{Concurrency: 1, DryRun: dry, Rules: parseRules(t, tt.rules)},
					SyncOptions:     SyncOptions{Delete: true, MaxDelete: want},
				})
				if down.err != nil || down.count(" deleted") != want || down.count(" kept") != 0 || !slices.Contains(down.lines, "extra deleted") {
					t.Fatalf("round %d: %q, %v; want %d deletions", round, down.lines, down.err, want)
				}
			}
			if _, err := os.ReadFile(filepath.Join(dst, tt.key)); err != nil && (same || tt.rules == "") {
				t.Error(err)
			}
		})
	}
}

func TestTombstoneOfAnotherSpellingKeepsNoFile(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	p.put("s", "m/Docs/f", "1")
	p.bury("m/Docs/f")
	dst := tree(t, map[string]string{"docs/f": "1"})
	p.down(dst, SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}).want(t, nil, "a fetched", "docs/f deleted")
}

func TestHardLinkIsExtra(t *testing.T) {
	p := newPlace(t)
	p.put("s", "m/a", "1")
	dst := t.TempDir()
	o := SyncDownOptions{SyncOptions: SyncOptions{Delete: true}}
	p.down(dst, o).want(t, nil, "a fetched")
	if err := os.Link(filepath.Join(dst, "a"), filepath.Join(dst, "b")); err != nil {
		t.Fatal(err)
	}
	p.down(dst, o).want(t, nil, "a unchanged", "b deleted")
}

// A hard link stands in for a second spelling, so that this runs on every disk.
func TestAliasesAreComparedAsFiles(t *testing.T) {
	dst := t.TempDir()
	for _, name := range []string{"aliased", "extra"} {
		writeFixed(t, filepath.Join(dst, name), "1", fixed)
	}
	s := &syncDown{downloader: newDownloader(nil, "m", dst, nil), SyncOptions: SyncOptions{Delete: true}}
	if err := s.open(); err != nil {
		t.Fatal(err)
	}
	defer s.close()
	var extras []extra
	for e := range s.files(t.Context()) {
		extras = append(extras, extra{Entry: e})
	}
	if err := os.Link(filepath.Join(dst, "aliased"), filepath.Join(dst, "key")); err != nil {
		t.Fatal(err)
	}
	left, err := s.withoutAliased(extras, []alias{*s.aliasOf("key"), {name: "missing"}})
	if err != nil || len(left) != 1 || left[0].Name != "extra" {
		t.Errorf("%v, %v", left, err)
	}
}

func TestLinkIsNoSignOfCaseFolding(t *testing.T) {
	disk.NeedSymlinks(t)
	if disk.SameName(t, "data", "DATA") {
		t.Skip("the disk ignores case")
	}
	p := newPlace(t)
	p.put("s", "m/X", "1")
	p.put("s", "m/x", "1")
	for file, link := range map[string]func(*os.Root, string, string) error{"data/1": (*os.Root).Symlink, "data": (*os.Root).Link} {
		dst := tree(t, map[string]string{file: "1"})
		root, err := os.OpenRoot(dst)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(link(root, "data", "DATA"), root.Close()); err != nil {
			t.Fatal(err)
		}
		p.down(dst, SyncDownOptions{DownloadOptions: DownloadOptions{DryRun: true}}).want(t, nil, "X fetched", "x fetched")
	}
}
