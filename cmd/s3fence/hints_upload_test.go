package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// uploadDir returns a directory with the files k and sub/k.
func uploadDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "sub"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"k", "sub/k"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("uploaded"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.ToSlash(dir)
}

// plain writes objects without s3fence.
func (l *scopeSimulation) plain(keys ...string) {
	for _, key := range keys {
		_, err := front.Unseal(l.local.Store("data")).Put(l.Context(), key, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes([]byte("plain"))})
		l.must(err)
	}
}

// firstHint returns the first line of said that is a hint.
func firstHint(said string) string {
	_, hint, _ := strings.Cut(said, "s3fence: hint: ")
	hint, _, _ = strings.Cut(hint, "\n")
	return "s3fence: hint: " + hint + "\n"
}

func TestPutOverAnUnfencedObjectKeepsTheOtherRules(t *testing.T) {
	dir := uploadDir(t)
	inHistory(t, "in a shared scope", func(l *scopeSimulation) {
		l.exits(0, "init --workers --scope uploads s3://data/in/")
		l.plain("in/k")
		older := l.exits(0, "token issue -q --scope uploads")
		put := "put " + dir + "/k s3://data/in/k "
		l.exits(19, put+"--scope uploads --if-absent")
		l.exits(0, put+"--scope uploads --dryrun", "replace")
		l.exits(0, "cat s3://data/in/k", "plain")
		l.exits(0, put+"--scope uploads", "replaced")
		l.exits(10, put+"--token "+older)
	})
	inHistory(t, "in an exclusive scope", func(l *scopeSimulation) {
		l.plain("in/k")
		l.exits(0, "put --no-wait --scope s3://data/in/ -r "+dir+" s3://data/in/", "created 1, replaced 1")
	})
}

func TestUploadWithoutATokenIsToldScopeFirst(t *testing.T) {
	dir := uploadDir(t)
	inHistory(t, "put and sync", func(l *scopeSimulation) {
		for _, line := range []string{"put - s3://data/in/k", "put -r " + dir + " s3://data/in/", "sync " + dir + " s3://data/in/"} {
			said := l.exits(12, line)
			if !strings.Contains(firstHint(said), " --scope s3://data/in/ ") || !hintedCommand.MatchString(firstHint(said)) {
				l.Error(said)
			}
		}
	})
}

func TestOnlyScopeOfAFileIsNoAlternative(t *testing.T) {
	inHistory(t, "the file has a scope", func(l *scopeSimulation) {
		l.exits(0, "put --scope s3://data/in/k - s3://data/in/k")
		l.exits(12, "put - s3://data/in/k", "hint: to fence out the current owner of scope s3://data/in/k/")
	})
}

func TestCopyOfALocalFileIsToldItsScope(t *testing.T) {
	dir := uploadDir(t)
	for name, tt := range map[string]struct{ setUp, args, scope, key string }{
		"a file":              {"", dir + "/k s3://data/in/k", "s3://data/in/", "in/k"},
		"a directory":         {"", dir + " s3://data/in", "s3://data/in/", "in/k"},
		"the top of a bucket": {"", dir + "/k s3://data/", "s3://data/k", "k"},
		"a scope exists":      {"init --scope job --exclusive s3://data/in/", dir + "/k s3://data/in/sub/k", "job", "in/sub/k"},
	} {
		for _, command := range []string{"cp ", "mv "} {
			inHistory(t, command+name, func(l *scopeSimulation) {
				if tt.setUp != "" {
					l.exits(0, tt.setUp)
				}
				said := l.exits(2, command+tt.args, "put uploads local files; ", "--scope "+tt.scope+" ")
				if first := firstHint(said); !strings.Contains(first, "--scope") || !regexp.MustCompile(` fence|only this file`).MatchString(first) {
					l.Errorf("the first hint does not say what the scope does: %s", said)
				}
				l.obey(said)
				l.exits(0, "cat s3://data/"+tt.key, "uploaded")
			})
		}
	}
}

func TestInterruptedWaitHasUsedItsNumber(t *testing.T) {
	inHistory(t, "after a crash", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 1))
		n := 1
		for waits := false; !waits; {
			if n++; n == 100 {
				l.Fatal("no crash has left a permit")
			}
			l.try(mishap{kind: "killed after", at: n}, deploy(siteURL, n))
			_, said := l.try(mishap{}, deploy(siteURL, n+1)+" --dryrun")
			waits = strings.Contains(said, "would wait")
		}
		claim := "claim --scope " + siteURL + " --number "
		l.exits(cli.ExitInterrupted, claim+"100 --timeout 1s", "number 100 is used up")
		l.exits(11, claim+"100")
		l.exits(0, claim+"100.2")
	})
}
