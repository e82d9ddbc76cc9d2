package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// A tree holds files by name.
type tree map[string]string

// trees returns the states before and after a sync, with new, changed and deleted files.
func trees() (before, after tree) {
	before, after = tree{}, tree{}
	for i := range 24 {
		name := fmt.Sprintf("d%d/f%02d", i%3, i)
		if i%4 != 0 {
			before[name] = fmt.Sprintf("before %d", i)
		}
		switch i % 4 {
		case 1: // gone
		case 2:
			after[name] = before[name]
		default:
			after[name] = fmt.Sprintf("after, and longer %d", i)
		}
	}
	return before, after
}

// write makes dir hold the tree, and nothing else.
func (f tree) write(t *testing.T, dir string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for name, text := range f {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// read returns what dir holds, without what a killed run left unfinished.
func readTree(t *testing.T, dir string) tree {
	t.Helper()
	f := tree{}
	if err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasPrefix(d.Name(), ".s3fence-") {
			return err
		}
		b, err := os.ReadFile(path)
		name, _ := filepath.Rel(dir, path)
		f[filepath.ToSlash(name)] = string(b)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return f
}

// between checks that each file is complete and in its old or new state, and counts the
// files in the new state.
func (f tree) between(t *testing.T, before, after tree) (done int) {
	t.Helper()
	names := map[string]bool{}
	for _, all := range []tree{before, after, f} {
		for name := range all {
			names[name] = true
		}
	}
	for name := range names {
		got, is := f[name]
		old, was := before[name]
		want, shall := after[name]
		switch {
		case is == shall && got == want:
			if is != was || got != old {
				done++
			}
		case is == was && got == old:
		default:
			t.Errorf("%s is %q (%v), which is neither as before nor as after", name, got, is)
		}
	}
	return done
}

// kill -9 during a sync, in both directions. Each file is in its old or new state, never
// partial, and the next run completes the sync. Each upload has a newer owner.
func TestKillSync(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, clock := onAClock(t, serverstest.SharedMinIO(t))
	const bucket = "kill-sync"
	makeBuckets(t, m, bucket)
	g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
	rng := rand.New(rand.NewPCG(*killSeed, 2))
	before, after := trees()
	objects := func(prefix string) tree {
		t.Helper()
		f := tree{}
		for info, err := range g.Walk(t.Context(), prefix, nil) {
			if err != nil {
				t.Fatal(err)
			}
			_, r, err := g.Get(t.Context(), info.Key, nil)
			if err != nil {
				t.Fatal(err)
			}
			var b bytes.Buffer
			if _, err := b.ReadFrom(r); err != nil {
				t.Fatal(err)
			}
			r.Close()
			f[strings.TrimPrefix(info.Key, prefix)] = b.String()
		}
		return f
	}
	first := ownerToken(t, m, bucket, 1)
	must := func(args ...string) { succeeds(t, m, args...) }
	killed := func(args []string, requests int) {
		killAtOneOf(t, m, rng, []faultproxy.Rule{{Nth: 1 + rng.IntN(requests)}}, args)()
	}
	up, down := 0, 0
	enough := func() bool { return min(up, down) >= *killRounds/3 }
	for round := range roundsUntil(enough) {
		prefix := fmt.Sprintf("r%d/", round)
		url, dir := "s3://"+bucket+"/"+prefix, filepath.Join(t.TempDir(), "dir")
		sync := func(n int64, from, to string) []string {
			args := []string{"sync", "-q", "--delete", "--sse", "aws:kms", "--concurrency", "4", from, to}
			if n > 0 {
				clock.Skip(permitsExpire)
				return append(args, "--no-wait", "--token", laterOwner(t, first, 3*int64(round)+n).String())
			}
			return append(args[:3:3], args[5:]...) // nothing is encrypted locally
		}
		before.write(t, dir)
		must(sync(1, dir, url)...)
		after.write(t, dir)
		killed(sync(2, dir, url), 30)
		if n := objects(prefix).between(t, before, after); n > 0 && n < len(after) {
			up++
		}
		must(sync(3, dir, url)...)
		if n := objects(prefix).between(t, after, after); n != 0 {
			t.Errorf("round %d: %d differ", round, n)
		}

		before.write(t, dir)
		killed(sync(0, url, dir), 10)
		if n := readTree(t, dir).between(t, before, after); n > 0 && n < len(after) {
			down++
		}
		must(sync(0, url, dir)...)
		if n := readTree(t, dir).between(t, after, after); n != 0 {
			t.Errorf("round %d: %d differ", round, n)
		}
	}
	if !enough() {
		t.Error("too few runs were killed in the middle")
	}
	t.Logf("killed in the middle: %d up, %d down", up, down)
}
