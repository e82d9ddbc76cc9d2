package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
)

// omits fails the test if said has one of the words.
func (l *scopeSimulation) omits(said string, words ...string) {
	l.Helper()
	for _, w := range words {
		if strings.Contains(said, w) {
			l.Errorf("%q is in:\n%s", w, said)
		}
	}
}

func TestMistypedCommandLine(t *testing.T) {
	inHistory(t, "a command", func(l *scopeSimulation) {
		for line, want := range map[string]string{
			"stauts s3://data": "status", "help stauts": "status", "snyc --delete a b": "sync", "lease shwo": "show", "token isue": "issue", //nolint:misspell // the mistakes
		} {
			l.exits(2, line, `did you mean "`+want+`"`)
		}
		l.omits(l.exits(2, "frobnicate"), "did you mean")
	})
	inHistory(t, "a flag", func(l *scopeSimulation) {
		for _, line := range []string{"run --typo -- job --json", "run --typo job --json", "run s3://data/a/ --typo job --json", "run -v -q job --json", "put --typo -- job --json"} {
			l.omits(l.exits(2, line), `"op"`)
		}
		for _, line := range []string{"run --typo 1 --json -- job", "run --typo 1 --json s3://data/a/ job", "run --typo --ttl 1m s3://data/a/ --json job", "put --typo a b --json"} {
			l.exits(2, line, `"op"`)
		}
	})
}

func TestPlainMessages(t *testing.T) {
	inHistory(t, "the help of run", func(l *scopeSimulation) {
		intro, flags, _ := strings.Cut(l.exits(0, "run --help", "DynamoDB"), "Usage:")
		l.omits(intro, "--scope NAME")
		if !regexp.MustCompile(`--guard-s3=false\s+for\s+a\s+Go`).MatchString(flags) {
			l.Errorf("--guard-s3 does not say who turns it off:\n%s", flags)
		}
	})
	inHistory(t, "a mistyped scope", func(l *scopeSimulation) {
		l.exits(0, "init --scope job2 --exclusive "+siteURL)
		l.omits(l.exits(18, "rm -r --scope job "+siteURL, siteURL+" belongs to scope job2"), "which owns", "refuses")
	})
}

func TestStatusAfterACrash(t *testing.T) {
	inHistory(t, "names the time at which the next owner starts", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive "+siteURL)
		l.exits(0, "put --scope job - "+siteURL+"index")
		l.try(mishap{holds: true}, "rm --scope job "+siteURL+"index")
		said := l.exits(0, "status s3://data", "if the owner has crashed, the next owner can start at ")
		l.omits(said, "nothing is wrong")
		start := regexp.MustCompile(`can start at (\S+)`).FindStringSubmatch(said)[1]
		l.exits(17, "claim --no-wait --scope job")
		l.exits(0, "status s3://data", "every new owner waits until "+start)
	})
	inHistory(t, "says that the heartbeat has stopped", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive "+siteURL)
		holder := &process{sim: l}
		lease, err := issuer.Acquire(l.Context(), issuer.NewS3(faulty{front.Unseal(l.local.Store("table")), holder, "table"}, ""), "job", issuer.LeaseOptions{Owner: "job"})
		l.must(err)
		defer lease.Release(l.Context())
		l.omits(l.exits(0, "status s3://data", "nothing is wrong"), "next owner")
		holder.mu.Lock()
		holder.dead = true
		holder.mu.Unlock()
		time.Sleep(time.Hour)
		l.omits(l.exits(0, "status s3://data", "heartbeat has stopped; the next owner can start now"), "nothing is wrong")
		l.exits(0, "status --json s3://data", `"outcome":"ok"`)
	})
}

func TestOwnerGetsAKeyBack(t *testing.T) {
	for name, intrusion := range map[string]string{"an object": "theirs", "a tombstone": noObject} {
		inHistory(t, name, func(l *scopeSimulation) {
			files := l.TempDir()
			l.must(os.WriteFile(filepath.Join(files, "index"), nil, 0o600))
			l.exits(0, "init --scope "+siteURL)
			old := l.unconverted("uploads")
			old.claim(old.next(), "")
			old.write(old.next(), "site/index", intrusion)
			sync := "sync --scope " + siteURL + " " + files + " " + siteURL
			said := l.exits(14, sync, "to move the object to your scope")
			l.omits(said, "--scope uploads")
			l.obey(said)
			l.exits(0, sync)
		})
	}
}

func TestForgottenExclusive(t *testing.T) {
	const upload = "put --scope " + siteURL + " - " + siteURL + "index"
	convert := func(l *scopeSimulation, said string) {
		if !strings.Contains(said, "docs/troubleshooting.md#") {
			l.Fatalf("no conversion is offered:\n%s", said)
		}
		l.exits(0, "init --yes --scope job --exclusive "+siteURL+" --root s3://data/")
		l.exits(0, upload, "(scope job)")
	}
	inHistory(t, "init", func(l *scopeSimulation) {
		l.exits(2, "init --scope job "+siteURL, "--exclusive", "--workers")
		l.exits(18, "put --scope job - "+siteURL+"index", "it has no counter")
	})
	inHistory(t, "the URL, after a write of an unconverted scope", func(l *scopeSimulation) {
		old := l.unconverted("job")
		old.write(old.next(), "site/index", "old")
		convert(l, l.exits(14, upload))
	})
}
