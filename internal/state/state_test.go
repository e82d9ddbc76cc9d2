package state

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/disk"
)

// Anything but a state file is refused and left unchanged. The error has its name and a cure.
func TestOpenRefuses(t *testing.T) {
	build := func(t *testing.T, path string, statements string) {
		db, err := sql.Open("sqlite", path)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		if _, err := db.ExecContext(t.Context(), statements); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		name string
		at   func(t *testing.T, path string)
		want string
	}{
		{"text", func(t *testing.T, path string) {
			if err := os.WriteFile(path, bytes.Repeat([]byte("not a database\n"), 1000), 0o600); err != nil {
				t.Fatal(err)
			}
		}, "it is not a state file, or is damaged: choose another name, or remove it"},
		{"short text", func(t *testing.T, path string) {
			if err := os.WriteFile(path, []byte("a,b\n"), 0o600); err != nil {
				t.Fatal(err)
			}
		}, "it is not a state file, or is damaged: choose another name, or remove it"},
		{"another program's", func(t *testing.T, path string) {
			build(t, path, "CREATE TABLE files (name TEXT)")
		}, "it is the database of another program: choose another name"},
		{"a marked one of another program", func(t *testing.T, path string) {
			build(t, path, "PRAGMA application_id = 77; CREATE TABLE t (c)")
		}, "it is the database of another program: choose another name"},
		{"newer", func(t *testing.T, path string) {
			open(t, path).Close()
			build(t, path, "PRAGMA user_version = 2; PRAGMA wal_checkpoint")
		}, "it has format 2, but this s3fence supports format 1: use a newer s3fence, or remove the file, which is only a cache"},
		{"damaged", func(t *testing.T, path string) {
			f := open(t, path)
			must(t, remember(f, "k"))
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for i := 100; i < len(b); i++ {
				b[i] = 0xff
			}
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}, "it is damaged: remove it, with its -wal and -shm, since it is only a cache"},
		{"folder", func(t *testing.T, path string) {
			if err := os.Mkdir(path, 0o700); err != nil {
				t.Fatal(err)
			}
		}, "it is a directory: name a file in it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := path(t)
			tt.at(t, path)
			before, _ := os.ReadFile(path)
			f, err := Open(path)
			if err == nil {
				f.Close()
				t.Fatal("opened")
			}
			if got := err.Error(); !strings.HasPrefix(got, "open state file "+path+": "+tt.want) {
				t.Errorf("got  %s\nwant %s", got, tt.want)
			}
			if after, _ := os.ReadFile(path); !bytes.Equal(before, after) {
				t.Error("it was changed")
			}
		})
	}
	missing := filepath.Join(t.TempDir(), "none", "state")
	_, notFound := os.Open(missing)
	for name, path := range map[string]string{"": "no file given", missing: errors.Unwrap(notFound).Error()} {
		if _, err := Open(name); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%q: %v, want %s", name, err, path)
		}
	}
}

// The file holds tokens and file names, which are private.
func TestMode(t *testing.T) {
	disk.NeedModes(t)
	path := path(t)
	f := open(t, path)
	must(t, remember(f, "k"))
	j := begin(t, f, Run{})
	defer j.Close()
	for _, suffix := range []string{"", "-wal", "-shm", ".lock"} {
		st, err := os.Stat(path + suffix)
		if err != nil {
			t.Fatal(err)
		}
		if st.Mode() != 0o600 {
			t.Errorf("%s has mode %v", suffix, st.Mode())
		}
	}
}

// Names with characters that are special in a URL still work.
func TestNames(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a b", "50%25", disk.LegalName("what?mode=memory"), "#1", "ü"} {
		path := filepath.Join(dir, name)
		f := open(t, path)
		must(t, remember(f, "k"))
		if err := f.Close(); err != nil {
			t.Error(err)
		}
		if !recalls(t, open(t, path), "k") {
			t.Errorf("%s has lost its entry", name)
		}
	}
}

// Many callers open the same new file and share its entries.
func TestOpenAtOnce(t *testing.T) {
	for range 10 {
		path := path(t)
		files := make([]*File, 8)
		var all sync.WaitGroup
		for i := range files {
			all.Go(func() {
				f, err := Open(path)
				if err != nil {
					t.Error(err)
					return
				}
				files[i] = f
				if err := remember(f, string(rune('a'+i))); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		for _, f := range files {
			if f == nil {
				continue
			}
			for i := range files {
				if !recalls(t, f, string(rune('a'+i))) {
					t.Errorf("the entry of caller %d is missing", i)
				}
			}
		}
		for _, f := range files {
			if f != nil {
				f.Close()
			}
		}
	}
}

// A full disk or a file that stays locked ends the journal. Flush and Close keep returning the error.
func TestGivesUp(t *testing.T) {
	for _, tt := range []struct {
		name string
		do   func(t *testing.T, f *File)
		want string
	}{
		{"full", func(t *testing.T, f *File) { change(t, f, "PRAGMA max_page_count = 1") }, "the disk is full"},
		{"locked", func(t *testing.T, f *File) {
			change(t, f, "PRAGMA busy_timeout = 1")
			tx, err := open(t, f.path).w.BeginTx(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { tx.Rollback() })
		}, "another process has been writing to it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, err := Open(path(t))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			j := begin(t, f, Run{})
			defer j.Close()
			tt.do(t, f)
			plan(t, j, strings.Repeat("x", 1<<20), 1, mtime)
			for range 2 {
				if err := f.Flush(); err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), f.path) {
					t.Errorf("flush: %v", err)
				}
			}
			for range 2 * batchEntries { // it does not wait for room
				if _, err := j.Plan("k", 1, mtime); !errors.Is(err, ErrGivenUp) || !strings.Contains(err.Error(), tt.want) {
					t.Fatalf("plan: %v", err)
				}
			}
			if err := f.Close(); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("close: %v", err)
			}
		})
	}
}

func TestClosed(t *testing.T) {
	f := open(t, path(t))
	for range 2 {
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := remember(f, "k"); err == nil || !strings.Contains(err.Error(), "closed") {
		t.Errorf("remember: %v", err)
	}
	if _, err := f.Begin(Run{}, token(t, 1)); err == nil {
		t.Error("began a journal")
	}
}

// Earlier releases have one more table, for remembered ETags, and may have filled it.
func TestFileOfEarlierReleases(t *testing.T) {
	f := firstFile(t, "finished")
	change(t, f, "INSERT OR REPLACE INTO memory VALUES (1, x'6b', 'record', 'etag', x'00')")
	must(t, f.Close())
	f = open(t, f.path)
	must(t, remember(f, "k"))
	if !recalls(t, f, "k") {
		t.Error("the file has lost its entry")
	}
}

func TestMirrorOfNoBucket(t *testing.T) {
	if _, err := open(t, path(t)).Mirror("endpoint", "", "/dir"); err == nil || !strings.Contains(err.Error(), "the name of its bucket") {
		t.Error(err)
	}
}
