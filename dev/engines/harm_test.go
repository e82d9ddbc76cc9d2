//go:build unix

package engines

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

var harmSeeds = flag.Int("harm.seeds", 0, "how many seeds TestNoHarm runs for each job and hardship, from 1 up; with 0 it runs one small case")

// harmJobs are the clients that testdata/harm.py can use, each with what it needs installed.
var harmJobs = map[string][]string{"boto3": {"pytest"}, "pyarrow": {"pytest"}, "aws": {"pytest", "aws"}}

// output is the prefix that those jobs write.
const output = "out/"

// A job that succeeds without the guard succeeds under run, whatever goes wrong in the night, and leaves
// an equal bucket. Each of the two nights has a store of its own, and the same seed.
func TestNoHarm(t *testing.T) {
	var r harmReport
	t.Cleanup(func() { t.Log(r.String()) })
	if *harmSeeds == 0 {
		r.compare(t, trial{client: "boto3", hardship: oneSlowDown, seed: 1})
		return
	}
	profile := provenProfile(t)
	for _, h := range slices.Concat(hardships, phaseHardships) {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			var compared atomic.Bool
			t.Cleanup(func() {
				if !compared.Load() && !t.Failed() {
					t.Error("every job failed without the guard, so nothing was shown")
				}
			})
			for client := range harmJobs {
				for seed := range uint64(*harmSeeds) {
					t.Run(fmt.Sprintf("%s/seed=%d", client, seed+1), func(t *testing.T) {
						t.Parallel()
						if r.compare(t, trial{client, h, seed + 1, profile}) {
							compared.Store(true)
						}
					})
				}
			}
		})
	}
}

// A trial is one job in one kind of night.
type trial struct {
	client string
	hardship
	seed uint64
	// profile, unless nil, is what a store test has found out about MinIO.
	profile *engine.Profile
}

// compare runs the trial without and with the guard. It reports whether the first succeeded.
func (r *harmReport) compare(t *testing.T, tr trial) bool {
	plain := newNight(t, tr)
	without := plain.work("")
	if !without.succeeded {
		t.Logf("without the guard: %v\n%s", plain.job.ProcessState, plain.job.output())
		if givesUp := tr.client == "pyarrow" && tr.name == "throttling"; tr.answered && !givesUp {
			t.Error("nothing in this night should fail the job")
		}
		r.add(tr, without, result{})
		return false
	}
	plain.check(plain.store.Stop())

	guarded := newNight(t, tr)
	guarded.guarded = true
	run := `s3fence run "$OUT/" ` + guarded.readmeFlags() + " " + tr.flags + " -- "
	guarded.saveProfile()
	if tr.seed%2 == 1 && !tr.unproven { // otherwise the hardship meets the scope's first use
		guarded.run(run + "true")
	}
	with := guarded.work(run)
	r.add(tr, without, with)
	said := ours(guarded.job.output())
	guarded.job.exits(0)
	if with.bucket != without.bucket {
		t.Errorf("the job leaves\n%s\nand without the guard\n%s\n%s", with.bucket, without.bucket, said)
	}
	guarded.wantGuarded(output, guarded.before)
	if tr.answered {
		guarded.run("s3fence run " + tr.flags + ` --no-wait --wait -1s "$OUT/" -- true`)
	}
	t.Log(said)
	return true
}

// A night is one run of a trial's job, on a store that has an earlier night's output.
type night struct {
	*site
	trial
	store   *servers.Server
	network *faultproxy.Proxy
	before  []object
	job     *process
	guarded bool
	// onceCut is called when an outage has begun.
	onceCut func()
}

// readmeFlags returns the flags with which the README guards a job.
func (n *night) readmeFlags() string {
	text, err := os.ReadFile("../../README.md")
	n.check(err)
	found := regexp.MustCompile(`(?m)^s3fence run s3://\S+ (.*) -- python`).FindSubmatch(text)
	if found == nil {
		n.Fatal("the README guards no job")
	}
	return string(found[1])
}

func newNight(t *testing.T, tr trial) *night {
	n := &night{trial: tr, onceCut: func() {}, store: serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true, NoScanner: true})}
	var err error
	if n.network, err = faultproxy.New(n.store.URL); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.network.Close() })
	n.site = siteAt(t, serverstest.At(n.store, n.network.URL()), harmJobs[tr.client])
	n.s3 = serverstest.S3Client(n.store) // the test's own requests meet no faults
	n.env = append(n.env, out(output), "AWS_RETRY_MODE=standard", "AWS_MAX_ATTEMPTS=12")
	if tr.worker {
		n.env = append(n.env, "WORKER=1")
	}
	_, err = n.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)})
	n.check(err)
	for _, name := range []string{"_SUCCESS", "data/0.csv", "data/9.csv", "data/day=0/part-0.parquet", "data/day=1/part-7.parquet"} {
		_, err := n.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new(bucket), Key: new(output + name), Body: strings.NewReader("old")})
		n.check(err)
	}
	if tr.client == "pyarrow" {
		// Its earlier night has left these markers. It would add missing ones behind the gateway, as it
		// does on AWS, but not where the header Server says MinIO.
		for _, folder := range []string{output, output + "data/"} {
			_, err := n.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new(bucket), Key: &folder, ContentType: new("application/x-directory")})
			n.check(err)
		}
	}
	n.before = n.objects(output)
	n.input(300)
	return n
}

// provenProfile proves one MinIO, which takes up to two minutes. The others are the same program.
func provenProfile(t *testing.T) *engine.Profile {
	n := newNight(t, trial{})
	n.run(`s3fence run "$OUT/" -- true`)
	_, text := n.get(engine.RootKey("", "profile.json"))
	p, err := engine.ParseProfile(text)
	n.check(errors.Join(err, n.store.Stop()))
	return &p
}

func (n *night) saveProfile() {
	if n.profile == nil || n.unproven {
		return
	}
	p := *n.profile
	p.Endpoint = strings.TrimPrefix(n.network.URL(), "http://")
	tok, err := engine.NewToken(engine.IssuerID{1}, engine.ProfileScope, 1)
	n.check(err)
	_, err = engine.New(front.Unseal(s3store.New(n.s3, bucket, nil)), nil).SaveProfile(n.Context(), tok, "", p)
	n.check(err)
}

// A result says how a night has ended.
type result struct {
	succeeded bool
	took      time.Duration
	// faults counts the requests that met one.
	faults int
	// bucket describes all objects but s3fence's own. A lost response leaves an unfinished upload
	// with or without the guard, so those are not compared.
	bucket string
}

// work runs the job behind the command line of a wrapper, which may be empty, and lets the hardship happen.
func (n *night) work(wrapper string) (r result) {
	if n.throughout != nil {
		n.throughout(n)
	}
	var held *faultproxy.Injection
	if n.writing != nil {
		held = n.holdAWrite()
	}
	started := func() {}
	if n.starting != nil {
		started = n.starting(n)
	}
	begun := time.Now()
	n.job = n.start(wrapper + "python harm.py " + n.client)
	started()
	if held != nil {
		select {
		case <-held.Reached():
			n.writing(n)
		case <-n.job.done:
		}
		held.Remove()
	}
	if n.computing != nil && n.reaches("computing") {
		n.computing(n)
	}
	n.tell("go")
	if n.guarded && n.ending != nil && n.reaches("written") {
		n.onceCut = func() { n.tell("end") }
		n.ending(n)
	}
	n.tell("end")
	<-n.job.done
	r.took = time.Since(begun)
	r.succeeded = n.job.ProcessState.Success()

	n.network.Randomly(nil)
	for _, q := range n.network.Requests() {
		r.faults += min(len(q.Faults), 1)
	}
	if unused := n.network.Unused(); r.succeeded && len(unused) > 0 {
		n.Errorf("no request met\n%s", unused)
	}
	for _, o := range n.objects("") {
		if !engine.IsOwn(o.key) {
			r.bucket += fmt.Sprintln(o.key, o.headers, o.size, o.sum)
		}
	}
	return r
}

// tell makes a file that the job waits for.
func (n *night) tell(name string) { n.check(os.WriteFile(filepath.Join(n.dir, name), nil, 0o600)) }

// reaches waits until the job has printed a line or has ended, and reports whether it is the former.
func (n *night) reaches(line string) bool {
	for !strings.Contains(n.job.output(), line+"\n") {
		select {
		case <-n.job.done:
			return false
		case <-time.After(20 * time.Millisecond):
		}
	}
	return true
}

// A harmReport says how much longer each job took under the guard. No verdict depends on that.
type harmReport struct {
	mu   sync.Mutex
	rows []string
}

func (r *harmReport) add(tr trial, without, with result) {
	row := fmt.Sprintf("%s\t%s\t%d\t%d, %d\t", tr.name, tr.client, tr.seed, without.faults, with.faults)
	switch {
	case !without.succeeded:
		row += "failed\tnot run\t"
	case !with.succeeded:
		row += fmt.Sprintf("%.1f s\tFAILED\t", without.took.Seconds())
	default:
		row += fmt.Sprintf("%.1f s\t%.1f s\t%+.1f s", without.took.Seconds(), with.took.Seconds(), (with.took - without.took).Seconds())
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rows = append(r.rows, row)
}

func (r *harmReport) String() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "\nhardship\tjob\tseed\tfaults\tplain\tguarded\tlonger by\n", strings.Join(slices.Sorted(slices.Values(r.rows)), "\n"))
	_ = table.Flush() // a Builder never fails
	return b.String()
}
