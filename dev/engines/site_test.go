//go:build unix

package engines

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
	"github.com/s3fence/s3fence/internal/testhelp/loopback"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var all = flag.Bool("engines.all", false, "run every engine")

var onLocalStack = flag.Bool("engines.localstack", false, "keep the objects and the counters in LocalStack")

var storeURL = flag.String("engines.store", "", "keep the objects and the counters in the store at this URL, with the keys of the environment")

var versioning = flag.Bool("engines.versioning", false, "enable versioning in the buckets, which a MinIO with several drives needs")

// bin is the folder of the built command.
var bin string

func TestMain(m *testing.M) {
	var err error
	if bin, err = os.MkdirTemp("", "s3fence-engines-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := serverstest.Main(m)
	os.RemoveAll(bin)
	os.Exit(code)
}

var build = sync.OnceValues(func() ([]byte, error) {
	// go test reuses a result until something changes in a folder that the test has read.
	filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == ".git" {
			return filepath.SkipDir
		}
		return err
	})
	return exec.Command("go", "build", "-o", bin, "-ldflags", "-s -w", "../../cmd/s3fence").CombinedOutput()
})

// All tests share a bucket, since proving one takes up to two minutes.
var bucket = "engines-" + strings.ToLower(rand.Text()[:8])

var createBucket sync.Once

// A site is where a test's jobs run: the store, and the settings that its users have.
type site struct {
	*testing.T
	s3  *s3.Client
	dir string
	env []string
	// user, unless nil, runs the site's processes.
	user *syscall.Credential
}

// newSite returns a site that has the named clients of package servers.
func newSite(t *testing.T, clients ...string) *site {
	tier.Second(t)
	var store *servers.Server
	buckets := []string{bucket, bucket + "-counters"}
	counters := "S3FENCE_ISSUER=s3://" + buckets[1]
	switch {
	case *onLocalStack:
		store = serverstest.SharedLocalStack(t)
	case *storeURL != "":
		store = &servers.Server{URL: *storeURL, AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"), Region: "us-east-1"}
	default:
		store = serverstest.SharedMinIONoKMS(t)
		counters = "AWS_ENDPOINT_URL_DYNAMODB=" + serverstest.SharedDynalite(t).URL
	}
	s := siteAt(t, store, append([]string{"duckdb-httpfs"}, clients...)) // DuckDB reads the results
	s.env = append(s.env, counters)
	createBucket.Do(func() {
		for _, name := range buckets {
			_, err := s.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &name})
			s.check(err)
			if *versioning {
				_, err = s.s3.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
					Bucket: &name, VersioningConfiguration: &types.VersioningConfiguration{Status: types.BucketVersioningStatusEnabled},
				})
				s.check(err)
			}
		}
	})
	return s
}

// siteAt returns a site whose jobs use this store. It makes no bucket.
func siteAt(t *testing.T, store *servers.Server, clients []string) *site {
	s := &site{T: t, dir: t.TempDir(), s3: serverstest.S3Client(store)}
	path := []string{bin}
	for _, name := range clients {
		path = append(path, s.setUp(name, installed.Client(t, name)))
	}
	if out, err := build(); err != nil {
		t.Fatalf("build the command: %v\n%s", err, out)
	}
	s.check(os.CopyFS(s.dir, os.DirFS("testdata")))

	// An engine that misses the endpoint, or phones home, gets no further than this.
	outside := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a request for the outside: %s %s", r.Method, r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(outside.Close)
	s.env = append(s.env,
		"PATH="+strings.Join(append(path, os.Getenv("PATH")), string(os.PathListSeparator)), "HOME="+s.dir, "PYTHONPATH="+s.dir, "TMPDIR="+s.dir,
		"https_proxy="+outside.URL, "no_proxy=127.0.0.1,localhost", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID="+store.AccessKey, "AWS_SECRET_ACCESS_KEY="+store.SecretKey, "AWS_REGION="+store.Region,
		"AWS_ENDPOINT_URL="+store.URL, "S3_ENDPOINT_URL="+store.URL, "AWS_ALLOW_HTTP=true",
		// What the jobs' own lines name. They are the store's unless run replaces them.
		"S3FENCE_ENDPOINT="+store.URL, "S3FENCE_ACCESS_KEY_ID="+store.AccessKey, "S3FENCE_SECRET_ACCESS_KEY="+store.SecretKey,
	)
	return s
}

// setUp configures a client that is installed at where, and returns the folder of its programs.
func (s *site) setUp(name, where string) string {
	root := filepath.Dir(filepath.Dir(where))
	inPython := func(pattern string) string {
		found, _ := filepath.Glob(filepath.Join(root, "lib", "python*", "site-packages", pattern))
		if len(found) == 0 {
			s.Fatalf("%s has no %s", root, pattern)
		}
		return found[0]
	}
	switch name {
	case "duckdb-httpfs":
		rc := fmt.Sprintf("SET autoinstall_known_extensions = false;\nLOAD '%s';\n", inPython("duckdb_extension_httpfs/extensions/*/httpfs.duckdb_extension"))
		s.check(os.WriteFile(filepath.Join(s.dir, ".duckdbrc"), []byte(rc), 0o600))
		return inPython("duckdb_cli")
	case "spark":
		s.env = append(s.env, "JAVA_HOME="+filepath.Join(root, "lib", "jvm"), "SPARK_HOME="+inPython("pyspark"), "SPARK_CONF_DIR="+s.dir,
			"SPARK_LOCAL_IP=127.0.0.1", "SPARK_LOCAL_HOSTNAME=localhost", "SPARK_DAEMON_MEMORY=256m",
			// For JVMs that live for seconds.
			"JDK_JAVA_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote -Djava.io.tmpdir="+s.dir)
	case "s3a":
		// Spark picks the magic committer if it finds its own jar for that, so that one is kept apart.
		jars, _ := filepath.Glob(filepath.Join(where, "*.jar"))
		i := slices.IndexFunc(jars, func(jar string) bool { return strings.HasPrefix(filepath.Base(jar), "spark-hadoop-cloud") })
		s.env = append(s.env, "COMMITTERS="+jars[i])
		s.env = append(s.env, "SPARK_DIST_CLASSPATH="+strings.Join(slices.Delete(jars, i, i+1), ":"))
		return where
	}
	return filepath.Dir(where)
}

// variable returns the value that siteAt gave to an environment variable.
func (s *site) variable(name string) string {
	i := slices.IndexFunc(s.env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
	return s.env[i][len(name)+1:]
}

// heavy leaves a test to ./test engines.
func heavy(t *testing.T) {
	if !*all {
		t.Skip("left out: run ./test engines")
	}
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// A process is a shell command that was started. It ends with its test at the latest.
type process struct {
	*exec.Cmd
	site *site
	line string
	log  string // the file with its output
	done chan struct{}
	// checked is set once the test has seen the exit code.
	checked bool
}

// start starts a shell command with more variables, each as NAME=VALUE.
func (s *site) start(line string, env ...string) *process {
	s.Helper()
	log, err := os.CreateTemp(s.dir, "*.log")
	s.check(err)
	defer log.Close()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Minute)
	p := &process{exec.CommandContext(ctx, "sh", "-c", "exec "+line), s, line, log.Name(), make(chan struct{}), false}
	p.Dir, p.Env, p.Stdout, p.Stderr = s.dir, slices.Concat(s.env, env), log, log
	p.SysProcAttr = &syscall.SysProcAttr{Credential: s.user}
	p.Cancel = func() error {
		p.Process.Signal(syscall.SIGCONT)
		return p.Process.Signal(syscall.SIGTERM) // run passes it on
	}
	p.WaitDelay = time.Minute
	if err := p.Start(); err != nil {
		cancel()
		s.Fatal(err)
	}
	go func() {
		defer close(p.done)
		defer cancel()
		p.Wait()
	}()
	s.Cleanup(func() {
		<-p.done
		if s.Failed() && !p.checked {
			out := p.output()
			s.Logf("%s printed:\n%s", line, out[max(0, len(out)-3000):])
		}
	})
	return p
}

func (p *process) output() string {
	out, err := os.ReadFile(p.log)
	p.site.check(err)
	return string(out)
}

// until waits for something that must happen before the process ends.
func (p *process) until(what string, happened func() bool) {
	p.site.Helper()
	for !happened() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-p.done:
			if !happened() {
				p.site.Fatalf("%s: %v before %s", p.line, p.ProcessState, what)
			}
		}
	}
}

// says waits until the process has printed a match of the pattern, and returns its first group.
func (p *process) says(pattern string) string {
	p.site.Helper()
	re := regexp.MustCompile(pattern)
	p.until("it said "+pattern, func() bool { return re.MatchString(p.output()) })
	return re.FindStringSubmatch(p.output())[1]
}

// exits waits for the process to exit with this code, and returns what it printed.
func (p *process) exits(code int) string {
	p.site.Helper()
	<-p.done
	p.checked = true
	if p.ProcessState.ExitCode() != code {
		p.site.Fatalf("%s: %v, want exit status %d\n%s", p.line, p.ProcessState, code, p.output())
	}
	return p.output()
}

// fails waits for the process to exit with any code but 0, and returns what it printed.
func (p *process) fails() string {
	p.site.Helper()
	<-p.done
	p.checked = true
	if p.ProcessState.Success() {
		p.site.Fatalf("%s has succeeded\n%s", p.line, p.output())
	}
	return p.output()
}

// stop sends the process a signal, and waits for it to end.
func (p *process) stop(signal os.Signal) {
	p.Process.Signal(signal)
	<-p.done
}

// run runs a shell command that must succeed, and returns what it printed.
func (s *site) run(line string, env ...string) string {
	s.Helper()
	return s.start(line, env...).exits(0)
}
