package dirsync

import (
	"context"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestNames(t *testing.T) {
	const no = "can't be the name of a file"
	for _, tt := range []struct {
		name   string
		prefix string
		folds  bool
		keys   []string // in their order
		want   []string // their names, those of folders with a slash, or what the error says
	}{
		{"plain", "dir/", false, []string{"dir/a", "dir/a.b", "dir/b/c", "dir/漢字 +%"}, []string{"a", "a.b", "b/c", "漢字 +%"}},
		{"bucket", "", false, []string{"a", "b/c"}, []string{"a", "b/c"}},
		{"a prefix that is no name", "../x//", false, []string{"../x//a", "../x///b"}, []string{"a", no}},
		{"the object itself", "x/dir/", false, []string{"x/dir", "x/dir/a"}, []string{"dir", "a"}},
		{"the object itself, up", "x/../", false, []string{"x/..", "x/../a"}, []string{no, "a"}},
		{"the object itself, here", "./", false, []string{".", "./a"}, []string{no, "a"}},
		{"in its way", "dir/", false, []string{"dir", "dir/a", "dir/dir", "dir/dir/a", "dir/dir2"},
			[]string{"dir", "a", `object "dir" is`, `object "dir" is`, "dir2"}},
		{"out", "", false, []string{"..", "../x", "/etc/x", "a/../../b", "a/.."}, []string{no, no, no, no, no}},
		{"not as they are", "", false, []string{".", "./", "./a", "/", "a/", "a/./b", "a//", "a//b", "a\x00b"},
			[]string{no, no, no, no, "a/", no, no, no, no}},
		{"folders", "dir/", false, []string{"dir/", "dir/a/", "dir/a/b", "dir/c/d/"}, []string{"./", "a/", "a/b", "c/d/"}},
		{"file and folder", "", false, []string{"a", "a!", "a!/", "a-b", "a-b/c", "a/", "a/b", "a/b/c", "aa", "b/c"},
			[]string{"a", "a!", `object "a!" is`, "a-b", `object "a-b" is`, `object "a" is`, `object "a" is`, `object "a" is`, "aa", "b/c"}},
		{"cases apart", "", false, []string{"A", "B/a", "a", "b/A"}, []string{"A", "B/a", "a", "b/A"}},
		{"cases as one", "", true, []string{"A", "B/a", "C/", "a", "b/A", "b/c", "c/", "Ü", "ü"},
			[]string{"A", "B/a", "C/", `object "A" is`, `object "B/a" is`, "b/c", "c/", "Ü", `object "Ü" is`}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := names{prefix: tt.prefix}
			if tt.folds {
				n.folded = map[string]string{}
			}
			for i, key := range tt.keys {
				o := n.object(key)
				switch {
				case o.key != key:
					t.Errorf("%q became %q", key, o.key)
				case o.err != nil:
					if !strings.Contains(o.err.Error(), tt.want[i]) {
						t.Errorf("%q: %v, want %s", key, o.err, tt.want[i])
					}
				default:
					name := filepath.ToSlash(o.local)
					if o.folder {
						name += "/"
					}
					if name != tt.want[i] {
						t.Errorf("%q is %q, want %q", key, name, tt.want[i])
					}
				}
			}
		})
	}
}

func TestFoldsCase(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	got, err := foldsCase(root)
	if left, rerr := fs.ReadDir(root.FS(), "."); err != nil || rerr != nil || len(left) != 0 {
		t.Errorf("%v, %v, left %v", err, rerr, left)
	}
	for _, name := range []string{"x", "X"} {
		if err := root.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if files, err := fs.ReadDir(root.FS(), "."); err != nil || got != (len(files) == 1) {
		t.Errorf("%t with %v, %v", got, files, err)
	}
}

// An onlyObject is a store in which every key is an object of the same bytes.
type onlyObject struct {
	mems3.Stub
	body string
}

func (onlyObject) URL(key string) string { return "s3://b/" + key }

func (o onlyObject) Get(context.Context, string, engine.ReadOptions) (engine.Object, io.ReadCloser, error) {
	return engine.Object{ETag: `"1"`, Size: int64(len(o.body))}, io.NopCloser(strings.NewReader(o.body)), nil
}

// No key causes a write outside the folder, even if links in it lead out. Every file reported
// as fetched exists.
func FuzzFetch(f *testing.F) {
	for _, key := range []string{
		"../x", "/etc/x", "a/../../b", "a//b", "a/./b", "a/", "dir/", "up/x", "abs/x", "in/x", "in/../up/x", "up/outside/secret",
		"file/x", "f", "far", "x\x00", `..\x`, `C:\x`, "c:x", "NUL", "con.txt", "sub", ".s3fence/x", strings.Repeat("n", 256), strings.Repeat("d/", 400) + "x",
	} {
		f.Add("dir", key, "dir/"+key, "bytes")
		f.Add("", key, key+"/b", "")
	}
	f.Fuzz(func(t *testing.T, url, first, second, body string) {
		top := t.TempDir()
		dst, secret := filepath.Join(top, "dst"), filepath.Join(top, "outside", "secret")
		for _, dir := range []string{filepath.Dir(secret), filepath.Join(dst, "sub")} {
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{secret, filepath.Join(dst, "file")} {
			if err := os.WriteFile(name, []byte("secret"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for name, to := range map[string]string{"up": "..", "abs": filepath.Dir(secret), "in": "sub", "far": secret, "f": filepath.Join("..", "outside", "secret")} {
			if err := os.Symlink(to, filepath.Join(dst, name)); err != nil {
				t.Skip(err) // Windows may not allow them
			}
		}
		before := hashes(t, top, "dst")

		fetch := downloader{g: engine.New(onlyObject{body: body}, nil), dst: dst, names: names{prefix: s3text.Folder(url)}}
		if err := fetch.open(); err != nil {
			t.Fatal(err)
		}
		defer fetch.close()
		keys := []string{first, second}
		slices.Sort(keys)
		for _, key := range slices.Compact(keys) {
			if key == "" {
				continue
			}
			o := fetch.names.object(key)
			if _, err := fetch.fetch(t.Context(), o); err != nil {
				continue
			}
			name := filepath.Join(dst, o.local)
			switch fi, err := os.Lstat(name); {
			case err != nil || !filepath.IsLocal(o.local):
				t.Errorf("%q was fetched to %s, %v", key, name, err)
			case o.folder:
			case !fi.Mode().IsRegular():
				t.Errorf("%q is %v", key, fi.Mode())
			default:
				if got, err := os.ReadFile(name); err != nil || string(got) != body {
					t.Errorf("%q has %q, %v, want %q", key, got, err, body)
				}
			}
		}

		if after := hashes(t, top, "dst"); !maps.Equal(before, after) {
			t.Errorf("outside the folder: %v, was %v", after, before)
		}
		for name := range hashes(t, dst, "") {
			if strings.HasPrefix(filepath.Base(name), ".s3fence-") && !strings.Contains(first+second, ".s3fence-") {
				t.Errorf("%s is left", name)
			}
		}
	})
}

// No two keys are downloaded into one file, whichever spellings the disk takes for the same.
func TestDownloadOfSimilarNames(t *testing.T) {
	p := newPlace(t)
	keys := []string{"dot", "dot.", "dot ", "DOT", "dir/a", "dir./a", "dir /a", "caf\u00e9", "cafe\u0301"}
	for _, key := range keys {
		p.put("s", "m/"+key, key)
	}
	dst := t.TempDir()
	down := collect(Download(t.Context(), p.g, "m", dst, nil))
	if fetched := down.count(" fetched"); fetched < 3 || fetched+down.count("get it separately") != len(keys) {
		t.Errorf("%q, %v", down.lines, down.err)
	}
	for _, r := range down.results {
		if got, err := os.ReadFile(r.File); r.Outcome == Fetched && string(got) != r.Name {
			t.Errorf("the file of %q has %q, %v", r.Name, got, err)
		}
	}
}

func TestNamesOnDiskThatNormalizes(t *testing.T) {
	for _, normalizes := range []bool{false, true} {
		n := names{folded: map[string]string{}, normalizes: normalizes}
		n.object("CAFE\u0301")
		if err := n.object("caf\u00e9").err; (err != nil) != normalizes {
			t.Errorf("normalizes is %t: %v", normalizes, err)
		}
	}
}
