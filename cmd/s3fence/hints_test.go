package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/testsize"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

const (
	siteURL = "s3://data/site/"
	docsURL = siteURL + "docs/"
)

// deploy is the line of a build that writes under url, which is its scope.
func deploy(url string, number int) string {
	return fmt.Sprintf("put --no-wait --scope %s --number %d - %sindex", url, number, url)
}

// leftAt9 ends the scope of a URL after its build 9.
func (l *scopeSimulation) leftAt9(url string) {
	l.Helper()
	l.exits(0, deploy(url, 9))
	l.exits(0, "leave --yes "+url)
}

// obey runs the commands of all hints in said. There must be some, and each must succeed. A preview is
// followed by the real command.
func (l *scopeSimulation) obey(said string) {
	l.Helper()
	hints := hintedCommand.FindAllStringSubmatch(said, -1)
	if hints == nil {
		l.Fatalf("there is no way out of: %s", said)
	}
	for _, m := range hints {
		if strings.Contains(m[2], "--number N") { // the alternative to the others
			continue
		}
		line := m[2]
		if strings.Contains(m[1], "a preview") {
			l.exits(0, line)
			line = strings.Replace(line, " --dryrun", "", 1)
		}
		for command := range strings.SplitSeq(line, " && s3fence ") {
			l.exits(0, strings.Replace(command, "leave ", "leave --yes ", 1))
		}
	}
}

var overlapped = regexp.MustCompile(`it overlaps (\S+),`)

// procedure returns the commands with which the manual gives url a scope, if said links to one of its sections.
func procedure(said, url string, numbered bool) []string {
	create := "init --scope " + url
	if numbered {
		create += " --numbered"
	}
	switch theirs := overlapped.FindStringSubmatch(said); {
	case strings.Contains(said, "#it-overlaps") && theirs != nil && strings.HasPrefix(url, theirs[1]):
		return []string{"leave --yes " + theirs[1], create}
	case strings.Contains(said, "#it-overlaps"):
		return []string{"leave --yes -r " + url, create}
	case strings.Contains(said, "#takes-its-numbers-from-a-counter"):
		return []string{"leave --yes " + url, create}
	case strings.Contains(said, "#its-scope-was-left"), strings.Contains(said, "#was-written-in-scope"):
		return []string{create}
	}
	return nil
}

// replace gives url a scope with the procedure that said links to, or else with its hints.
func (l *scopeSimulation) replace(said, url string, numbered bool) {
	l.Helper()
	lines := procedure(said, url, numbered)
	if lines == nil {
		l.obey(said)
	}
	for _, line := range lines {
		l.exits(0, line)
	}
}

// try runs a command line that may fail.
func (l *scopeSimulation) try(m mishap, line string) (code int, said string) {
	code, stdout, stderr := (&process{sim: l, mishap: m}).run(strings.Fields(line)...)
	return code, stdout + stderr
}

func TestNumberedScopeFollows(t *testing.T) {
	const named = "init --numbered --scope www --exclusive " + siteURL
	for name, create := range map[string]string{"a name": named, "a URL": "init --numbered --scope " + siteURL} {
		inHistory(t, name+" starts at the last number", func(l *scopeSimulation) {
			l.leftAt9(siteURL)
			l.exits(0, create, "only numbers above 9,")
			l.exits(10, deploy(siteURL, 8))
			l.exits(0, deploy(siteURL, 10))
		})
		for _, number := range []int{9, 12} {
			inHistory(t, fmt.Sprint(name, " starts at ", number, " without a wait"), func(l *scopeSimulation) {
				l.leftAt9(siteURL)
				for range 2 {
					l.exits(0, fmt.Sprint(create, " --number ", number))
				}
				l.exits(10, deploy(siteURL, number-1))
				l.exits(0, deploy(siteURL, number+1))
			})
		}
		inHistory(t, name+" starts lower only if that is confirmed", func(l *scopeSimulation) {
			l.leftAt9(siteURL)
			l.exits(2, create+" --number 3", "--number 9", "--yes")
			l.exits(0, create+" --number 3 --yes")
			l.exits(0, create)
			l.exits(10, deploy(siteURL, 2))
			l.exits(0, deploy(siteURL, 4))
		})
		inHistory(t, name+" follows a counter without a wait", func(l *scopeSimulation) {
			l.exits(0, "put --scope "+siteURL+" - "+siteURL+"index")
			l.exits(0, "leave --yes "+siteURL)
			l.exits(0, create+" --number 5")
			l.exits(0, deploy(siteURL, 6))
		})
		inHistory(t, name+" follows an unconverted scope", func(l *scopeSimulation) {
			tok, err := engine.Number{Run: 9}.Token("old", "")
			l.must(err)
			old := oldScope{T: l.T, name: "old", store: front.Unseal(l.local.Store("data"))}
			r := engine.Record{Issuer: tok.Issuer(), Scope: "old", Number: tok.Number(), Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
			old.claim(r, "")
			old.write(r, "site/index", "old")
			l.exits(18, "put --scope old --number 10 - "+siteURL+"index", "s3fence leave --scope old")
			l.exits(0, "leave --yes --scope old --root s3://data "+siteURL)
			l.exits(0, create)
			l.exits(10, deploy(siteURL, 8))
		})
		inHistory(t, name+" follows a scope under another root", func(l *scopeSimulation) {
			const old = " --scope old --root s3://more/team "
			l.exits(0, "init --numbered --exclusive "+siteURL+old)
			l.exits(0, "put --number 7"+old+"- "+siteURL+"index")
			l.exits(0, "claim --number 9"+old)
			l.exits(0, "leave --yes"+old+siteURL)
			l.exits(0, "leave -r --yes "+siteURL)
			l.exits(0, create)
			l.exits(10, deploy(siteURL, 8))
			l.exits(0, deploy(siteURL, 10))
			l.exits(0, "status s3://data")
		})
	}
	inHistory(t, "in its second bucket", func(l *scopeSimulation) {
		l.leftAt9("s3://more/logs/")
		l.exits(0, named+" --exclusive s3://more/logs/")
		l.exits(10, deploy(siteURL, 8))
	})
	inHistory(t, "in a prefix that it adds", func(l *scopeSimulation) {
		const add = named + " --exclusive s3://data/logs/"
		l.exits(0, named)
		l.exits(0, deploy(siteURL, 3))
		l.exits(0, deploy("s3://data/logs/", 9))
		l.obey(l.exits(14, add))
		l.exits(2, add, "--number 9")
		l.exits(0, add+" --number 9")
		l.exits(10, deploy("s3://data/logs/", 8))
	})
	inHistory(t, "at a first use, after a counter", func(l *scopeSimulation) {
		l.leftAt9(siteURL)
		l.exits(0, "init --scope "+siteURL)
		l.exits(0, "leave --yes "+siteURL)
		l.exits(14, deploy(docsURL, 8), "number 9")
		l.exits(0, "init --numbered --scope "+docsURL)
		l.exits(0, "leave --yes "+docsURL)
		l.exits(14, deploy(docsURL+"v1/", 8), "number 9")
	})
	inHistory(t, "at a first use, in another bucket than its fence", func(l *scopeSimulation) {
		l.exits(0, named+" --exclusive s3://more/logs/")
		l.exits(0, deploy(siteURL, 9))
		l.exits(0, "leave --yes "+siteURL)
		l.exits(14, deploy("s3://more/logs/day/", 8), "number 9")
		l.exits(14, deploy("s3://more/logs/night/", 8)+" --dryrun", "number 9")
	})
	atEachRequest(t, "while the old one is left", func(l *scopeSimulation, pause func(func()) mishap) {
		l.exits(0, deploy(siteURL, 9))
		if code, _ := l.try(pause(func() { l.exits(0, "leave --yes "+siteURL) }), named); code == 0 {
			l.exits(10, deploy(siteURL, 8))
		}
	})
}

// atEachRequest runs a history for every few requests of the command that it gives pause's mishap to.
func atEachRequest(t *testing.T, name string, history func(l *scopeSimulation, pause func(meanwhile func()) mishap)) {
	for n, reached := 1, true; reached; n += testsize.Pick(14, 3) {
		reached = false
		t.Run(fmt.Sprint(name, " ", n), func(t *testing.T) { // it returns when the parallel history has ended
			inHistory(t, "paused", func(l *scopeSimulation) {
				history(l, func(meanwhile func()) mishap {
					return mishap{pauses: n, meanwhile: func() {
						reached = true
						meanwhile()
					}}
				})
			})
		})
	}
}

func TestRacingInitsLeaveAWayOn(t *testing.T) {
	tier.Second(t)
	const (
		numbered = "init --numbered --scope " + siteURL
		counted  = "init --scope " + siteURL
	)
	atEachRequest(t, "a folder and one inside it", func(l *scopeSimulation, pause func(func()) mishap) {
		l.leftAt9(siteURL)
		l.try(pause(func() { l.try(mishap{}, "init --numbered --scope "+docsURL) }), numbered)
		status, _ := l.try(mishap{}, "status s3://data")
		inner, _ := l.try(mishap{}, deploy(docsURL, 10)+" --dryrun")
		if outer, said := l.try(mishap{}, deploy(siteURL, 10)); outer != 0 {
			if inner != 0 && status == 0 {
				l.Errorf("both scopes are blocked, and status finds nothing wrong")
			}
			l.replace(said, siteURL, true)
			l.exits(0, deploy(siteURL, 10))
		}
	})
	jobs := map[string]string{numbered: deploy(siteURL, 10), counted: "put --no-wait --scope " + siteURL + " - " + siteURL + "index"}
	for first, second := range map[string]string{numbered: counted, counted: numbered} {
		// settle follows the hints after the race, until the job of the paused command works.
		settle := func(l *scopeSimulation, code int, said string) {
			l.exits(0, "status s3://data", "nothing is wrong")
			if code == 0 {
				code, said = l.try(mishap{}, jobs[first])
			}
			if code != 0 {
				l.replace(said, siteURL, first == numbered)
				l.exits(0, jobs[first])
			}
			l.exits(0, "status s3://data", "nothing is wrong")
		}
		atEachRequest(t, first, func(l *scopeSimulation, pause func(func()) mishap) {
			l.leftAt9(siteURL)
			code, said := l.try(pause(func() { l.try(mishap{}, second) }), first)
			settle(l, code, said)
		})
		atEachRequest(t, "the first use of "+jobs[first], func(l *scopeSimulation, pause func(func()) mishap) {
			code, said := l.try(pause(func() { l.try(mishap{}, jobs[second]) }), jobs[first])
			if code != 0 {
				settle(l, code, said)
			}
		})
	}
}

func TestLeaveSaysOnlyWhatIsSo(t *testing.T) {
	inHistory(t, "repeated, when another scope has the prefix", func(l *scopeSimulation) {
		const leave = "leave --yes --scope old " + siteURL
		l.exits(0, "init --scope old --exclusive "+siteURL)
		l.exits(0, leave, "no longer guarded")
		l.exits(0, "init --scope "+siteURL)
		for _, line := range []string{leave, leave + " --dryrun"} {
			if said := l.exits(0, line, "was left", siteURL); strings.Contains(said, "no longer guarded") {
				l.Error(said)
			}
		}
	})
	inHistory(t, "of builds that it can't see", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 9))
		l.exits(0, "leave -r --dryrun "+siteURL, "is seen only while it writes")
		l.exits(0, "leave --dryrun "+siteURL, "is seen only while it writes")
	})
}

func TestPromotionByPlainCopy(t *testing.T) {
	for name, number := range map[string]string{"counted": "", "numbered": " --number 1"} {
		for _, stage := range []string{"s3://data/staging/", "s3://more/site/"} {
			inHistory(t, name+" from "+stage, func(l *scopeSimulation) {
				files := l.TempDir()
				l.must(os.WriteFile(filepath.Join(files, "index"), nil, 0o600))
				l.exits(0, "put --scope "+stage+" - "+stage+"withdrawn"+number)
				bucket, prefix, _ := cli.ParseURL(stage)
				obj, err := front.Unseal(l.local.Store(bucket)).Head(l.Context(), prefix+"withdrawn", engine.HeadOptions{})
				l.must(err)
				l.around("data", "site/withdrawn", saved{[]byte("bytes"), obj.Headers})
				sync := "sync --delete --scope " + siteURL + " " + files + " " + siteURL + number
				l.obey(l.exits(14, sync))
				l.exits(0, sync, "deleted 1,")
				l.exits(0, "status s3://data", "nothing is wrong")
			})
		}
	}
}

func TestNoHintDeletesADeleteMarker(t *testing.T) {
	inHistory(t, "of the fence above", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 1))
		for _, key := range l.own("data", "") {
			l.markers.Store("s3://data/"+key[1], true)
		}
		l.wipe("data", "")
		said := l.exits(13, deploy(docsURL, 2), "lost its fence")
		if strings.Contains(said, "delete that object") {
			l.Error(said)
		}
		l.obey(said)
		l.exits(0, deploy(docsURL, 2))
	})
}

func TestSiteAtTheTopOfABucket(t *testing.T) {
	for _, urls := range [][2]string{{"s3://data/", "s3://data/docs/"}, {"s3://data/docs/", "s3://data/"}} {
		inHistory(t, "first "+urls[0], func(l *scopeSimulation) {
			l.exits(0, deploy(urls[0], 1))
			said := l.exits(14, deploy(urls[1], 2), "a prefix that does not overlap")
			if strings.Contains(said, "that URL") || strings.Contains(said, "--number 2") { // it would fence out the other pipeline
				l.Error(said)
			}
		})
	}
}

func TestSecondPrefixThatHasAScope(t *testing.T) {
	const log = "s3://more/logs/site/last"
	others := map[string][]string{
		"its own":    {"init --scope s3://more/logs/site/"},
		"its parent": {"init --scope s3://more/logs/"},
		"two below":  {"init --scope s3://more/logs/site/a/", "init --numbered --scope s3://more/logs/site/b/"},
		"a named":    {"init --scope wide --exclusive s3://data/wide/ --exclusive s3://more/logs/site/"},
	}
	for name, lines := range others {
		for _, number := range []string{"", " --number "} {
			inHistory(t, name+number, func(l *scopeSimulation) {
				job := func(n int, url string) string {
					line := "put --no-wait --scope " + siteURL + " - " + url
					if number != "" {
						line += fmt.Sprint(number, n)
					}
					return line
				}
				for _, line := range lines {
					l.exits(0, line)
				}
				l.exits(0, job(1, siteURL+"index"))
				said := l.exits(14, job(2, log))
				if strings.Contains(said, "s3fence leave") || !regexp.MustCompile(`hint: (correct the key|check the URL)`).MatchString(said) {
					l.Error(said)
				}
				if name != "two below" { // no scope owns the key itself
					l.obey(said)
				}
				l.exits(0, job(4, siteURL+"index"))

				// The user decides to merge the scopes.
				if name == "a named" {
					l.exits(0, "leave --yes --scope wide s3://data/wide/")
				} else {
					l.exits(0, "leave --yes -r s3://more/logs/")
				}
				l.exits(14, job(2, log), "#owns-only")
				l.exits(0, "leave --yes "+siteURL)
				merge := "init --scope both --exclusive " + siteURL + " --exclusive s3://more/logs/site/"
				if number != "" {
					merge += " --numbered"
				}
				l.exits(0, merge)
				if number != "" {
					l.exits(10, job(3, log))
				}
				l.exits(0, job(5, log+"-merged"))
			})
		}
	}
}

// orFile begins the hint that offers a file its own scope. A user follows that one or those before it.
const orFile = "s3fence: hint: to give only this file"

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
		inHistory(t, name, func(l *scopeSimulation) {
			l.exits(0, deploy(siteURL, 1))
			l.obey(beforeFile(l.exits(12, line, "--scope s3://data/reports/ ", "fences out the others")))
			l.exits(0, "cat s3://data/reports/k", "bytes")
		})
		if name == "a folder" {
			continue
		}
		inHistory(t, name+", in the file's own scope", func(l *scopeSimulation) {
			l.exits(0, deploy(siteURL, 1))
			said := l.exits(12, line, orFile, "--scope s3://data/reports/k ")
			l.obey(strings.TrimPrefix(said, beforeFile(said)))
			l.exits(0, "cat s3://data/reports/k", "bytes")
		})
	}
	inHistory(t, "a set of files", func(l *scopeSimulation) {
		l.obey(l.exits(12, "publish "+dir+" s3://data/reports", "--scope s3://data/reports/ "))
	})
	inHistory(t, "a whole bucket is not offered", func(l *scopeSimulation) {
		if said := l.exits(12, "put - s3://data/k"); hintedCommand.MatchString(beforeFile(said)) {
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
		inHistory(t, scope, func(l *scopeSimulation) {
			l.exits(0, "init --scope "+scope+flags)
			for _, line := range []string{
				"put - " + folder + "k",
				"cp " + folder + "k " + folder + "copy",
				"mv " + folder + "copy " + folder + "moved",
				"rm " + folder + "moved",
				"sync " + filepath.ToSlash(dir) + " " + folder,
				"rm -r " + folder,
			} {
				l.obey(l.exits(12, line, "--scope "+scope+" ", "fence out the current owner"))
			}
		})
	}
	inHistory(t, "a numbered one", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 1))
		said := l.exits(12, "put - "+siteURL+"in/k", "--scope "+siteURL+" --number 1.2")
		l.obey(said)
		l.exits(0, deploy(siteURL, 2))
	})
	inHistory(t, "not one that was left", func(l *scopeSimulation) {
		l.exits(0, "init --scope s3://data/reports/")
		l.exits(0, "leave --yes s3://data/reports/")
		l.obey(beforeFile(l.exits(12, "put - "+folder+"k", "--scope "+folder+" ")))
	})
	inHistory(t, "not for a move out of it", func(l *scopeSimulation) {
		l.obey(beforeFile(l.exits(12, "put - "+folder+"k")))
		if said := l.exits(12, "mv "+folder+"k s3://data/other/k"); hintedCommand.MatchString(said) {
			l.Error(said)
		}
	})
}

// inHistory runs commands on the embedded store, in fake time. The counters are in a bucket of their own.
func inHistory(t *testing.T, name string, history func(l *scopeSimulation)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			l := newScopeSimulation(t, 0)
			l.counters = "s3://table"
			history(l)
			time.Sleep(time.Hour) // for what the commands have left running
		})
	})
}

// exits runs a command line, checks its exit code and that it says the words, and returns all that it says.
func (l *scopeSimulation) exits(want int, line string, words ...string) string {
	l.Helper()
	code, stdout, stderr := (&process{sim: l}).run(strings.Fields(line)...)
	said := stdout + stderr
	if code != want || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(said, w) }) {
		l.Fatalf("s3fence %s: exit %d, want %d and %q\n%s", line, code, want, words, said)
	}
	return said
}

func (l *scopeSimulation) wipe(bucket, prefix string) {
	for _, key := range l.own(bucket, prefix) {
		l.must(l.local.Remove(l.Context(), key[0], key[1]))
	}
}

func TestNoSecondOwner(t *testing.T) {
	const (
		overlaps   = 14
		twoBuckets = "init --scope job --exclusive s3://data/out --exclusive s3://more/out"
		useInside  = "put --scope s3://more/out/day/ - s3://more/out/day/a"
	)
	for name, kind := range map[string]string{"counted": "", "numbered": " --numbered"} {
		inHistory(t, name+" init over a URL in its second bucket", func(l *scopeSimulation) {
			l.exits(0, useInside)
			l.exits(overlaps, twoBuckets+kind, "s3://more/out/day/", "a scope of its own")
			if made := slices.Concat(l.own("data", ""), l.own("table", ""), l.own("more", "prefixes/")); made != nil {
				l.Errorf("the refused init has made %v", made)
			}
			l.exits(0, useInside)
		})
		inHistory(t, name+" first use inside its second bucket", func(l *scopeSimulation) {
			l.exits(0, twoBuckets+kind)
			l.exits(overlaps, useInside, "job", "s3://data/")
			l.exits(overlaps, useInside+" --dryrun", "job")
			l.exits(overlaps, "put --scope s3://more/out/ - s3://more/out/a", "job")
			l.exits(0, "put --scope s3://more/out2/ - s3://more/out2/a")
		})
	}
	inHistory(t, "under another root", func(l *scopeSimulation) {
		const rooted = " --root s3://more/meta"
		l.exits(0, useInside)
		if said := l.exits(overlaps, useInside+rooted, "--root s3://more/"); strings.Contains(said, "s3fence init") {
			l.Errorf("it advises a second scope: %s", said)
		}
		l.exits(overlaps, "init --scope job --exclusive s3://more/out/day/"+rooted)
		l.exits(0, "init --scope job --exclusive s3://more/reports/"+rooted)
		l.exits(overlaps, "put --scope s3://more/reports/day/ - s3://more/reports/day/a", "job", "s3://more/meta/")
		l.exits(overlaps, "init --scope other --exclusive s3://more/reports/day/ --root s3://third", "job")
		l.exits(0, "put --scope s3://more/reports/ - s3://more/reports/a"+rooted)
	})
	inHistory(t, "the advice for a scope that was a mistake", func(l *scopeSimulation) {
		l.exits(0, twoBuckets)
		l.exits(overlaps, useInside, "it may be a mistake")
		l.exits(0, "leave --yes --scope job s3://more/out/")
		l.exits(0, useInside)
	})
	inHistory(t, "the advice for a scope in use", func(l *scopeSimulation) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		const flags = "--scope job --root s3://data/"
		l.exits(overlaps, useInside, flags)
		l.exits(0, "put - s3://more/out/day/a "+flags)
	})
	inHistory(t, "an added prefix", func(l *scopeSimulation) {
		l.exits(0, useInside)
		l.exits(0, "init --scope job --exclusive s3://data/out")
		l.exits(0, "put --scope job - s3://data/out/a")
		l.exits(overlaps, "init --scope job --exclusive s3://data/out --exclusive s3://more/out")
		l.exits(overlaps, "put --scope job - s3://more/out/a", "owns only")
		l.exits(0, "init --scope job --exclusive s3://data/out --exclusive s3://more/logs")
		l.exits(overlaps, "put --scope s3://more/logs/day/ - s3://more/logs/day/a")
	})
	inHistory(t, "a scope of an older release", func(l *scopeSimulation) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		l.wipe("more", "")
		l.exits(0, twoBuckets)
		l.exits(overlaps, useInside)
		for _, bucket := range []string{"s3://data", "s3://more"} {
			l.exits(0, "status "+bucket, "nothing is wrong")
			l.exits(0, "audit "+bucket)
		}
		if listed := l.exits(0, "ls -r s3://more"); strings.Contains(listed, engine.OwnPrefix) {
			l.Errorf("ls shows %s", listed)
		}
	})
	inHistory(t, "a lost fence, its rebuild, and leaving", func(l *scopeSimulation) {
		const rebuild = "token reconcile --yes --scope job --exclusive s3://data/out --exclusive s3://more/out"
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		l.wipe("data", "scopes/")
		l.exits(13, useInside, "job", "has lost its fence")
		l.wipe("more", "")
		l.exits(0, rebuild)
		l.exits(overlaps, useInside)
		l.exits(0, "leave --yes --scope job s3://data/out")
		if signs := l.own("more", ""); signs != nil {
			l.Errorf("leave has left %v", signs)
		}
		l.exits(0, useInside)
	})
	inHistory(t, "a rebuild meets a scope that was made meanwhile", func(l *scopeSimulation) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		l.wipe("data", "")
		l.exits(0, useInside)
		l.exits(overlaps, "token reconcile --yes --scope job --exclusive s3://data/out --exclusive s3://more/out", "s3://more/out/day/")
	})
}

func TestStatusFindsALostScopeBesideAnother(t *testing.T) {
	for name, flags := range map[string]string{"exclusive": "--exclusive s3://data/out", "shared": "--workers s3://data/out/"} {
		inHistory(t, name, func(l *scopeSimulation) {
			l.counters = "s3://data"
			l.exits(0, "init --scope job "+flags)
			l.exits(0, "put --scope job - s3://data/out/a")
			l.wipe("data", "")
			l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
			l.exits(1, "status s3://data", "scope job", "s3://data/out/a")
			l.exits(0, "status s3://data/other/", "nothing is wrong")
		})
	}
	inHistory(t, "not the partition of a log", func(l *scopeSimulation) {
		r := engine.Record{Issuer: engine.IssuerID{1}, Scope: "orders/3", Number: 7, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		l.around("data", "out/a", saved{headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}}})
		l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
		l.exits(0, "status s3://data", "nothing is wrong")
		l.exits(1, "status --scope orders/3 s3://data")
	})
	inHistory(t, "under another root, at another issuer", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive s3://data/out --root s3://more")
		l.exits(0, "put --scope job - s3://data/out/a")
		l.counters = "s3://data"
		l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
		l.exits(0, "status s3://data", "nothing is wrong")
	})
}

func TestReconcileAllOverCopies(t *testing.T) {
	for name, scans := range map[string]string{"the copy": "--scan s3://new", "both buckets": "--scan s3://new --scan s3://data"} {
		inHistory(t, name, func(l *scopeSimulation) {
			l.exits(0, "put --scope s3://data/out/ - s3://data/out/a")
			obj, err := front.Unseal(l.local.Store("data")).Head(l.Context(), "out/a", engine.HeadOptions{})
			l.must(err)
			l.around("new", "out/a", saved{[]byte("bytes"), obj.Headers})
			l.must(l.local.Remove(l.Context(), "data", "out/a"))
			l.wipe("data", "")
			l.exits(1, "token reconcile --all --yes "+scans, "s3://data/out/", "copied")
			if made := l.own("data", ""); made != nil {
				l.Errorf("it has written %v", made)
			}
			record, err := engine.ParseRecord(obj.Metadata[engine.RecordKey])
			l.must(err)
			l.exits(0, "init --scope s3://new/out/")
			l.exits(0, "adopt -r --scope s3://new/out/ s3://new/out/ --from-issuer "+record.Issuer.String())
			l.exits(0, "token reconcile --all --yes "+scans)
		})
	}
}

// docs/reference/exclusive.md states this limitation, and the way around it.
func TestWipeBehindAFullSample(t *testing.T) {
	inHistory(t, "numbered", func(l *scopeSimulation) {
		const build = "put --scope s3://data/out/ --number "
		for i := range 1001 {
			l.around("data", fmt.Sprint("out/a", i), saved{})
		}
		l.exits(0, build+"99.1 - s3://data/out/z")
		l.wipe("data", "")
		l.exits(0, build+"60.1 - s3://data/out/new")
		l.exits(13, build+"60.2 - s3://data/out/z")
		l.exits(0, "init --numbered --scope s3://data/out/ --number 99.2")
		l.exits(10, build+"61.1 - s3://data/out/new")
	})
}

func TestFirstUseBelowAnInheritedNumber(t *testing.T) {
	for name, key := range map[string]string{"an empty folder": siteURL + "index", "a folder with the old files": docsURL + "index"} {
		for _, number := range []int{1, 812} {
			inHistory(t, name, func(l *scopeSimulation) {
				l.exits(0, "put --number 812 --scope "+siteURL+" - "+key)
				l.exits(0, "leave --yes "+siteURL)
				before := len(l.own("data", ""))
				l.exits(14, deploy(docsURL, number)+" --dryrun", "812")
				l.exits(14, deploy(docsURL, number), "812")
				said := l.exits(14, deploy(docsURL, number), "812")
				if made := l.own("data", ""); len(made) != before {
					l.Errorf("the refused builds have changed s3fence's objects to %v", made)
				}
				if !strings.Contains(said, "pipelines.md#when-the-numbering-restarts") {
					l.Error(said)
				}
				for range 2 {
					l.exits(0, "init --numbered --number 0 --yes --scope "+docsURL)
				}
				l.exits(0, deploy(docsURL, number))
				l.exits(0, deploy(docsURL, number+1))
				l.exits(10, deploy(docsURL, number))
				l.exits(0, "status s3://data")
			})
		}
	}
	inHistory(t, "a higher number makes the scope, which then supersedes", func(l *scopeSimulation) {
		l.leftAt9(siteURL)
		l.exits(0, deploy(docsURL, 10))
		l.exits(10, deploy(docsURL, 1))
	})
	inHistory(t, "the way past a live scope names the cure too", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 812))
		l.exits(14, deploy(docsURL, 1), "#it-overlaps")
		l.exits(0, "leave --yes "+siteURL)
		l.exits(0, "init --numbered --number 0 --yes --scope "+docsURL)
		l.exits(0, deploy(docsURL, 1))
	})
}

func TestInitAtZeroLowersNoFence(t *testing.T) {
	const atZero = "init --number 0 --scope " + siteURL
	inHistory(t, "of a scope in use, or one that was lost", func(l *scopeSimulation) {
		l.exits(0, deploy(siteURL, 9))
		l.exits(10, atZero+" --yes")
		l.wipe("data", "scopes/")
		l.exits(13, atZero+" --yes")
	})
	inHistory(t, "without a confirmation", func(l *scopeSimulation) {
		l.leftAt9(siteURL)
		l.exits(2, atZero, "--yes")
		l.exits(0, atZero+" --yes")
		l.exits(12, deploy(siteURL, 0))
		l.exits(0, deploy(siteURL, 1))
	})
	inHistory(t, "of a named scope", func(l *scopeSimulation) {
		const named = "init --number 0 --scope many --exclusive s3://data/out/"
		l.exits(2, named, "takes no numbers", "pass --numbered")
		l.exits(0, named+" --numbered")
		l.exits(0, named+" --numbered")
		l.exits(0, "put --scope many --number 1 - s3://data/out/k")
		l.exits(10, named)
	})
}

func TestStatusReportsALostSign(t *testing.T) {
	for name, tt := range map[string]struct{ init, root, number string }{
		"a second bucket":    {init: " --exclusive s3://more/out/", root: "s3://more"},
		"a root in a folder": {root: "s3://data/team"},
		"a numbered scope":   {init: " --numbered", root: "s3://more", number: " --number N"},
	} {
		inHistory(t, name, func(l *scopeSimulation) {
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
			l.exits(14, hintedCommand.FindStringSubmatch(said)[2], docsURL)
			l.exits(0, "leave --yes "+docsURL)
			l.exits(0, "leave --yes --scope job "+siteURL+root)
			l.wipe("data", "prefixes/")
			l.exits(0, "status"+root)
		})
	}
}

func TestNoCommandForAFolderThatNoScopeCanOwn(t *testing.T) {
	inHistory(t, "as a key or as a scope", func(l *scopeSimulation) {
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
		l.exits(14, "put --scope "+siteURL+" - s3://data//site/k", "hint: ", "an extra slash")
		l.exits(14, "put --scope job - s3://data/a//b", "hint: ", "a path segment that is empty")
	})
}

func TestWayOutEndsEveryRival(t *testing.T) {
	inHistory(t, "some of which own more", func(l *scopeSimulation) {
		for _, name := range []string{"a", "b"} {
			l.exits(0, "init --scope "+name+" --exclusive "+siteURL+name+" --exclusive s3://data/"+name)
			l.exits(0, "claim --scope "+name)
		}
		l.exits(0, "claim --scope "+docsURL)
		l.exits(14, "claim --scope "+siteURL, "#it-overlaps")
		l.exits(0, "leave --yes -r "+siteURL)
		for _, name := range []string{"a", "b"} {
			l.exits(14, "claim --scope "+siteURL, "exclusive scope "+name+" owns")
			l.exits(0, "leave --yes --scope "+name+" "+siteURL+name)
		}
		l.exits(0, "claim --scope "+siteURL)
	})
}

func TestForgottenNumber(t *testing.T) {
	for _, command := range []string{"put - " + siteURL + "index", "rm " + siteURL + "index", "claim", "token issue"} {
		inHistory(t, command, func(l *scopeSimulation) {
			l.exits(0, deploy(siteURL, 9))
			line := command + " --scope " + siteURL
			said := l.exits(12, line)
			first := hintedCommand.FindStringSubmatch(said)
			l.exits(0, strings.Replace(first[2], "--number N", "--number 10", 1))
			l.exits(0, deploy(siteURL, 11))
			l.replace(said, siteURL, false)
			l.exits(0, line)
		})
	}
}

func TestConversionHint(t *testing.T) {
	inHistory(t, "to an exclusive scope", func(l *scopeSimulation) {
		old := l.unconverted("uploads")
		old.write(old.next(), "in/new", "old")
		l.plain("in/old")
		const put = "put --scope uploads - s3://data/in/old"
		l.exits(18, put, "pass --exclusive PREFIX")
		l.exits(0, "init --yes --scope uploads --exclusive s3://data/in/ --root s3://data/", "converted")
		l.exits(0, put, "replaced")
		l.exits(0, "put --no-wait --scope s3://data/in/ - s3://data/in/new", "(scope uploads)")
	})
}

func TestNoHintTakesThePrefixOfAnotherScope(t *testing.T) {
	inHistory(t, "by a conversion or an addition", func(l *scopeSimulation) {
		for _, line := range []string{
			"init --workers --scope up s3://data/in/", "init --workers --scope other s3://data/other/", "put --scope up - s3://data/in/k",
			"init --scope job --exclusive s3://data/job/", "claim --scope " + docsURL,
		} {
			l.exits(0, line)
		}
		for _, line := range []string{"put --scope other - s3://data/in/k", "put --scope job - " + siteURL + "index"} {
			if said := l.exits(14, line, "hint: "); strings.Contains(said, "s3fence init") {
				l.Error(said)
			}
		}
	})
}

func TestNoHintDeletesInAnotherScope(t *testing.T) {
	inHistory(t, "with a wrong URL", func(l *scopeSimulation) {
		l.exits(0, "put --scope "+siteURL+" - "+siteURL+"index")
		l.exits(0, "init --scope job --exclusive s3://data/job/")
		for line, fact := range map[string]string{
			"rm " + siteURL + "index":                  "belongs to the scope of " + siteURL,
			"sync --delete internal/traits " + siteURL: siteURL + " has a scope of its own",
		} {
			said := l.exits(14, line+" --scope job", fact, "a preview")
			l.exits(0, hintedCommand.FindStringSubmatch(said)[2], "would be deleted")
			l.exits(0, "cat "+siteURL+"index")
		}
	})
}

func TestSuccessorOfANamedScopeWithItsCounterInTheBucket(t *testing.T) {
	inHistory(t, "needs no issuer", func(l *scopeSimulation) {
		l.counters = "s3://data"
		l.exits(0, "init --scope job --exclusive "+siteURL)
		l.exits(0, "claim --scope job")
		l.replace(l.exits(14, "claim --scope "+docsURL), docsURL, false)
		l.exits(0, "claim --scope "+docsURL)
	})
}

var update = flag.Bool("update", false, "rewrite the lists that the tests compare with")

// The library's messages mention none of this program's flags or commands, because other
// programs use the library too.
func TestLibraryNamesNoCommand(t *testing.T) {
	names := "help|completion"
	for _, c := range newRootCommand(newApp(nil, nil, nil, nil)).Commands() {
		names += "|" + c.Name()
	}
	ours := regexp.MustCompile(`(?:^|[\s("':])--[a-z]|\bs3fence (?:` + names + `)\b`)
	except := map[string]string{
		"internal/dirsync/rules.go":          "the text of a rule is in the files of --resume",
		"internal/state/options.go":          "the names of options in the files of --resume",
		"internal/engine/send_staging.go":    "a warning has no cures, and is for whoever runs the bucket",
		"internal/engine/send_multipart.go":  "the same",
		"internal/storetest/probe/silent.go": "the same",
		"s3store/errors.go":                  "only the flag of run helps a program that run has put behind its gateway",
		"s3store/profile.go":                 "only the command tests a store",
		"internal/engine/cure.go":            "only the command creates or converts a scope",
		"internal/engine/legacy_fence.go":    "the same",
		"internal/engine/workers_open.go":    "the same",
		"internal/issuer/exclusive.go":       "the same",
		"internal/issuer/shared.go":          "the same",
		"localstack/workers.go":              "the same",
		"internal/policy/principal.go":       "the flags of the AWS CLI",
	}
	for _, room := range []string{
		"internal/gateway", "guard", "internal/issuer", "s3store", "transfer", "worker", "localstack",
		"internal/dirsync", "internal/engine", "internal/policy", "internal/storetest/probe", "internal/storetest/prove", "internal/state",
	} {
		err := filepath.WalkDir(filepath.Join("..", "..", room), func(path string, _ fs.DirEntry, err error) error {
			name := strings.TrimPrefix(filepath.ToSlash(path), "../../")
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			for e := range except {
				if strings.HasPrefix(name, e) {
					return nil
				}
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			ast.Inspect(f, func(n ast.Node) bool {
				if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING && ours.MatchString(lit.Value) && lit.Value != `"--x-s3"` && lit.Value != `"--xa-s3"` { // the end of a bucket's name
					t.Errorf("%s: %s", name, lit.Value)
				}
				return true
			})
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Package hint relies on this when it splits a command line.
func TestShortFlagsTakeNoValue(t *testing.T) {
	root := newRootCommand(newApp(nil, nil, nil, nil))
	for _, c := range append(root.Commands(), root) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Shorthand != "" && f.NoOptDefVal == "" {
				t.Errorf("%s: -%s takes a value", c.Name(), f.Shorthand)
			}
		})
	}
}
