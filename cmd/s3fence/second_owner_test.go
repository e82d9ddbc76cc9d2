package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// inHistory runs commands on the embedded store, in fake time. The counters are in a bucket of their own.
func inHistory(t *testing.T, name string, history func(l *life)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			l := newLife(t, 0)
			l.counters = "s3://table"
			history(l)
			time.Sleep(time.Hour) // for what the commands have left running
		})
	})
}

// exits runs a command line, checks its exit code and that it says the words, and returns all that it says.
func (l *life) exits(want int, line string, words ...string) string {
	l.Helper()
	code, stdout, stderr := (&process{life: l}).run(strings.Fields(line)...)
	said := stdout + stderr
	if code != want || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(said, w) }) {
		l.Fatalf("s3fence %s: exit %d, want %d and %q\n%s", line, code, want, words, said)
	}
	return said
}

func (l *life) wipe(bucket, prefix string) {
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
		inHistory(t, name+" init over a URL in its second bucket", func(l *life) {
			l.exits(0, useInside)
			l.exits(overlaps, twoBuckets+kind, "s3://more/out/day/", "a scope of its own")
			if made := slices.Concat(l.own("data", ""), l.own("table", ""), l.own("more", "prefixes/")); made != nil {
				l.Errorf("the refused init has made %v", made)
			}
			l.exits(0, useInside)
		})
		inHistory(t, name+" first use inside its second bucket", func(l *life) {
			l.exits(0, twoBuckets+kind)
			l.exits(overlaps, useInside, "job", "s3://data/")
			l.exits(overlaps, useInside+" --dryrun", "job")
			l.exits(overlaps, "put --scope s3://more/out/ - s3://more/out/a", "job")
			l.exits(0, "put --scope s3://more/out2/ - s3://more/out2/a")
		})
	}
	inHistory(t, "under another root", func(l *life) {
		const rooted = " --root s3://more/meta"
		l.exits(0, useInside)
		if said := l.exits(overlaps, useInside+rooted, "leave out the root"); strings.Contains(said, "s3fence init") {
			l.Errorf("it advises a second scope: %s", said)
		}
		l.exits(overlaps, "init --scope job --exclusive s3://more/out/day/"+rooted)
		l.exits(0, "init --scope job --exclusive s3://more/reports/"+rooted)
		l.exits(overlaps, "put --scope s3://more/reports/day/ - s3://more/reports/day/a", "job", "s3://more/meta/")
		l.exits(overlaps, "init --scope other --exclusive s3://more/reports/day/ --root s3://third", "job")
		l.exits(0, "put --scope s3://more/reports/ - s3://more/reports/a"+rooted)
	})
	inHistory(t, "the advice for a scope that was a mistake", func(l *life) {
		l.exits(0, twoBuckets)
		_, advice, _ := strings.Cut(l.exits(overlaps, useInside), "no longer guarded: s3fence ")
		advice, _, _ = strings.Cut(advice, "\n")
		l.exits(0, advice+" --yes")
		l.exits(0, useInside)
	})
	inHistory(t, "the advice for a scope in use", func(l *life) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		const flags = "--scope job --root s3://data/"
		l.exits(overlaps, useInside, flags)
		l.exits(0, "put - s3://more/out/day/a "+flags)
	})
	inHistory(t, "an added prefix", func(l *life) {
		l.exits(0, useInside)
		l.exits(0, "init --scope job --exclusive s3://data/out")
		l.exits(0, "put --scope job - s3://data/out/a")
		l.exits(overlaps, "init --scope job --exclusive s3://more/out")
		l.exits(overlaps, "put --scope job - s3://more/out/a", "owns only")
		l.exits(0, "init --scope job --exclusive s3://more/logs")
		l.exits(overlaps, "put --scope s3://more/logs/day/ - s3://more/logs/day/a")
	})
	inHistory(t, "a scope of an older release", func(l *life) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		l.wipe("more", "")
		l.exits(0, twoBuckets)
		l.exits(overlaps, useInside)
		for _, bucket := range []string{"s3://data", "s3://more"} {
			l.exits(0, "status "+bucket, "nothing is wrong")
			l.exits(0, "audit "+bucket)
		}
		if listed := l.exits(0, "ls -r s3://more"); strings.Contains(listed, guard.OwnPrefix) {
			l.Errorf("ls shows %s", listed)
		}
	})
	inHistory(t, "a lost fence, its rebuild, and leaving", func(l *life) {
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
	inHistory(t, "a rebuild meets a scope that was made meanwhile", func(l *life) {
		l.exits(0, twoBuckets)
		l.exits(0, "put --scope job - s3://data/out/a")
		l.wipe("data", "")
		l.exits(0, useInside)
		l.exits(overlaps, "token reconcile --yes --scope job --exclusive s3://data/out --exclusive s3://more/out", "s3://more/out/day/")
	})
}

func TestStatusFindsALostScopeBesideAnother(t *testing.T) {
	for name, flags := range map[string]string{"exclusive": "--exclusive s3://data/out", "shared": "s3://data"} {
		inHistory(t, name, func(l *life) {
			l.counters = "s3://data"
			l.exits(0, "init --scope job "+flags)
			l.exits(0, "put --scope job - s3://data/out/a")
			l.wipe("data", "")
			l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
			l.exits(1, "status s3://data", "scope job", "s3://data/out/a")
			l.exits(0, "status s3://data/other/", "nothing is wrong")
		})
	}
	inHistory(t, "not the partition of a log", func(l *life) {
		r := guard.Record{Issuer: guard.IssuerID{1}, Scope: "orders/3", Number: 7, Sequence: 1, WriteID: guard.WriteID{1}, State: guard.Live}
		l.around("data", "out/a", saved{headers: guard.Headers{Metadata: map[string]string{guard.RecordKey: r.String()}}})
		l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
		l.exits(0, "status s3://data", "nothing is wrong")
		l.exits(1, "status --scope orders/3 s3://data")
	})
	inHistory(t, "under another root, at another issuer", func(l *life) {
		l.exits(0, "init --scope job --exclusive s3://data/out --root s3://more")
		l.exits(0, "put --scope job - s3://data/out/a")
		l.counters = "s3://data"
		l.exits(0, "put --scope s3://data/other/ - s3://data/other/a")
		l.exits(0, "status s3://data", "nothing is wrong")
	})
}

func TestReconcileAllOverCopies(t *testing.T) {
	for name, scans := range map[string]string{"the copy": "--scan s3://new", "both buckets": "--scan s3://new --scan s3://data"} {
		inHistory(t, name, func(l *life) {
			l.exits(0, "put --scope s3://data/out/ - s3://data/out/a")
			obj, err := l.local.Store("data").Head(l.Context(), "out/a", guard.HeadOptions{})
			l.must(err)
			l.around("new", "out/a", saved{[]byte("bytes"), obj.Headers})
			l.must(l.local.Remove(l.Context(), "data", "out/a"))
			l.wipe("data", "")
			l.exits(1, "token reconcile --all --yes "+scans, "s3://data/out/", "copied")
			if made := l.own("data", ""); made != nil {
				l.Errorf("it has written %v", made)
			}
			record, err := guard.ParseRecord(obj.Metadata[guard.RecordKey])
			l.must(err)
			l.exits(0, "init --scope s3://new/out/")
			l.exits(0, "adopt -r --scope s3://new/out/ s3://new/out/ --from-issuer "+record.Issuer.String())
			l.exits(0, "token reconcile --all --yes "+scans)
		})
	}
}

// docs/reference/exclusive.md states this limitation, and the way around it.
func TestWipeBehindAFullSample(t *testing.T) {
	inHistory(t, "numbered", func(l *life) {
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
