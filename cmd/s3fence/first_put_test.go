package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// orFile begins the hint that offers a file its own scope. A user follows that one or those before it.
const orFile = "s3fence: hint: or give this file"

// beforeFile returns what a command has said before that hint.
func beforeFile(said string) string {
	before, _, _ := strings.Cut(said, orFile)
	return before
}

func TestFirstPutIsToldItsScope(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "k"), []byte("bytes"), 0o600); err != nil {
		t.Fatal(err)
	}
	dir = filepath.ToSlash(dir)
	for name, line := range map[string]string{
		"a file":        "put " + dir + "/k s3://data/reports/k",
		"into a folder": "put " + dir + "/k s3://data/reports/",
		"a stream":      "put - s3://data/reports/k",
		"a folder":      "put -r " + dir + " s3://data/reports",
		"a copy":        "cp " + siteURL + "index s3://data/reports/k",
	} {
		inHistory(t, name, func(l *life) {
			l.exits(0, deploy(siteURL, 1))
			l.obey(beforeFile(l.exits(12, line, "--scope s3://data/reports/ ", "one owner at a time")))
			l.exits(0, "cat s3://data/reports/k", "bytes")
		})
		if name == "a folder" {
			continue
		}
		inHistory(t, name+", in the file's own scope", func(l *life) {
			l.exits(0, deploy(siteURL, 1))
			said := l.exits(12, line, orFile, "--scope s3://data/reports/k ")
			l.obey(strings.TrimPrefix(said, beforeFile(said)))
			l.exits(0, "cat s3://data/reports/k", "bytes")
		})
	}
	inHistory(t, "a set of files", func(l *life) {
		l.obey(l.exits(12, "publish "+dir+" s3://data/reports", "--scope s3://data/reports/ "))
	})
	inHistory(t, "a whole bucket is not offered", func(l *life) {
		if said := l.exits(12, "put - s3://data/k", "init --scope s3://data/ "); hintedCommand.MatchString(beforeFile(said)) {
			l.Error(said)
		}
		l.exits(0, "init --scope s3://data/")
		l.obey(l.exits(12, "put - s3://data/k", "--scope s3://data/ "))
	})
}

// Scopes can't overlap, so the folder of such a write would be refused as a scope.
func TestWriteInAScopeIsToldThatScope(t *testing.T) {
	const folder = "s3://data/reports/daily/"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "k"), []byte("other bytes"), 0o600); err != nil {
		t.Fatal(err)
	}
	for scope, flags := range map[string]string{"s3://data/": "", "s3://data/reports/": "", folder: "", "named": " --exclusive s3://data/reports/"} {
		inHistory(t, scope, func(l *life) {
			l.exits(0, "init --scope "+scope+flags)
			for _, line := range []string{
				"put - " + folder + "k",
				"cp " + folder + "k " + folder + "copy",
				"mv " + folder + "copy " + folder + "moved",
				"rm " + folder + "moved",
				"sync " + filepath.ToSlash(dir) + " " + folder,
				"rm -r " + folder,
			} {
				l.obey(l.exits(12, line, "--scope "+scope+" ", "fence out the earlier ones"))
			}
		})
	}
	inHistory(t, "a numbered one", func(l *life) {
		l.exits(0, deploy(siteURL, 1))
		said := l.exits(12, "put - "+siteURL+"in/k", "--scope "+siteURL+" --number N")
		l.obey(strings.ReplaceAll(said, "--number N", "--number 2"))
	})
	inHistory(t, "not one that was left", func(l *life) {
		l.exits(0, "init --scope s3://data/reports/")
		l.exits(0, "leave --yes s3://data/reports/")
		l.obey(beforeFile(l.exits(12, "put - "+folder+"k", "--scope "+folder+" ")))
	})
	inHistory(t, "not for a move out of it", func(l *life) {
		l.obey(beforeFile(l.exits(12, "put - "+folder+"k")))
		if said := l.exits(12, "mv "+folder+"k s3://data/other/k"); hintedCommand.MatchString(said) {
			l.Error(said)
		}
	})
}
