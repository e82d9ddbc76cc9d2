//go:build unix

package engines

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// An instance is an application with Litestream, on a disk of its own.
type instance struct {
	*site
	*process
	name string
}

// startInstance starts a command line on the named disk, which an earlier instance may have used.
func (s *site) startInstance(name, line string) instance {
	s.Helper()
	s.check(os.MkdirAll(filepath.Join(s.dir, name), 0o700))
	s.check(os.WriteFile(filepath.Join(s.dir, name, "app"), []byte("#!/bin/sh\necho the app has started\nexec sleep 3600\n"), 0o700))
	p := s.start(`sh -c "cd $DISK && exec $LINE"`, "DISK="+name, "LINE="+line)
	p.says("(the app has started)")
	return instance{s, p, name}
}

func (s *site) insertInto(file, row string) {
	s.Helper()
	s.run(`sqlite3 -cmd '.timeout 600000' "$FILE" "CREATE TABLE IF NOT EXISTS orders (name); INSERT INTO orders VALUES ('$ROW')"`, "FILE="+file, "ROW="+row)
}

// replica returns the rows that a restore without s3fence finds, or its error.
func (s *site) replica(url string) string {
	s.Helper()
	return strings.Join(strings.Fields(s.run(`sh -c 'rm -f restored.db*; litestream restore -o restored.db "$URL" >restore.log &&
		sqlite3 restored.db "SELECT name FROM orders" || true'`, "URL="+url)), " ")
}

// replicates adds a row, and waits until a restore has it.
func (i instance) replicates(row, url string) {
	i.Helper()
	i.insertInto(i.name+"/app.db", row)
	i.until("a restore has "+row, func() bool { return strings.HasSuffix(i.replica(url), row) })
}

// A second instance starts while the first is still running.
func TestLitestreamOverlap(t *testing.T) {
	heavy(t)
	t.Parallel()
	overlap := func(t *testing.T, guarded bool) (s *site, line, url string, older, newer instance) {
		t.Parallel()
		s = newSite(t, "litestream")
		_, prefix, _ := names("litestream")
		url = "s3://" + bucket + "/" + prefix + "app"
		line = strings.ReplaceAll(s.backupRecipe("litestream replicate"), "s3://bucket/app", url)
		if !guarded {
			_, line, _ = strings.Cut(line, " -- ")
		}
		older = s.startInstance("older", line)
		older.replicates("first", url)
		newer = s.startInstance("newer", line)
		newer.replicates("second", url)
		return s, line, url, older, newer
	}
	t.Run("unguarded", func(t *testing.T) {
		s, _, url, older, _ := overlap(t, false)
		older.until("the newer instance's row is lost", func() bool {
			s.insertInto("older/app.db", "stale")
			return !strings.Contains(s.replica(url), "second")
		})
		t.Log("the restore:", s.replica(url))
	})
	t.Run("guarded", func(t *testing.T) {
		s, line, url, older, newer := overlap(t, true)
		t.Log("the older instance:", ours(older.fails()))
		s.insertInto("older/app.db", "stale")
		newer.replicates("third", url)

		// An application that fails gives its successor an intact replica.
		s.start(strings.Replace(line, "./app app.db", "false failed.db", 1)).fails()
		newer.fails()
		emptied := s.startInstance("empty", line)
		emptied.replicates("fourth", url)
		if got := s.replica(url); got != "first second third fourth" {
			t.Fatalf("the restore has %q", got)
		}

		// The recipe warns of this.
		older = s.startInstance("older", line)
		emptied.fails()
		older.replicates("restarted", url)
		older.stop(syscall.SIGTERM)
		if got := s.replica(url); got != "first stale restarted" {
			t.Errorf("after a restart of the older instance, the restore has %q", got)
		}
	})
}

func TestLitestreamEndpoint(t *testing.T) {
	heavy(t)
	s := newSite(t, "litestream")
	s.insertInto("app.db", "first")
	const run = checkedRun + "litestream replicate -once -config "
	config, err := os.ReadFile("testdata/litestream.yml")
	s.check(err)
	own := strings.Replace(string(config), "${S3FENCE_ENDPOINT}", s.variable("AWS_ENDPOINT_URL"), 1)
	s.check(os.WriteFile(filepath.Join(s.dir, "own.yml"), []byte(own), 0o600))
	_, guarded, bypassed := names("litestream")

	s.run(run+"litestream.yml", out(guarded))
	s.wantGuarded(guarded, nil)
	if got := s.replica("s3://" + bucket + "/" + guarded + "app"); got != "first" {
		t.Errorf("the restore has %q", got)
	}
	s.start(run+"own.yml", out(bypassed)).exits(21)
}
