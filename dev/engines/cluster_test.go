//go:build unix

package engines

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// A cluster is a scheduler, workers that find it at $SCHEDULER, and a job that drives them.
// Without that variable the job runs alone. testdata/scene.py has its cues.
type cluster struct {
	name                   string
	clients                []string
	scheduler, worker, job string
}

const (
	sparkMaster = "spark-class org.apache.spark.deploy.master.Master --host localhost --port 0 --webui-port 0"
	sparkWorker = `spark-class org.apache.spark.deploy.worker.Worker "$SCHEDULER" --cores 1 --webui-port 0 --work-dir "$(mktemp -d)"`
	magic       = `--properties-file magic.conf --load-spark-defaults --driver-class-path "$COMMITTERS" --conf "spark.executor.extraClassPath=$COMMITTERS"`
)

var clusters = []cluster{
	{
		"dask", []string{"dataframes"}, "python -m dask scheduler --host 127.0.0.1 --port 0 --no-dashboard --dashboard-address 127.0.0.1:0",
		`python -m dask worker "$SCHEDULER" --host 127.0.0.1 --nthreads 1 --no-nanny --no-dashboard --dashboard-address 127.0.0.1:0`, "python cluster_dask.py",
	},
	{"spark-classic", []string{"spark", "s3a"}, sparkMaster, sparkWorker, "spark-submit cluster_spark.py"},
	{"spark-magic", []string{"spark", "s3a"}, sparkMaster, sparkWorker, "spark-submit " + magic + " cluster_spark.py"},
}

// The recipe.
const (
	initialize = `s3fence init --scope "$SCOPE" --exclusive "$OUT/"`
	drive      = `s3fence run --scope "$SCOPE" --check-bypass -- `
	join       = `s3fence run --token "$TOKEN" --check-bypass=false -- `
	serve      = `s3fence serve --token "$TOKEN"`
)

// Two workers, each with its own gateway, write for a driver, and one task is retried. During its
// next write the driver is fenced out, and its workers can't harm what the next owner wrote.
func TestCluster(t *testing.T) {
	heavy(t)
	var busy sync.Mutex // one cluster computes at a time, while the others wait for their takeover
	for _, c := range clusters {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			busy.Lock()
			idle := sync.OnceFunc(busy.Unlock)
			defer idle()
			s := newSite(t, c.clients...)
			scope, guarded, plain := names(c.name)
			s.env = append(s.env, "SCOPE="+scope, out(guarded))
			tables := []string{"parquet/**/*.parquet"}

			s.run(c.job, "ROWS=500", out(plain))
			s.duplicate(plain, guarded)
			s.run(c.job, "ROWS=400", out(plain))
			s.run(initialize)
			before := s.objects(guarded)

			scheduler := "SCHEDULER=" + s.start(c.scheduler).says(`(?:Scheduler|master) at:? +(\w+://\S+)`)
			driver := s.start(drive+c.job, "ROWS=400", scheduler)
			token := "TOKEN=" + driver.says(`token (\S+)\n`)
			first := s.start(join+c.worker, token, scheduler)
			second := s.start(serve+" --listen 127.0.0.1:0", token)
			endpoint := second.says(`(http://127\.0\.0\.1:\d+)`)
			s.start(c.worker, scheduler, "AWS_ENDPOINT_URL_S3="+endpoint, "S3FENCE_ENDPOINT="+endpoint)

			driver.says("(written)\n")
			if !s.cued("failed") {
				t.Fatal("no task was retried")
			}
			if got := strings.Contains(second.output(), "__magic"); got != strings.Contains(c.job, magic) {
				t.Fatalf("the magic committer was used: %t", got)
			}
			s.wantRows(guarded, tables, s.input(400))
			s.wantGuarded(guarded, before)
			if got, want := s.listing(guarded), s.listing(plain); got != want {
				t.Errorf("the cluster leaves\n%s\nand the job alone, without the guard\n%s", got, want)
			}

			// The driver's lease ends while its tasks are about to write. Only run is frozen: the
			// driver goes on, and knows of nothing.
			s.cue("hold")
			driver.until("a task is held", func() bool { return s.cued("held") })
			s.check(driver.Process.Signal(syscall.SIGSTOP))
			next := s.start(drive+c.job, "ROWS=200")
			idle()
			t.Log("the next owner:", ours(next.exits(0)))
			s.wantRows(guarded, tables, s.input(200))
			before = s.objects(guarded)

			s.cue("go")
			refusal := regexp.MustCompile(`refused.*stale token`)
			driver.until("a worker is refused", func() bool { return refusal.MatchString(first.output() + second.output()) })
			s.check(driver.Process.Signal(syscall.SIGCONT))
			driver.exits(10)
			for _, gateway := range []*process{first, second} {
				gateway.Process.Signal(syscall.SIGTERM)
				<-gateway.done
				gateway.says(`([1-9]\d*) writes? through the gateway`)
			}
			if after := s.objects(guarded); !slices.Equal(after, before) {
				t.Errorf("the deposed cluster has turned\n%v\ninto\n%v", before, after)
			}
		})
	}
}

// The driver reports a worker that writes directly to the store.
func TestWorkerWithoutAGateway(t *testing.T) {
	heavy(t)
	s := newSite(t)
	s.input(100)
	scope, prefix, _ := names("worker")
	s.env = append(s.env, "SCOPE="+scope, out(prefix))
	s.run(initialize)
	const worker = `env S3FENCE_ENDPOINT="$AWS_ENDPOINT_URL" S3FENCE_ACCESS_KEY_ID="$AWS_ACCESS_KEY_ID" ` +
		`S3FENCE_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY" duckdb -bail -f job.sql`
	s.start(drive + worker).exits(21)
}

func (s *site) cue(name string) { s.check(os.WriteFile(filepath.Join(s.dir, name), nil, 0o600)) }

func (s *site) cued(name string) bool {
	_, err := os.Stat(filepath.Join(s.dir, name))
	return err == nil
}
