package main

import (
	"strconv"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestFirstUseBelowAnInheritedNumber(t *testing.T) {
	for name, key := range map[string]string{"an empty folder": siteURL + "index", "a folder with the old files": docsURL + "index"} {
		for _, number := range []int{1, 812} {
			inHistory(t, name, func(l *life) {
				l.exits(0, "put --number 812 --scope "+siteURL+" - "+key)
				l.exits(0, "leave --yes "+siteURL)
				before := len(l.own("data", ""))
				l.exits(14, deploy(docsURL, number)+" --dryrun", "812")
				l.exits(14, deploy(docsURL, number), "812")
				said := l.exits(14, deploy(docsURL, number), "812")
				if made := l.own("data", ""); len(made) != before {
					l.Errorf("the refused builds have changed s3fence's objects to %v", made)
				}
				l.obey(said)
				l.obey(said)
				l.exits(0, deploy(docsURL, number))
				l.exits(0, deploy(docsURL, number+1))
				l.exits(10, deploy(docsURL, number))
				l.exits(0, "status s3://data")
			})
		}
	}
	inHistory(t, "a higher number makes the scope, which then supersedes", func(l *life) {
		l.leftAt9(siteURL)
		l.exits(0, deploy(docsURL, 10))
		l.exits(10, deploy(docsURL, 1))
	})
	inHistory(t, "the way past a live scope names the cure too", func(l *life) {
		l.exits(0, deploy(siteURL, 812))
		said := l.exits(14, deploy(docsURL, 1), "add --number 0")
		l.obey(strings.Replace(said, "s3fence init", "s3fence init --number 0 --yes", 1))
		l.exits(0, deploy(docsURL, 1))
	})
}

func TestInitAtZeroLowersNoFence(t *testing.T) {
	const atZero = "init --number 0 --scope " + siteURL
	inHistory(t, "of a scope in use, or one that was lost", func(l *life) {
		l.exits(0, deploy(siteURL, 9))
		l.exits(10, atZero+" --yes")
		l.wipe("data", "scopes/")
		l.exits(13, atZero+" --yes")
	})
	inHistory(t, "without a confirmation", func(l *life) {
		l.leftAt9(siteURL)
		l.exits(2, atZero, "--yes")
		l.exits(0, atZero+" --yes")
		l.exits(12, deploy(siteURL, 0))
		l.exits(0, deploy(siteURL, 1))
	})
	inHistory(t, "of a shared scope", func(l *life) {
		const shared = "init --number 0 --scope many s3://data"
		l.exits(2, shared, "needs --numbered")
		l.exits(0, shared+" --numbered")
		l.exits(0, shared+" --numbered")
		l.exits(0, "put --scope many --number 1 - s3://data/k")
		l.exits(10, shared)
	})
}

func TestStatusReportsALostSign(t *testing.T) {
	for name, tt := range map[string]struct{ init, root, number string }{
		"a second bucket":    {init: " --exclusive s3://more/out/", root: "s3://more"},
		"a root in a folder": {root: "s3://data/team"},
		"a numbered scope":   {init: " --numbered", root: "s3://more", number: " --number N"},
	} {
		inHistory(t, name, func(l *life) {
			root := " --root " + tt.root
			l.exits(0, "init --scope job --exclusive "+siteURL+root+tt.init)
			for i, status := range []string{"status" + root, "status --scope job" + root, "status --scope " + siteURL + root} {
				l.wipe("data", "prefixes/")
				l.obey(l.exits(1, status, "sign", siteURL))
				l.exits(0, status)
				l.exits(14, deploy(docsURL, 1))
				l.exits(0, "put --scope job - "+siteURL+"index"+root+strings.ReplaceAll(tt.number, "N", strconv.Itoa(i+1)))
			}
			l.wipe("data", "prefixes/")
			l.exits(1, "status s3://data", "sign")
			l.exits(0, deploy(docsURL, 1))
			said := l.exits(1, "status"+root, "sign")
			l.obey(l.exits(14, hintedCommand.FindStringSubmatch(said)[2], docsURL))
			l.exits(0, "leave --yes --scope job "+siteURL+root)
			l.wipe("data", "prefixes/")
			l.exits(0, "status"+root)
		})
	}
}

func TestNoCommandForAFolderThatNoScopeCanOwn(t *testing.T) {
	inHistory(t, "as a key or as a scope", func(l *life) {
		l.exits(0, "init --scope job --exclusive s3://data/job/")
		l.exits(0, "put --scope "+siteURL+" - "+siteURL+"index")
		for _, key := range []string{"/site/k", "/k", "a//b", "a/../b", "./site/k", "a*/k"} {
			inside := siteURL + key + "/"
			for _, line := range []string{
				"put --scope " + siteURL + " - s3://data/" + key,
				"put --scope job - s3://data/" + key,
				"put - s3://data/" + key,
				"claim --scope " + inside,
				"init --scope " + inside,
			} {
				code, said := l.try(mishap{}, line)
				if code == 0 || hintedCommand.MatchString(strings.ReplaceAll(said, ": s3fence help", "")) {
					l.Errorf("s3fence %s: exit %d\n%s", line, code, said)
				}
			}
		}
		l.exits(14, "put --scope "+siteURL+" - s3://data//site/k", "hint: ", "begins with a slash")
		l.exits(14, "put --scope job - s3://data/a//b", "hint: ", "a part that is empty")
	})
}

func TestWayOutEndsEveryRival(t *testing.T) {
	inHistory(t, "some of which own more", func(l *life) {
		for _, name := range []string{"a", "b"} {
			l.exits(0, "init --scope "+name+" --exclusive "+siteURL+name+" --exclusive s3://data/"+name)
			l.exits(0, "claim --scope "+name)
		}
		l.exits(0, "claim --scope "+docsURL)
		l.obey(l.exits(14, "claim --scope "+siteURL))
		l.exits(0, "claim --scope "+siteURL)
	})
}

func TestForgottenNumber(t *testing.T) {
	for _, command := range []string{"put - " + siteURL + "index", "rm " + siteURL + "index", "claim", "token issue"} {
		inHistory(t, command, func(l *life) {
			l.exits(0, deploy(siteURL, 9))
			line := command + " --scope " + siteURL
			said := l.exits(12, line)
			first := hintedCommand.FindStringSubmatch(said)
			l.exits(0, strings.Replace(first[2], "--number N", "--number 10", 1))
			l.exits(0, deploy(siteURL, 11))
			l.obey(said)
			l.exits(0, line)
		})
	}
}

func TestConversionHint(t *testing.T) {
	inHistory(t, "in place of an adoption", func(l *life) {
		l.exits(0, "init --scope uploads")
		l.exits(0, "put --scope uploads - s3://data/in/new")
		_, err := l.local.Store("data").Put(l.Context(), "in/old", guard.PutRequest{Condition: guard.IfAbsent(), Body: guard.Bytes([]byte("x"))})
		l.must(err)
		const put = "put --scope uploads - s3://data/in/old"
		hints := hintedCommand.FindAllStringSubmatch(l.exits(13, put, "just adopted waits", "then waits 5 minutes"), -1)
		l.exits(0, hints[len(hints)-1][2]+" --yes", "converted")
		l.exits(0, put, "replaced")
		l.exits(0, "put --no-wait --scope s3://data/in/ - s3://data/in/new", "(scope uploads)")
	})
}

func TestSuccessorOfANamedScopeWithItsCounterInTheBucket(t *testing.T) {
	inHistory(t, "needs no issuer", func(l *life) {
		l.counters = "s3://data"
		l.exits(0, "init --scope job --exclusive "+siteURL)
		l.exits(0, "claim --scope job")
		l.obey(l.exits(14, "claim --scope "+docsURL, "init --scope "+docsURL))
		l.exits(0, "claim --scope "+docsURL)
	})
}
