package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/jobs"
	"github.com/s3fence/s3fence/internal/engine"
)

const sharedURL = "s3://data/in/"

// inSharedScopes runs a history in each kind of shared scope, which owns sharedURL. scope is the flag that selects it.
func inSharedScopes(t *testing.T, name string, history func(l *scopeSimulation, scope string)) {
	for kind, tt := range map[string]struct{ counters, scope, init string }{
		"a URL":                  {"", sharedURL, ""},
		"a URL, in its bucket":   {"s3://data", sharedURL, ""},
		"a name":                 {"", "uploads", sharedURL},
		"a name, in a bucket":    {"s3://table", "uploads", sharedURL + " s3://more/in/"},
		"a name, at a root":      {"s3://table", "uploads", sharedURL + " --root s3://more/state"},
		"a name, given as a URL": {"", sharedURL, ""},
	} {
		inHistory(t, name+"/"+kind, func(l *scopeSimulation) {
			l.counters = tt.counters
			if kind == "a name, given as a URL" {
				l.exits(0, "init --workers --scope uploads "+sharedURL)
			} else {
				l.exits(0, "init --workers --scope "+tt.scope+" "+tt.init)
			}
			history(l, " --scope "+tt.scope+" ")
		})
	}
}

// issue returns the flag that passes a new token.
func (l *scopeSimulation) issue(scope string) string {
	l.Helper()
	return " --token " + strings.TrimSpace(l.exits(0, "token issue -q"+scope)) + " "
}

// takesNoNumber checks that the scope's counter stands still during do.
func (l *scopeSimulation) takesNoNumber(scope string, do func()) {
	l.Helper()
	next := "put --dryrun" + scope + "- " + sharedURL + "next"
	before := l.exits(0, next)
	do()
	if after := l.exits(0, next); after != before {
		l.Errorf("a number was taken: first %s, and then %s", before, after)
	}
}

func TestWritesInASharedScope(t *testing.T) {
	dir := uploadDir(t)
	writes := []string{
		"put - " + sharedURL + "a",
		"cp " + sharedURL + "a " + sharedURL + "b",
		"mv " + sharedURL + "b " + sharedURL + "c",
		"rm " + sharedURL + "c",
		"put -r " + dir + " " + sharedURL + "dir/",
		"rm -r " + sharedURL + "dir/sub/",
		"publish " + dir + " " + sharedURL + "set",
	}
	for _, passed := range []bool{false, true} {
		inSharedScopes(t, fmt.Sprint("passed ", passed), func(l *scopeSimulation, scope string) {
			older := l.issue(scope)
			for _, line := range writes {
				if passed {
					l.exits(0, line+l.issue(scope))
				} else {
					l.exits(0, line+scope+"--json", `"token_text":"f1:`)
				}
			}
			for _, key := range []string{"a", "b", "c", "dir/k", "dir/sub/k"} {
				l.exits(10, "put"+older+"- "+sharedURL+key)
			}
			l.exits(10, "publish"+older+dir+" "+sharedURL+"set")
			l.exits(0, "put"+older+"- "+sharedURL+"untouched") // nobody was fenced out
			l.omits(l.exits(0, "ls -r --all "+sharedURL, "in/a", "in/dir/k"), "in/b", "in/c", "in/dir/sub/k")
		})
	}
}

func TestSharedScopeRefusesBeforeItTakesANumber(t *testing.T) {
	replaceDuring(t, &jobs.CatchSignals, context.WithCancel)
	dir := uploadDir(t)
	inSharedScopes(t, "owners, and other keys", func(l *scopeSimulation, scope string) {
		l.exits(0, "put"+scope+"- "+sharedURL+"a")
		token := l.issue(scope)
		l.takesNoNumber(scope, func() {
			for _, as := range []string{scope, token} {
				for _, line := range []string{"sync" + as + dir + " " + sharedURL, "claim" + as, "adopt" + as + sharedURL + "a", "serve --credentials-file " + filepath.Join(l.TempDir(), "keys") + as} {
					l.exits(14, line, "can have no owner")
				}
				for _, line := range []string{"put - s3://data/k", "put - s3://data/in", "put -r " + dir + " s3://data/other/", "mv " + sharedURL + "a s3://data/k", "publish " + dir + " s3://data/set"} {
					l.exits(14, line+as, "owns only")
				}
			}
			for _, line := range []string{"lease show", "lease break --yes"} {
				l.exits(14, line+scope, "can have no owner")
			}
		})
	})
}

func TestCommandsWaitForABlockedKey(t *testing.T) {
	inSharedScopes(t, "after a crash", func(l *scopeSimulation, scope string) {
		dir := uploadDir(l.T)
		upload := "put -r" + scope + dir + " " + sharedURL
		l.exits(0, upload)
		for _, key := range []string{"k", "sub/k"} {
			l.try(mishap{holds: true}, "rm"+scope+sharedURL+key)
		}
		l.exits(17, upload+" --no-wait --json", "possible_from")
		began := time.Now()
		said := l.exits(0, upload, "replaced 2")
		if notices := strings.Count(said, "waiting up to"); notices != 1 || time.Since(began) < time.Minute {
			l.Errorf("%d notices in %v:\n%s", notices, time.Since(began), said)
		}
	})
}

func TestUnconvertedScopeRefusesEveryWrite(t *testing.T) {
	replaceDuring(t, &jobs.CatchSignals, context.WithCancel)
	dir := uploadDir(t)
	inHistory(t, "with the command", func(l *scopeSimulation) {
		old := l.unconverted("uploads")
		r := old.next()
		old.write(r, "in/a", "old")
		tok, err := engine.NewToken(r.Issuer, r.Scope, r.Number)
		l.must(err)
		const convert = "s3fence init --workers --scope uploads"
		for _, line := range []string{
			"put - " + sharedURL + "a", "rm " + sharedURL + "a", "cp " + sharedURL + "a " + sharedURL + "b", "mv " + sharedURL + "a " + sharedURL + "b",
			"publish " + dir + " " + sharedURL, "sync " + dir + " " + sharedURL, "adopt " + sharedURL + "a", "claim", "serve --credentials-file " + filepath.Join(l.TempDir(), "keys"),
		} {
			l.exits(18, line+" --scope uploads", convert)
			l.exits(18, line+" --token "+tok.String(), convert)
		}
		l.exits(18, "token issue --scope uploads", convert)
		l.exits(0, "cat "+sharedURL+"a", "old")
		l.exits(0, "init --yes --workers --scope uploads "+sharedURL)
		l.exits(0, "put --scope uploads - "+sharedURL+"a", "token 2 ")
	})
}

func TestUnknownNameOnTheEmbeddedStore(t *testing.T) {
	embedded := func(name string, history func(l *scopeSimulation)) {
		inHistory(t, name, func(l *scopeSimulation) {
			l.counters = ""
			history(l)
		})
	}
	embedded("its first write creates it", func(l *scopeSimulation) {
		l.exits(0, "put --dryrun --scope new - s3://data/k", "would become a shared scope that owns s3://data/", "token 1 ")
		if made := l.own("data", ""); made != nil {
			l.Errorf("the dry run has made %v", made)
		}
		l.exits(0, "put --scope new - s3://data/k", "token 1 ")
		l.exits(14, "put --scope new - s3://more/k", "owns only s3://data/")
		l.exits(14, "put --scope second - s3://data/k", "it overlaps")
	})
	embedded("with a token from before that", func(l *scopeSimulation) {
		older, newer := l.issue(" --scope new"), l.issue(" --scope new")
		l.exits(0, "put --dryrun"+newer+"- s3://data/k", "token 2 ")
		l.exits(0, "put"+newer+"- s3://data/k")
		l.exits(10, "put"+older+"- s3://data/k")
	})
	embedded("an owner is told how to create its scope", func(l *scopeSimulation) {
		sync := "sync --scope new " + uploadDir(l.T) + " " + sharedURL
		l.obey(firstHint(l.exits(18, sync)))
		l.exits(0, sync)
		said := l.exits(18, "claim --scope job")
		l.obey(strings.Replace(firstHint(said), "s3://BUCKET/PREFIX", "s3://data/job/", 1))
		l.exits(0, "claim --scope job")
	})
}

func TestWriteWithoutATokenIsToldItsSharedScope(t *testing.T) {
	inSharedScopes(t, "and the hint works", func(l *scopeSimulation, _ string) {
		for _, line := range []string{"put - " + sharedURL + "a", "cp " + sharedURL + "a " + sharedURL + "b", "mv " + sharedURL + "b " + sharedURL + "c"} {
			l.obey(l.exits(12, line, "as its workers do"))
		}
	})
}

func TestSharedTokenOwnsNoExclusiveScope(t *testing.T) {
	replaceDuring(t, &jobs.CatchSignals, context.WithCancel)
	inHistory(t, "of the same name", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive "+sharedURL)
		tok, err := engine.NewToken(engine.IssuerID{1}, "job", 1)
		l.must(err)
		for _, line := range []string{"claim", "claim s3://data", "put - " + sharedURL + "a", "serve --credentials-file " + filepath.Join(l.TempDir(), "keys")} {
			l.exits(12, line+" --token "+tok.String(), "is exclusive")
		}
	})
}
