package e2e

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// hashes returns the entries of a folder, excluding one subtree, with a hash for each file.
func hashes(t *testing.T, root, without string) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		switch {
		case err != nil:
			return err
		case without != "" && name == without:
			return fs.SkipDir
		case path == root && d.IsDir():
			return nil
		case !d.Type().IsRegular():
			found[name] = d.Type().String()
			return nil
		}
		b, err := os.ReadFile(path)
		found[name] = fmt.Sprintf("%x", sha256.Sum256(b))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// A tree with one large file and many small ones survives a round trip.
func TestGetManyOnMinIO(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	shareBucket(t, m, "get-many")
	run := minioApp(t, m.URL, serverEnv(m, m))
	src, dst := t.TempDir(), filepath.Join(t.TempDir(), "dst")
	noise := rand.NewChaCha8([32]byte{1})
	write := func(name string, size int) {
		b := make([]byte, size)
		if _, err := noise.Read(b); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(src, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("large", 45<<20+1)
	for i := range 300 {
		write(filepath.Join(fmt.Sprint(i%7), fmt.Sprint(i%11), fmt.Sprint(i)), i*37)
	}
	if exit, _, _ := run("put", "-r", "--token", tokenOf48, src, "s3://get-many/tree"); exit != 0 {
		t.Fatalf("put: exit code %d", exit)
	}
	for _, flags := range [][]string{nil, {"--part-size", "5MiB", "--concurrency", "3"}} { // the second run overwrites existing files
		exit, stdout, _ := run(append(flags, "get", "-r", "--json", "s3://get-many/tree", dst)...)
		if exit != 0 || !strings.Contains(stdout, `"counts":{"fetched":301}`) {
			t.Errorf("get: exit code %d, %s", exit, stdout)
		}
		if got, want := hashes(t, dst, ""), hashes(t, src, ""); !maps.Equal(got, want) {
			t.Errorf("got %d files, want %d, or others", len(got), len(want))
		}
	}
	alone := filepath.Join(t.TempDir(), "alone")
	if exit, stdout, _ := run("get", "--json", "s3://get-many/tree/large", alone); exit != 0 || !strings.Contains(stdout, `"bytes":47185921`) {
		t.Errorf("get: exit code %d, %s", exit, stdout)
	}
	if got, want := hashes(t, alone, "")["."], hashes(t, src, "")["large"]; got != want {
		t.Errorf("the large one has the hash %s, want %s", got, want)
	}
}

// An object is replaced with a shorter one during its download. The file is a complete copy
// of one of the two.
func TestGetReplacedMeanwhile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "get-replaced"
	g := shareBucket(t, m, bucket)
	for _, many := range []bool{false, true} {
		t.Run(fmt.Sprint(many), func(t *testing.T) {
			key := fmt.Sprintf("%t/k", many)
			put := func(n int64, size int) []byte {
				b := bytes.Repeat([]byte{byte('0' + n)}, size)
				if _, err := g.Put(t.Context(), nthToken(t, n), key, engine.Bytes(b), nil); err != nil {
					t.Fatal(err)
				}
				return b
			}
			put(1, 10<<20)
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			held := p.Hold(faultproxy.Rule{Method: http.MethodGet, Key: key, Nth: 3, Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			run := minioApp(t, p.URL(), serverEnv(m, m))
			dst := t.TempDir()
			args := []string{"get", "--part-size", "1MiB", "--json", "s3://" + bucket + "/" + key, dst}
			if many {
				args = append(args, "-r")
				args[len(args)-3] = "s3://" + bucket + "/true/"
			}
			var want []byte
			done := make(chan struct{})
			go func() {
				defer close(done)
				<-held.Reached()
				want = put(2, 5<<20)
				held.Release()
			}()
			exit, stdout, _ := run(args...)
			<-done
			got, err := os.ReadFile(filepath.Join(dst, "k"))
			if exit != 0 || err != nil || !bytes.Equal(got, want) || !strings.Contains(stdout, `"token":2,`) {
				t.Errorf("exit code %d, %d bytes, %v, %s", exit, len(got), err, stdout)
			}
			if left := hashes(t, dst, ""); len(left) != 1 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// Ctrl-C while parts are in flight: existing files stay, and nothing else is left.
func TestGetInterrupted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "get-interrupted"
	g := shareBucket(t, m, bucket)
	tok, err := engine.ParseToken(tokenOf48)
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"dir/0", "dir/1", "dir/2", "dir/3"} {
		if _, err := g.Put(t.Context(), tok, key, engine.Bytes(make([]byte, 10<<20)), nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		name string
		args []string
		says string
		want []string // allowed entries; the first existed before
	}{
		{"one", []string{"s3://" + bucket + "/dir/1"}, "s3://" + bucket + "/dir/1: ", []string{"1"}},
		{"many", []string{"-r", "--concurrency", "1", "s3://" + bucket + "/dir"}, "interrupted before all of s3://" + bucket + "/dir was listed", []string{"1", "0"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dst := t.TempDir()
			if err := os.WriteFile(filepath.Join(dst, "1"), []byte("old"), 0o600); err != nil {
				t.Fatal(err)
			}
			exit, stdout, stderr := interrupted(t, m,
				faultproxy.Rule{Method: http.MethodGet, Key: "dir/1", Nth: 3, Fault: faultproxy.Fault{Kind: faultproxy.Hold}},
				"", append(append([]string{"get", "--part-size", "1MiB"}, tt.args...), dst)...)
			if exit != 130 || !strings.Contains(stderr, tt.says) || !strings.Contains(stdout, `"reason":"interrupted"`) {
				t.Errorf("exit code %d, said %q, %s", exit, stderr, stdout)
			}
			if old, err := os.ReadFile(filepath.Join(dst, "1")); err != nil || string(old) != "old" {
				t.Errorf("it has %d bytes now, %v", len(old), err)
			}
			left := hashes(t, dst, "")
			for _, name := range tt.want {
				delete(left, name)
			}
			if len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// A truncated download resumes, even if it is streamed.
func TestCatCutShort(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "cat-cut-short"
	g := shareBucket(t, m, bucket)
	body := make([]byte, 3<<20)
	_, _ = rand.NewChaCha8([32]byte{3}).Read(body)
	if _, err := g.Put(t.Context(), nthToken(t, 1), "k", engine.Bytes(body), nil); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		then faultproxy.Fault // of the third request
		exit int
		says string
	}{
		{"twice", faultproxy.Fault{}, 0, ""},
		{"refused", faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden}, 1, ": 2359296 bytes written, but not the whole object: "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer p.Close()
			p.Add(faultproxy.Rule{Method: http.MethodGet, Key: "k", Times: 2, Fault: faultproxy.Fault{Kind: faultproxy.TruncateAnswer}})
			if tt.then.Kind != "" {
				p.Add(faultproxy.Rule{Method: http.MethodGet, Key: "k", Fault: tt.then}) // of those that are left
			}
			exit, stdout, stderr := minioApp(t, p.URL(), serverEnv(m, m))("cat", "s3://"+bucket+"/k")
			if exit != tt.exit || !strings.Contains(stderr, tt.says) || !strings.HasPrefix(string(body), stdout) {
				t.Errorf("exit code %d, %d bytes, said %q", exit, len(stdout), stderr)
			}
			if exit == 0 && len(stdout) != len(body) {
				t.Errorf("%d of %d bytes", len(stdout), len(body))
			}
		})
	}
}
