package main

import (
	"io"
	"regexp"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
)

// backUp returns a copy of an object.
func (l *scopeSimulation) backUp(bucket, key string) saved {
	obj, r, err := front.Unseal(l.local.Store(bucket)).Get(l.Context(), key, engine.ReadOptions{})
	l.must(err)
	defer r.Close()
	body, err := io.ReadAll(r)
	l.must(err)
	return saved{body, obj.Headers}
}

const (
	jobFence   = ".s3fence/scopes/job.json"
	jobCounter = ".s3fence/counters/job.json"
	jobOwners  = ".s3fence/claims/job.json"
)

func (l *scopeSimulation) issueJobToken() string {
	return regexp.MustCompile(`[fx]1:\S+`).FindString(l.exits(0, "token issue -q --root s3://data --scope job"))
}

func TestReconcileBindsNoScopeToABackup(t *testing.T) {
	for _, which := range []string{"--all", "--scope job"} {
		for name, tt := range map[string]struct {
			bucket, root, scans string
			lost                bool // the real fence is lost too
		}{
			"in the same bucket":       {"data", "backup/", "--scan s3://data", false},
			"in another bucket":        {"more", "", "--scan s3://more --scan s3://data", false},
			"only the backup is read":  {"more", "", "--scan s3://more", false},
			"only the backup survives": {"data", "backup/", "--scan s3://data", true},
		} {
			inHistory(t, which+" "+name, func(l *scopeSimulation) {
				l.startJob()
				old := l.issueJobToken()
				l.exits(0, "put --token "+old+" - s3://data/out/a")
				l.around(tt.bucket, tt.root+jobFence, l.backUp("data", jobFence))
				repair := "token reconcile --yes " + which + " " + tt.scans
				if tt.bucket == "data" {
					l.exits(0, repair, "nothing to do") // the counter knows the root
				}
				l.wipe("table", "")
				if tt.lost {
					l.wipe("data", "scopes/")
				}
				l.exits(map[string]int{"--all": 1, "--scope job": 14}[which], repair, "may be a backup", "pass the root")
				if made := l.own("table", ""); made != nil {
					l.Fatalf("the refused repair has made %v", made)
				}
				if tt.lost {
					repair = "token reconcile --yes --scope job --exclusive s3://data/out/ " + tt.scans
				}
				l.exits(0, repair+" --root s3://data", "with its fence under s3://data/")
				l.exits(0, "rm --scope job s3://data/out/a")
				l.exits(10, "put --token "+old+" --sequence 2 - s3://data/out/a")
			})
		}
	}
}

func TestReconcileIgnoresANamesakeThatWasLeft(t *testing.T) {
	for _, which := range []string{"--all", "--scope job", "--scope job --root s3://data"} {
		inHistory(t, which, func(l *scopeSimulation) {
			old := l.unconverted("job")
			old.write(old.next(), "old/a", "old")
			l.exits(0, "leave --yes --scope job --root s3://data/old s3://data/old/")
			l.wipe("table", "")
			l.exits(0, "token reconcile --yes --scope job --scan s3://data", "was left")

			l.exits(0, "init --scope job --exclusive s3://data/logs/")
			l.exits(0, "claim --scope job s3://data")
			l.exits(0, "put --scope job - s3://data/logs/a")
			l.wipe("table", "")
			l.exits(0, "token reconcile --yes --scan s3://data "+which, "recreated the counter at 2")
			l.exits(0, "put --scope job - s3://data/logs/b")
		})
	}
}

// Token 2 writes, and token 3 only claims. Then the fence is restored too soon for a writer to notice.
func TestListOfOwnersShowsARestoredFence(t *testing.T) {
	for name, counterToo := range map[string]bool{"the fence": false, "the fence and the counter": true} {
		inHistory(t, name, func(l *scopeSimulation) {
			l.exits(0, "init --scope job --exclusive s3://data/out/")
			l.exits(0, "claim --scope job s3://data")
			old := l.issueJobToken()
			l.exits(0, "put --token "+old+" - s3://data/out/a")
			fence := l.backUp("data", jobFence)
			counter := l.backUp("table", jobCounter)
			l.exits(0, "claim --scope job s3://data", "token 3")
			l.exits(0, "status s3://data")
			l.exits(0, "audit s3://data/out/")
			l.around("data", jobFence, fence)
			if counterToo {
				l.around("table", jobCounter, counter)
			}

			l.exits(1, "audit s3://data/out/", "violation: above-scope-fence", "token 3 has claimed")
			said := l.exits(1, "status s3://data", "an older fence was restored")
			repair := hintedCommand.FindStringSubmatch(said)[2]
			l.exits(0, repair+" --yes")
			l.exits(0, repair+" --yes", "nothing to do")
			l.exits(0, "status s3://data")
			l.exits(0, "audit s3://data/out/")
			l.exits(10, "put --token "+old+" - s3://data/out/b")
			if tok, err := engine.ParseToken(l.issueJobToken()); err != nil || tok.Number() <= 3 {
				l.Errorf("the next token is %v, %v", tok, err)
			}
		})
	}
	inHistory(t, "from before it was left", func(l *scopeSimulation) {
		l.exits(0, "init --scope job --exclusive s3://data/out/")
		l.exits(0, "claim --scope job s3://data")
		l.exits(0, "put --scope job - s3://data/out/a")
		fence := l.backUp("data", jobFence)
		const leave = "leave --yes --scope job --root s3://data s3://data/out/"
		l.try(mishap{}, leave+" --no-wait")
		l.around("data", jobFence, fence)
		l.exits(1, "status s3://data", "leave the scope again")
		l.exits(13, "token reconcile --yes --scope job --scan s3://data", "leave the scope again")
		l.exits(0, leave)
		l.exits(0, "status s3://data")
	})
	inHistory(t, "numbered", func(l *scopeSimulation) {
		const init = "init --numbered --scope job --exclusive s3://data/out/"
		l.exits(0, init)
		l.exits(0, "put --scope job --number 5 - s3://data/out/a")
		fence := l.backUp("data", jobFence)
		l.exits(0, "claim --scope job --number 7 s3://data")
		l.around("data", jobFence, fence)
		l.exits(1, "audit s3://data/out/", "token 7 has claimed")
		l.exits(1, "status s3://data", "an older fence was restored", "--number 7.1")
		l.exits(0, init+" --number 7.1")
		l.exits(10, "put --scope job --number 6 - s3://data/out/b")
	})
	inHistory(t, "a damaged list blocks no repair", func(l *scopeSimulation) {
		l.startJob()
		l.around("data", jobOwners, saved{body: []byte("{")})
		l.wipe("table", "")
		l.exits(0, "audit s3://data/out/")
		l.exits(0, "token reconcile --yes --scope job --scan s3://data", "recreated")
	})
}

func TestReconcileOfAnUnconvertedScopeNeedsAScan(t *testing.T) {
	inHistory(t, "", func(l *scopeSimulation) {
		old := l.unconverted("job")
		old.claim(old.next(), "")
		old.write(old.next(), "out/a", "old")
		l.wipe("table", "")
		const repair = "token reconcile --yes --root s3://data "
		l.exits(1, repair+"--all", "--scan")
		l.exits(1, repair+"--scope job --scan s3://data/typo/", "no key begins with this prefix")
		l.exits(18, repair+"--scope job --dryrun", "--scan")
		l.exits(18, repair+"--scope job", "pass --scan")
		l.exits(0, repair+"--scope job --scan s3://data", "recreated the counter")
	})
}
