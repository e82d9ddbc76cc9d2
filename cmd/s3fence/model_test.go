package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// TestLifeOfAPrefix gives folders, their parents and their children one scope after another, of either
// kind, while objects are copied between them and expire. A job that is refused follows the printed hints,
// and must end with a mirror of its files. No token writes after a newer owner of its key has started, or
// after it was left.
//
// The documented limit is left out: once its fence is lost, a numbered scope that has left no trace can
// start again.
func TestLifeOfAPrefix(t *testing.T) {
	tier.Second(t)
	for seed := range *lives {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				l := &prefixSimulation{scopeSimulation: newScopeSimulation(t, seed), files: t.TempDir(), versioned: seed%2 == 0}
				l.wrote = l.checkWrite
				l.live()
			})
		})
	}
}

var simulatedPrefixes = []string{"s3://data/out/", "s3://data/out/", "s3://data/out/a/", "s3://data/out/day=1/", "s3://data/stage/", "s3://more/out/"}

type prefixSimulation struct {
	*scopeSimulation
	files     string
	versioned bool
	// jobs are those that have started, oldest first. Their rank is their number, if they bring one.
	jobs []*job
}

type job struct {
	url      string
	numbered bool
	rank     int
	token    string
	left     bool
}

func (l *prefixSimulation) live() {
	steps := []func(){
		l.work, l.work, l.work, l.trySomehow, l.oldJob, l.oldJob, l.queuedBuild, l.leaveSomehow, l.initSomehow, l.race, l.copy, l.expire,
	}
	for range 16 {
		steps[l.IntN(len(steps))]()
		if l.Failed() {
			return
		}
	}
	l.work()
	time.Sleep(time.Hour) // for what the killed commands have left running
}

func (l *prefixSimulation) folder() string { return simulatedPrefixes[l.IntN(len(simulatedPrefixes))] }

func (l *prefixSimulation) newJob() *job {
	return &job{url: l.folder(), numbered: l.IntN(2) == 0}
}

// checkWrite is told about every write that the store has applied.
func (l *prefixSimulation) checkWrite(rank int, url string) {
	if rank == 0 || engine.IsOwn(url) {
		return
	}
	for _, j := range l.jobs {
		if j.rank > rank && strings.HasPrefix(url, j.url) {
			l.Errorf("job %d has written %s after job %d had started", rank, url, j.rank)
		}
		if j.rank == rank && j.left {
			l.Errorf("job %d has written %s after its scope was left", rank, url)
		}
	}
}

// sync runs a job under a new rank. Every run has one file that all have, and one of its own.
func (l *prefixSimulation) sync(j job, m mishap) (ok bool, stderr string) {
	l.tried += 2 // which leaves a number for a build that is still queued
	j.rank = l.tried
	dir := filepath.Join(l.files, fmt.Sprint(j.rank))
	l.must(os.Mkdir(dir, 0o700))
	for _, name := range []string{"index", fmt.Sprint("page", j.rank)} {
		l.must(os.WriteFile(filepath.Join(dir, name), []byte(dir), 0o600))
	}
	args := []string{"sync", "--json", "--delete", "--scope", j.url, dir, j.url}
	if j.numbered {
		args = append(args, "--number", fmt.Sprint(j.rank))
	}
	code, stdout, stderr := (&process{sim: l.scopeSimulation, mishap: m, owner: j.rank}).run(args...)
	if code != 0 {
		return false, stderr
	}
	var summary cli.SummaryJSON
	l.must(json.Unmarshal([]byte(stdout[strings.LastIndex(strings.TrimSpace(stdout), "\n")+1:]), &summary))
	j.token = summary.TokenText
	l.jobs = append(l.jobs, &j)
	mirrored := len(l.objects(j.url)) == 2
	if !mirrored && m.meanwhile == nil && !strings.Contains(stderr, "--delete kept") {
		l.Errorf("sync has kept objects without saying so")
	}
	return mirrored, stderr
}

// objects returns the bucket and the key of each object under url.
func (l *prefixSimulation) objects(url string) (keys [][2]string) {
	bucket, prefix, _ := cli.ParseURL(url)
	for o, err := range front.Unseal(l.local.Store(bucket)).List(l.Context(), engine.ListOptions{Prefix: prefix}) {
		l.must(err)
		keys = append(keys, [2]string{bucket, o.Key})
	}
	return keys
}

func (l *prefixSimulation) trySomehow() { l.sync(*l.newJob(), l.somehow()) }

// work follows the hints until a new job has mirrored its files.
func (l *prefixSimulation) work() {
	j := l.newJob()
	for range 8 {
		ok, stderr := l.sync(*j, mishap{})
		if ok {
			return
		}
		l.followAll(j, stderr, 3)
	}
	l.Errorf("the hints have not led to a working scope for %s", j.url)
}

// followAll runs the hinted commands in their order, and then those of the manual for j. If one fails, it follows
// that one's hints instead.
func (l *prefixSimulation) followAll(j *job, stderr string, depth int) {
	time.Sleep(5 * time.Minute) // the permits of killed jobs expire
	var lines []string
	for _, m := range hintedCommand.FindAllStringSubmatch(stderr, -1) {
		if !strings.Contains(m[1], "is new") {
			line, _, _ := strings.Cut(m[2], " && ") // the job repeats its own command
			lines = append(lines, strings.NewReplacer("'", "", " --dryrun", "").Replace(line))
		}
	}
	for _, line := range append(lines, procedure(stderr, j.url, j.numbered)...) {
		args := strings.Fields(line)
		if depth == 0 || slices.Contains([]string{"help", "status", "sync"}, args[0]) {
			continue
		}
		if i := slices.Index(args, "N"); i >= 0 {
			args[i] = fmt.Sprint(l.tried + 1)
		}
		if args[0] == "leave" || args[0] == "token" {
			args = append(args, "--yes")
		}
		if code, stderr := l.command(mishap{}, args...); code != 0 && args[0] != "adopt" { // which meets other issuers' objects too
			l.followAll(j, stderr, depth-1)
			return
		}
	}
}

// command runs an administrator's command, and notes which jobs a leave has ended.
func (l *prefixSimulation) command(m mishap, args ...string) (code int, stderr string) {
	before := slices.Clone(l.jobs)
	code, _, stderr = (&process{sim: l.scopeSimulation, mishap: m}).run(args...)
	for _, j := range before {
		inside := slices.ContainsFunc(args, func(url string) bool {
			return url == j.url || (slices.Contains(args, "-r") && strings.HasPrefix(url, "s3://") && strings.HasPrefix(j.url, url))
		})
		j.left = j.left || (args[0] == "leave" && code == 0 && inside)
	}
	return code, stderr
}

func (l *prefixSimulation) leaveLine() []string {
	return [][]string{{"leave", "--yes", l.folder()}, {"leave", "-r", "--yes", l.folder()}}[l.IntN(2)]
}

func (l *prefixSimulation) initLine(url string) []string {
	return [][]string{{"init", "--scope", url}, {"init", "--numbered", "--scope", url}}[l.IntN(2)]
}

func (l *prefixSimulation) leaveSomehow() { l.command(l.somehow(), l.leaveLine()...) }
func (l *prefixSimulation) initSomehow()  { l.command(l.somehow(), l.initLine(l.folder())...) }

// race pauses an init of a folder that was left, or a leave, while another command does all of its work.
func (l *prefixSimulation) race() {
	url := l.folder()
	first := l.leaveLine()
	if l.IntN(3) > 0 {
		l.command(mishap{}, "leave", "-r", "--yes", url)
		first = l.initLine(url)
	}
	others := []func(){
		func() { l.command(mishap{}, l.initLine(url)...) },
		func() { l.command(mishap{}, l.initLine(l.folder())...) },
		func() { l.command(mishap{}, l.leaveLine()...) },
		func() { l.sync(*l.newJob(), mishap{}) },
	}
	l.command(mishap{pauses: 1 + l.IntN(60), meanwhile: others[l.IntN(len(others))]}, first...)
}

// oldJob writes with the token of any job that has started.
func (l *prefixSimulation) oldJob() {
	if len(l.jobs) == 0 {
		return
	}
	j := l.jobs[l.IntN(len(l.jobs))]
	l.writes++
	url := j.url + []string{"index", "late", "a/late", "day=1/index"}[l.IntN(4)]
	(&process{sim: l.scopeSimulation, owner: j.rank}).run("put", "--token", j.token, "--sequence", fmt.Sprint(10+l.writes), "-", url)
}

// queuedBuild starts a build whose number is just below that of one which has deployed.
func (l *prefixSimulation) queuedBuild() {
	for _, j := range slices.Backward(l.jobs) {
		if j.numbered {
			l.command(mishap{}, "leave", "-r", "--yes", j.url)
			l.command(l.somehow(), "init", "--numbered", "--scope", j.url)
			(&process{sim: l.scopeSimulation, owner: j.rank - 1}).run("put", "--scope", j.url, "--number", fmt.Sprint(j.rank-1), "-", j.url+"index")
			return
		}
	}
}

// copy copies the objects of one folder into another with their records, as a promotion does.
func (l *prefixSimulation) copy() {
	from := l.folder()
	to := l.folder()
	if strings.HasPrefix(from, to) || strings.HasPrefix(to, from) {
		return
	}
	l.Logf("copy %s to %s", from, to)
	for _, key := range l.objects(from) {
		obj, r, err := front.Unseal(l.local.Store(key[0])).Get(l.Context(), key[1], engine.ReadOptions{})
		l.must(err)
		body, err := io.ReadAll(r)
		l.must(err)
		r.Close()
		bucket, copied, _ := cli.ParseURL(to + strings.TrimPrefix("s3://"+key[0]+"/"+key[1], from))
		l.around(bucket, copied, saved{body, obj.Headers})
	}
}

// expire removes a whole bucket's objects, s3fence's own, or only the fences.
func (l *prefixSimulation) expire() {
	url := "s3://data/" + []string{"", engine.OwnPrefix, engine.OwnPrefix + "scopes/"}[l.IntN(3)]
	l.Logf("expire %s", url)
	time.Sleep(time.Hour)
	for _, key := range l.objects(url) {
		l.must(l.local.Remove(l.Context(), key[0], key[1]))
		l.markers.Store("s3://"+key[0]+"/"+key[1], l.versioned)
	}
	l.jobs = slices.DeleteFunc(l.jobs, func(j *job) bool { return j.numbered && strings.HasPrefix(j.url, "s3://data/") })
}

// TestLifeOfAScope draws commands, mishaps and losses at random, and then follows the printed hints.
// -run TestLifeOfAScope/SEED repeats one simulation.
//
// Other scopes try to own a part of its prefixes, from the same root or another, and no key may get two owners.
//
// The documented limits are left out: a fence that is restored within 165 seconds or to before its
// conversion, and a loss that leaves no trace at all.
func TestLifeOfAScope(t *testing.T) {
	tier.Second(t)
	for seed := range *lives {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newScopeSimulation(t, seed).live() })
		})
	}
}
