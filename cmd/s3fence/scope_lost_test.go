package main

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// damage deletes the fence of a scope in the bucket "data", or restores it from a backup.
func (l *scopeSimulation) damage(name, how string) {
	key := engine.ScopeFenceKey("", name)
	if how == "deleted" {
		l.must(l.local.Remove(l.Context(), "data", key))
		return
	}
	obj, r, err := front.Unseal(l.local.Store("data")).Get(l.Context(), key, engine.ReadOptions{})
	l.must(err)
	defer r.Close()
	body, err := io.ReadAll(r)
	l.must(err)
	if how == "without metadata" {
		obj.Metadata = nil
	}
	time.Sleep(time.Hour)
	l.around("data", key, saved{body, obj.Headers})
}

// startJob creates the exclusive scope "job", which writes out/day/a.
func (l *scopeSimulation) startJob() {
	l.exits(0, "init --scope job --exclusive s3://data/out/")
	l.exits(0, "put --scope job - s3://data/out/day/a")
}

const repairJob = "token reconcile --scope job --exclusive URL"

func TestInitOverALostScope(t *testing.T) {
	for _, how := range []string{"deleted", "without metadata"} {
		inHistory(t, how, func(l *scopeSimulation) {
			l.exits(0, "init --scope beside --exclusive s3://data/beside/")
			l.startJob()
			l.damage("job", how)
			for _, flags := range []string{
				"--scope s3://data/out/",
				"--scope s3://data/out/day/",
				"--scope s3://data/out/ --numbered",
				"--scope s3://data/out/ --numbered --number 7",
				"--scope other --exclusive s3://data/out/",
				"--scope other --exclusive s3://data/out/ --numbered",
				"--scope other --exclusive s3://data/out/ --root s3://data/state",
				"--scope other --exclusive s3://more/out/ --exclusive s3://data/out/ --numbered",
				"--scope beside --exclusive s3://data/beside/ --exclusive s3://data/out/",
			} {
				l.exits(13, "init "+flags, "s3://data/out/day/a", "scope job", "--exclusive URL")
			}
			l.exits(13, "init --scope s3://data/out/", repairJob)
			l.exits(13, "init --scope other --exclusive s3://data/out/ --root s3://data/state", "token reconcile --root s3://data/ --scope job")
			l.exits(0, "token reconcile --yes --scope job --exclusive s3://data/out/")
			l.exits(0, "put --scope s3://data/out/ - s3://data/out/day/a")
		})
	}
	inHistory(t, "a scope that was left blocks nothing", func(l *scopeSimulation) {
		l.startJob()
		l.exits(0, "leave --yes --scope job s3://data/out/")
		l.damage("job", "deleted")
		l.exits(0, "put --scope s3://data/new/ - s3://data/new/a")
		l.omits(l.exits(0, "init --scope s3://data/out/"), "lost")
	})
	inHistory(t, "the scope has ended, and its owners are deleted", func(l *scopeSimulation) {
		l.startJob()
		l.damage("job", "deleted")
		l.exits(13, "init --scope s3://data/out/", "delete s3://data/.s3fence/claims/job.json")
		l.wipe("data", "claims/")
		l.exits(0, "init --scope s3://data/out/", "scope job has no fence")
		l.omits(l.exits(0, "init --scope s3://data/out/"), "warning")
	})
	inHistory(t, "a URL scope is lost", func(l *scopeSimulation) {
		l.exits(0, "put --scope s3://data/out/ - s3://data/out/a")
		l.damage(scopename.Of("s3://data/out/"), "deleted")
		l.exits(13, "init --scope job --exclusive s3://data/out/", "token reconcile --scope s3://data/out/")
		l.exits(0, "token reconcile --yes --scope s3://data/out/")
	})
	inHistory(t, "a numbered scope is lost", func(l *scopeSimulation) {
		const initSite = "init --numbered --scope site --exclusive "
		l.exits(0, initSite+"s3://data/out/")
		l.exits(0, "put --scope site --number 5 - s3://data/out/a")
		l.damage("site", "deleted")
		l.exits(13, "init --scope s3://data/out/", initSite+"URL")
		l.exits(13, initSite+"s3://data/out/", "--number 5.1")
		l.exits(0, initSite+"s3://data/out/ --number 5.1")
	})
	inHistory(t, "it has replaced a URL scope", func(l *scopeSimulation) {
		l.exits(0, "put --scope s3://data/out/ - s3://data/out/a")
		l.exits(0, "leave --yes s3://data/out/")
		l.startJob()
		l.damage("job", "deleted")
		l.omits(l.exits(18, "put --scope s3://data/out/ - s3://data/out/a", "scope job has lost its fence", repairJob), "guard this prefix again")
		l.exits(0, "status --scope s3://data/out/", "scope job has lost its fence")
		l.exits(13, "init --scope s3://data/out/", repairJob)
	})
}

// The owner of the scope "job" may still hold a permit for s3://data/out/, but has lost its fence.
func TestNewScopeOverALostFenceWaits(t *testing.T) {
	for loss, lose := range map[string]func(l *scopeSimulation){
		"only its owners remain": func(l *scopeSimulation) {
			l.exits(0, "rm --scope job s3://data/out/day/a")
			l.damage("job", "deleted")
		},
		"only its objects remain": func(l *scopeSimulation) {
			l.wipe("data", "claims/job")
			l.damage("job", "deleted")
		},
	} {
		for name, tt := range map[string]struct{ init, put string }{
			"URL":          {"--scope s3://data/out/day/", "--scope s3://data/out/day/"},
			"numbered":     {"--scope s3://data/out/ --numbered", "--scope s3://data/out/ --number 9"},
			"at a number":  {"--scope s3://data/out/ --numbered --number 5", "--scope s3://data/out/ --number 9"},
			"named":        {"--scope new --exclusive s3://data/out/", "--scope new"},
			"another root": {"--scope new --exclusive s3://data/out/ --root s3://more", "--scope new"},
			"added":        {"--scope beside --exclusive s3://data/beside/ --exclusive s3://data/out/", "--scope beside"},
		} {
			inHistory(t, loss+", "+name, func(l *scopeSimulation) {
				l.exits(0, "init --scope beside --exclusive s3://data/beside/")
				l.exits(0, "put --scope beside - s3://data/beside/a")
				l.startJob()
				lose(l)
				l.omits(l.exits(0, "init -q "+tt.init), "warning")
				put := "put --no-wait - s3://data/out/day/b " + tt.put
				l.exits(17, put, "may still be in flight")
				time.Sleep(15 * time.Minute)
				l.exits(0, "init "+tt.init, "already exists")
				l.exits(0, strings.Replace(put, "--number 9", "--number 10", 1))
			})
		}
	}
	inHistory(t, "a URL scope after a wipe", func(l *scopeSimulation) {
		l.exits(0, "put --scope s3://data/out/ - s3://data/out/day/a")
		l.wipe("data", "")
		l.exits(0, "init --scope s3://data/out/day/", "scope s3://data/out/ has no fence")
		l.exits(17, "put --no-wait --scope s3://data/out/day/ - s3://data/out/day/b")
	})
}

func TestNewScopeOverAKnownScopeDoesNotWait(t *testing.T) {
	for name, before := range map[string]func(l *scopeSimulation){
		"an unconverted scope": func(l *scopeSimulation) {
			old := l.unconverted("job")
			old.write(old.next(), "out/a", "old")
		},
		"a scope that was left under another root": func(l *scopeSimulation) {
			l.exits(0, "init --scope job --exclusive s3://data/out/ --root s3://more")
			l.exits(0, "put --scope job - s3://data/out/a")
			l.exits(0, "leave --yes --scope job s3://data/out/")
		},
		"copies from another bucket": func(l *scopeSimulation) {
			l.exits(0, "init --scope job --exclusive s3://more/out/")
			l.exits(0, "put --scope job - s3://more/out/a")
			l.exits(0, "put --scope s3://more/url/ - s3://more/url/a")
			l.around("data", "out/a", l.backUp("more", "out/a"))
			l.around("data", "out/c", l.backUp("more", "url/a"))
		},
	} {
		inHistory(t, name, func(l *scopeSimulation) {
			before(l)
			l.exits(0, "init --scope s3://data/out/")
			l.exits(0, "put --no-wait --scope s3://data/out/ - s3://data/out/b")
		})
	}
}

func TestScopeThatWasLeftIsNotRevived(t *testing.T) {
	const url = "s3://data/out/"
	for _, how := range []string{"deleted", "without metadata", "restored"} {
		for kind, tt := range map[string]struct{ name, init, scope, number, repair string }{
			"URL":      {scopename.Of(url), "--scope " + url, url, "", ""},
			"named":    {"job", "--scope job --exclusive " + url, "job", "", " --exclusive " + url},
			"shared":   {"job", "--scope job --workers " + url, "job", "", " " + url},
			"numbered": {"job", "--scope job --numbered --exclusive " + url, "job", " --number 5", " --exclusive " + url},
		} {
			inHistory(t, kind+" "+how, func(l *scopeSimulation) {
				put := "put --scope " + tt.scope + tt.number + " - " + url + "a"
				l.exits(0, "init "+tt.init)
				l.exits(0, put)
				l.exits(0, "leave --yes --scope "+tt.scope+" "+url)
				l.damage(tt.name, how)
				l.omits(l.exits(0, "status s3://data"), "reconcile")
				l.omits(l.exits(0, "status "+url+" --scope "+tt.scope, ", left"), "reconcile")
				l.exits(0, "token reconcile --yes --scope "+tt.scope+tt.repair, "was left")
				l.exits(0, "token reconcile --yes --all --scan s3://data", "was left")
				if tt.number != "" {
					l.exits(18, "init --number 9 "+tt.init, "was left")
				}
				if code, said := l.try(mishap{}, strings.Replace(put, "number 5", "number 10", 1)); code == 0 {
					l.Errorf("the scope has a new owner:\n%s", said)
				}
			})
		}
	}
	inHistory(t, "it was left after it had lost its fence", func(l *scopeSimulation) {
		l.exits(0, "put --scope "+url+" - "+url+"a")
		l.wipe("data", "scopes/")
		l.exits(0, "leave --yes -r "+url)
		l.wipe("data", "scopes/")
		l.exits(0, "token reconcile --yes --scope "+url, "was left")
	})
	inHistory(t, "an unconverted scope has lost its counter too", func(l *scopeSimulation) {
		old := l.unconverted("job")
		old.write(old.next(), "out/a", "old")
		l.exits(0, "leave --yes --root s3://data --scope job "+url)
		l.wipe("data", "scopes/")
		l.wipe("table", "")
		l.exits(0, "token reconcile --yes --scan s3://data --scope job", "was left")
		l.omits(l.exits(0, "status s3://data"), "reconcile")
	})
}
