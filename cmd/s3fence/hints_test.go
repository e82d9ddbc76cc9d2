package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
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
func (l *life) leftAt9(url string) {
	l.Helper()
	l.exits(0, deploy(url, 9))
	l.exits(0, "leave --yes "+url)
}

// obey runs the commands of all hints in said. There must be some, and each must succeed.
func (l *life) obey(said string) {
	l.Helper()
	hints := hintedCommand.FindAllStringSubmatch(said, -1)
	if hints == nil {
		l.Fatalf("there is no way out of: %s", said)
	}
	for _, m := range hints {
		if strings.Contains(m[2], "--number N") { // the alternative to the others
			continue
		}
		l.exits(0, strings.Replace(m[2], "leave ", "leave --yes ", 1))
	}
}

// try runs a command line that may fail.
func (l *life) try(m mishap, line string) (code int, said string) {
	code, stdout, stderr := (&process{life: l, mishap: m}).run(strings.Fields(line)...)
	return code, stdout + stderr
}

func TestNumberedScopeFollows(t *testing.T) {
	const named = "init --numbered --scope www --exclusive " + siteURL
	for name, create := range map[string]string{"a name": named, "a URL": "init --numbered --scope " + siteURL} {
		afterANamedOne := func(l *life) {
			if create == named { // a new name restarts the numbering, as in release 0.4.0
				l.exits(0, create, "repeat this command with --number 9")
				l.exits(0, create+" --number 9")
			} else {
				l.exits(0, create)
			}
		}
		inHistory(t, name+" starts at the last number", func(l *life) {
			l.leftAt9(siteURL)
			l.exits(0, create, "only numbers above 9,")
			l.exits(10, deploy(siteURL, 8))
			l.exits(0, deploy(siteURL, 10))
		})
		for _, number := range []int{9, 12} {
			inHistory(t, fmt.Sprint(name, " starts at ", number, " without a wait"), func(l *life) {
				l.leftAt9(siteURL)
				for range 2 {
					l.exits(0, fmt.Sprint(create, " --number ", number))
				}
				l.exits(10, deploy(siteURL, number-1))
				l.exits(0, deploy(siteURL, number+1))
			})
		}
		inHistory(t, name+" starts lower only if that is confirmed", func(l *life) {
			l.leftAt9(siteURL)
			l.exits(2, create+" --number 3", "--number 9", "--yes")
			l.exits(0, create+" --number 3 --yes")
			l.exits(0, create)
			l.exits(10, deploy(siteURL, 2))
			l.exits(0, deploy(siteURL, 4))
		})
		inHistory(t, name+" follows a counter without a wait", func(l *life) {
			l.exits(0, "put --scope "+siteURL+" - "+siteURL+"index")
			l.exits(0, "leave --yes "+siteURL)
			l.exits(0, create+" --number 5")
			l.exits(0, deploy(siteURL, 6))
		})
		inHistory(t, name+" follows a shared scope", func(l *life) {
			l.exits(0, "init --numbered --scope old s3://data")
			l.exits(0, "put --scope old --number 9 - "+siteURL+"index")
			l.exits(0, "leave --yes --scope old --root s3://data "+siteURL)
			afterANamedOne(l)
			l.exits(10, deploy(siteURL, 8))
		})
		inHistory(t, name+" follows a scope under another root", func(l *life) {
			const old = " --scope old --root s3://more/team "
			l.exits(0, "init --numbered --exclusive "+siteURL+old)
			l.exits(0, "put --number 7"+old+"- "+siteURL+"index")
			l.exits(0, "claim --number 9"+old)
			l.exits(0, "leave --yes"+old+siteURL)
			l.exits(0, "leave -r --yes "+siteURL)
			afterANamedOne(l)
			l.exits(10, deploy(siteURL, 8))
			l.exits(0, deploy(siteURL, 10))
			l.exits(0, "status s3://data")
		})
	}
	inHistory(t, "in its second bucket", func(l *life) {
		l.leftAt9("s3://more/logs/")
		l.exits(0, named+" --exclusive s3://more/logs/")
		l.exits(10, deploy(siteURL, 8))
	})
	inHistory(t, "in a prefix that it adds", func(l *life) {
		const add = named + " --exclusive s3://data/logs/"
		l.exits(0, named)
		l.exits(0, deploy(siteURL, 3))
		l.exits(0, deploy("s3://data/logs/", 9))
		l.obey(l.exits(14, add))
		l.exits(2, add, "--number 9")
		l.exits(0, add+" --number 9")
		l.exits(10, deploy("s3://data/logs/", 8))
	})
	inHistory(t, "at a first use, after a counter", func(l *life) {
		l.leftAt9(siteURL)
		l.exits(0, "init --scope "+siteURL)
		l.exits(0, "leave --yes "+siteURL)
		l.exits(14, deploy(docsURL, 8), "number 9")
		l.exits(0, "init --numbered --scope "+docsURL)
		l.exits(0, "leave --yes "+docsURL)
		l.exits(14, deploy(docsURL+"v1/", 8), "number 9")
	})
	inHistory(t, "at a first use, in another bucket than its fence", func(l *life) {
		l.exits(0, named+" --exclusive s3://more/logs/")
		l.exits(0, deploy(siteURL, 9))
		l.exits(0, "leave --yes "+siteURL)
		l.exits(14, deploy("s3://more/logs/day/", 8), "number 9")
		l.exits(14, deploy("s3://more/logs/night/", 8)+" --dryrun", "number 9")
	})
	atEachRequest(t, "while the old one is left", func(l *life, pause func(func()) mishap) {
		l.exits(0, deploy(siteURL, 9))
		if code, _ := l.try(pause(func() { l.exits(0, "leave --yes "+siteURL) }), named); code == 0 {
			l.exits(10, deploy(siteURL, 8))
		}
	})
}

// atEachRequest runs a history for every few requests of the command that it gives pause's mishap to.
func atEachRequest(t *testing.T, name string, history func(l *life, pause func(meanwhile func()) mishap)) {
	for n, reached := 1, true; reached; n += testsize.Pick(14, 3) {
		reached = false
		t.Run(fmt.Sprint(name, " ", n), func(t *testing.T) { // it returns when the parallel history has ended
			inHistory(t, "paused", func(l *life) {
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
	atEachRequest(t, "a folder and one inside it", func(l *life, pause func(func()) mishap) {
		l.leftAt9(siteURL)
		l.try(pause(func() { l.try(mishap{}, "init --numbered --scope "+docsURL) }), numbered)
		status, _ := l.try(mishap{}, "status s3://data")
		inner, _ := l.try(mishap{}, deploy(docsURL, 10)+" --dryrun")
		if outer, said := l.try(mishap{}, deploy(siteURL, 10)); outer != 0 {
			if inner != 0 && status == 0 {
				l.Errorf("both scopes are blocked, and status finds nothing wrong")
			}
			l.obey(said)
			l.exits(0, deploy(siteURL, 10))
		}
	})
	jobs := map[string]string{numbered: deploy(siteURL, 10), counted: "put --no-wait --scope " + siteURL + " - " + siteURL + "index"}
	for first, second := range map[string]string{numbered: counted, counted: numbered} {
		// settle follows the hints after the race, until the job of the paused command works.
		settle := func(l *life, code int, said string) {
			l.exits(0, "status s3://data", "nothing is wrong")
			if code == 0 {
				code, said = l.try(mishap{}, jobs[first])
			}
			if code != 0 {
				l.obey(said)
				l.exits(0, jobs[first])
			}
			l.exits(0, "status s3://data", "nothing is wrong")
		}
		atEachRequest(t, first, func(l *life, pause func(func()) mishap) {
			l.leftAt9(siteURL)
			code, said := l.try(pause(func() { l.try(mishap{}, second) }), first)
			settle(l, code, said)
		})
		atEachRequest(t, "the first use of "+jobs[first], func(l *life, pause func(func()) mishap) {
			code, said := l.try(pause(func() { l.try(mishap{}, jobs[second]) }), jobs[first])
			if code != 0 {
				settle(l, code, said)
			}
		})
	}
}

func TestLeaveSaysOnlyWhatIsSo(t *testing.T) {
	inHistory(t, "repeated, when another scope has the prefix", func(l *life) {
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
	inHistory(t, "of builds that it can't see", func(l *life) {
		l.exits(0, deploy(siteURL, 9))
		l.exits(0, "leave -r --dryrun "+siteURL, "is seen only while it writes")
		l.exits(0, "leave --dryrun "+siteURL, "is seen only while it writes")
	})
}

func TestPromotionByPlainCopy(t *testing.T) {
	for name, number := range map[string]string{"counted": "", "numbered": " --number 1"} {
		for _, stage := range []string{"s3://data/staging/", "s3://more/site/"} {
			inHistory(t, name+" from "+stage, func(l *life) {
				files := l.TempDir()
				l.must(os.WriteFile(filepath.Join(files, "index"), nil, 0o600))
				l.exits(0, "put --scope "+stage+" - "+stage+"withdrawn"+number)
				bucket, prefix, _ := parseURL(stage)
				obj, err := l.local.Store(bucket).Head(l.Context(), prefix+"withdrawn", guard.HeadOptions{})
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
	inHistory(t, "of the fence above", func(l *life) {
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
		inHistory(t, "first "+urls[0], func(l *life) {
			l.exits(0, deploy(urls[0], 1))
			said := l.exits(14, deploy(urls[1], 2), "can't be deployed by two pipelines", "a prefix beside the other's")
			if strings.Contains(said, "that URL") {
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
			inHistory(t, name+number, func(l *life) {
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
				l.exits(0, job(4, siteURL+"index")) // the hint is followed later
				l.obey(said)
				if number != "" {
					l.exits(10, job(3, log))
				}
				l.exits(0, job(5, log))
			})
		}
	}
}
