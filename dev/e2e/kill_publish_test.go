package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// published returns the files of a set by name, as a reader downloads them, or nil if there
// is no set.
func published(t *testing.T, g *engine.Guard, dataset string) map[string][]byte {
	t.Helper()
	m, err := publish.New(front.Guard(g)).Resolve(t.Context(), dataset, nil)
	if errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	dir := t.TempDir()
	if err == nil {
		err = publish.New(front.Guard(g)).Download(t.Context(), m, dir, nil)
	}
	if err != nil {
		t.Fatalf("the set %s is not whole: %v", dataset, err)
	}
	files := map[string][]byte{}
	for _, f := range m.Files {
		if files[f.Name], err = os.ReadFile(filepath.Join(dir, filepath.FromSlash(f.Name))); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// mustPublish publishes files under the n-th token of the test's scope.
func mustPublish(t *testing.T, g *engine.Guard, n int64, dataset string, files map[string][]byte) {
	t.Helper()
	var all []publish.File
	for name, body := range files {
		all = append(all, publish.File{Name: name, Open: func() (engine.Body, func() error, error) {
			return engine.Bytes(body), func() error { return nil }, nil
		}})
	}
	if _, err := publish.New(front.Guard(g)).Publish(t.Context(), nthToken(t, n), dataset, all, nil); err != nil {
		t.Fatal(err)
	}
}

// folderOf writes files to a new folder.
func folderOf(t *testing.T, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for name, body := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, body, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// keysUnder are the keys with a prefix that hold something.
func keysUnder(t *testing.T, s engine.Store, prefix string) (keys []string) {
	t.Helper()
	for l, err := range s.List(t.Context(), engine.ListOptions{Prefix: prefix}) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, l.Key)
	}
	return keys
}

// A publishKiller adapts a store for TestKillPublish.
type publishKiller struct {
	g *engine.Guard
	// program is s3fence against the store.
	program func(args ...string) *exec.Cmd
	// kill runs s3fence and kills it at some point. Requests in flight arrive when arrive
	// is called.
	kill func(rng *rand.Rand, dataset string, files int, args []string) (arrive func())
}

// kill -9 during a publish of small files and one multipart file. Requests in flight arrive
// soon, late or never. The set is always the complete old one or the complete new one.
// Repeating the publish completes it, or a newer owner supersedes it. After that owner has
// published and cleaned up, only the files of its set remain.
func TestKillPublish(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, open := range map[string]func(*testing.T) publishKiller{"minio": killOnMinIO, "local": killOnLocal} {
		t.Run(name, func(t *testing.T) { killPublish(t, open(t)) })
	}
}

func killPublish(t *testing.T, k publishKiller) {
	g := k.g
	rng := rand.New(rand.NewPCG(*killSeed, 2))
	random := rand.NewChaCha8([32]byte{3})
	files, old, newest := map[string][]byte{}, map[string][]byte{"d0/f00": []byte("old"), "gone": nil}, map[string][]byte{"d0/f00": []byte("newest")}
	for i := range 12 {
		size := 100 + i
		if i == 7 {
			size = 17 << 20
		}
		body := make([]byte, size)
		_, _ = random.Read(body)
		files[fmt.Sprintf("d%d/f%02d", i%3, i)] = body
	}
	dir := folderOf(t, files)

	inTheMiddle, outcomes := 0, map[string]int{}
	for round := range roundsUntil(func() bool { return inTheMiddle > 0 }) {
		dataset := fmt.Sprintf("r%d/ds", round)
		url := "s3://kill-publish/" + dataset
		var before map[string][]byte
		if rng.IntN(2) == 0 {
			before = old
			mustPublish(t, g, 47, dataset, old)
		}
		was := len(keysUnder(t, k.g.Store(), dataset+"/data/"))
		// is checks that the set is one of two.
		is := func(when string, a, b map[string][]byte) (isB bool) {
			t.Helper()
			got := published(t, g, dataset)
			isB = maps.EqualFunc(got, b, bytes.Equal)
			if !isB && !maps.EqualFunc(got, a, bytes.Equal) {
				t.Errorf("round %d: %s the set is neither: %q", round, when, slices.Sorted(maps.Keys(got)))
			}
			return isB
		}
		args := []string{
			"publish", "--json", "--token", nthToken(t, 48).String(), "--write-id", fmt.Sprintf("%032x", round+1),
			"--concurrency", "4", dir, url,
		}
		arrive := k.kill(rng, dataset, len(files), args)
		if !is("killed,", before, files) && len(keysUnder(t, k.g.Store(), dataset+"/data/")) > was {
			inTheMiddle++
		}
		arrives := []string{"soon", "late", "never"}[rng.IntN(3)]
		if arrives == "soon" {
			arrive()
			is("after what was on its way", before, files)
		}

		if rng.IntN(3) > 0 {
			out, err := k.program(args...).Output()
			var res struct{ Outcome string }
			for line := range bytes.Lines(out) {
				if bytes.HasPrefix(line, []byte(`{"op":"publish",`)) {
					err = errors.Join(err, json.Unmarshal(line, &res))
				}
			}
			if err != nil || !slices.Contains([]string{"created", "replaced", "already-applied"}, res.Outcome) {
				t.Errorf("round %d: again: %v: %s", round, err, out)
			}
			outcomes[res.Outcome]++
			is("again,", files, files)
			if arrives == "late" && rng.IntN(2) == 0 {
				arrive()
				is("after what was on its way", files, files)
			}
		}
		mustPublish(t, g, 49, dataset, newest)
		if arrives == "late" {
			arrive()
		}
		is("with a newer owner", newest, newest)
		if out, err := k.program("publish", "gc", "--keep", "0", url).CombinedOutput(); err != nil {
			t.Errorf("round %d: gc: %v: %s", round, err, out)
		}
		is("cleaned up,", newest, newest)
		if keys := keysUnder(t, k.g.Store(), dataset+"/"); len(keys) != 1+len(newest) {
			t.Errorf("round %d: left behind: %q", round, keys)
		}
	}
	t.Logf("seed %d: %d killed in the middle; run again: %v", *killSeed, inTheMiddle, outcomes)
	if inTheMiddle == 0 {
		t.Error("none was killed in the middle")
	}
	if out, err := k.program("audit", "--abort-uploads", "--older-than", "0", "s3://kill-publish/r").CombinedOutput(); err != nil {
		t.Errorf("audit: %v: %s", err, out)
	}
	for up, err := range k.g.Store().Uploads(t.Context(), "") {
		t.Errorf("left behind: %+v, %v", up, err)
	}
}

func killOnMinIO(t *testing.T) publishKiller {
	m := serverstest.SharedMinIO(t)
	return publishKiller{
		g:       shareBucket(t, m, "kill-publish"),
		program: func(args ...string) *exec.Cmd { return program(t, m, args...) },
		kill: func(rng *rand.Rand, dataset string, files int, args []string) func() {
			t.Helper()
			p, err := faultproxy.New(m.URL)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := p.Close(); err != nil {
					t.Error(err)
				}
			})
			// One read, one request per file, several more for the large file, then two for
			// the manifest. The choice favours the rare requests.
			at := faultproxy.Rule{
				Nth:   1 + rng.IntN(1+files),
				Fault: faultproxy.Fault{Kind: []faultproxy.Kind{faultproxy.Hold, faultproxy.HoldAnswer}[rng.IntN(2)]},
			}
			switch rng.IntN(4) {
			case 0:
				at.Method, at.Key, at.Nth = "PUT", publish.ManifestKey(dataset), 1
			case 1:
				at.Method, at.Query, at.Nth = "POST", "uploadId", 1
			}
			return killAt(t, m, p, p.Hold(at), rng, args)
		},
	}
}

func killOnLocal(t *testing.T) publishKiller {
	dir := filepath.Join(t.TempDir(), "store")
	local, err := localstack.Open(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := local.Close(); err != nil {
			t.Error(err)
		}
	})
	run := func(args ...string) *exec.Cmd {
		cmd := program(t, &servers.Server{}, args...)
		cmd.Env = append(cmd.Env, "S3FENCE_LOCAL="+dir)
		return cmd
	}
	return publishKiller{
		g:       shareStore(t, front.Unseal(local.Store("kill-publish")), local),
		program: run,
		kill: func(rng *rand.Rand, _ string, files int, args []string) func() {
			t.Helper()
			cmd := run(args...)
			out, err := cmd.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			var stderr bytes.Buffer
			cmd.Stderr = &stderr
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			// Kill once this many files exist. If all exist, the manifest is in flight.
			lines, n := bufio.NewReader(out), files
			if rng.IntN(2) == 0 {
				n = rng.IntN(files)
			}
			for range n {
				if _, err := lines.ReadString('\n'); err != nil {
					t.Fatalf("%v: %s", err, &stderr)
				}
			}
			// No event to wait for: it may be killed at any time after that.
			time.Sleep(time.Duration(rng.IntN(3000)) * time.Microsecond)
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			if cmd.Wait() != nil {
				countKill(t)
			}
			return func() {}
		},
	}
}
