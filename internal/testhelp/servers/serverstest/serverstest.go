// Package serverstest gives s3fence's own tests the real servers of package servers. Other
// programs should not build on it.
//
// Tests that need a server run only if the environment variable S3FENCE_SERVERS names it:
// "all", or a comma-separated list of minio, dynalite and moto. The script ./test sets it.
// LocalStack and MiniStack are not among "all": the list must name localstack or ministack.
// Otherwise the tests are skipped with a message. If a requested server is unavailable, the
// test fails.
//
// A package that uses the shared servers has
//
//	func TestMain(m *testing.M) { os.Exit(serverstest.Main(m)) }
package serverstest

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Variable is the environment variable that names the servers to run.
const Variable = "S3FENCE_SERVERS"

// OnlyVariable is the environment variable that gives servers to some tests only: their names,
// separated by white space. Tests that need no server run regardless. ./test race sets it.
const OnlyVariable = "S3FENCE_SERVERS_FOR"

var (
	mu      sync.Mutex
	inMain  bool
	leftOut = map[string]bool{}
	shared  = map[string]*sharedServer{}
)

type sharedServer struct {
	once   sync.Once
	server *servers.Server
	err    error
}

// MainOnly is [Main] for a package that has only server tests. If no server is requested, it
// prints that the named tests are left out.
func MainOnly(m *testing.M, tests string) int {
	if os.Getenv(Variable) == "" && os.Getenv(GivenStore) == "" {
		// The first line makes go test add "[no tests to run]".
		fmt.Println("testing: warning: no tests to run")
		fmt.Printf("left out: %s; ./test runs it\n", tests)
		return 0
	}
	return Main(m)
}

// onlyPanics drops the rest of the default log, where test servers and proxies report each connection
// that a test breaks on purpose. Those lines would bury a failure.
type onlyPanics struct{}

func (onlyPanics) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "panic") {
		return os.Stderr.Write(line)
	}
	return len(line), nil
}

// Main runs a package's tests, stops the shared servers and returns the exit code. It prints a line
// that names the servers whose tests were left out. Like all output of a package that passed, `go test`
// shows it with -v or when it is run in the package's own directory.
func Main(m *testing.M) int {
	mu.Lock()
	inMain = true
	mu.Unlock()
	// Under nohup, or in the background of a script, the programs that the tests start would
	// inherit an ignored signal. One that is caught here has its default action there.
	for _, s := range []os.Signal{syscall.SIGHUP, os.Interrupt} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	log.SetOutput(onlyPanics{})
	code := m.Run()
	mu.Lock()
	defer mu.Unlock()
	for _, s := range shared {
		if s.server == nil {
			continue
		}
		if err := s.server.Stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	var names []string
	for name := range leftOut {
		names = append(names, name)
	}
	slices.Sort(names)
	if len(names) > 0 {
		fmt.Fprintf(os.Stderr, "left out: tests that need %s; run ./test\n", strings.Join(names, ", "))
	}
	return code
}

// Require skips the test unless all the named servers are requested. It starts none of them. An
// unknown name, here or in the variable, fails the test, so that a typo can't skip tests.
func Require(t testing.TB, names ...string) {
	t.Helper()
	asked, err := askedFor(os.Getenv(Variable))
	if err != nil {
		t.Fatal(err)
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	if only := strings.Fields(os.Getenv(OnlyVariable)); len(only) > 0 && !slices.Contains(only, test) {
		asked = nil
	}
	for _, name := range names {
		if !known(name) {
			t.Fatalf("unknown server %q", name)
		}
		if !slices.Contains(asked, name) {
			if onlyByName(name) {
				t.Skipf("left out: needs %s; run ./test localstack", name)
			}
			if name == "moto" { // it needs Python
				tier.Second(t)
			}
			mu.Lock()
			leftOut[name] = true
			mu.Unlock()
			t.Skipf("left out: needs %s; run ./test", name)
		}
	}
}

// onlyByName reports whether "all" leaves a server out.
func onlyByName(name string) bool { return name == "localstack" || name == "ministack" }

func known(name string) bool { return onlyByName(name) || slices.Contains(servers.Names(), name) }

// askedFor parses the variable's value.
func askedFor(text string) ([]string, error) {
	if text == "all" {
		return servers.Names(), nil
	}
	var names []string
	for name := range strings.SplitSeq(text, ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if !known(name) {
			return nil, fmt.Errorf("%s: unknown server %q; choose from %s, or all",
				Variable, name, strings.Join(servers.Names(), ", "))
		}
		names = append(names, name)
	}
	return names, nil
}

// MinIO starts a MinIO for this test alone, stopped when the test ends.
func MinIO(t testing.TB, opts *servers.MinIOOptions) *servers.Server {
	t.Helper()
	return own(t, "minio", func(ctx context.Context) (*servers.Server, error) { return servers.StartMinIO(ctx, opts) })
}

// Dynalite starts a dynalite for this test alone, stopped when the test ends.
func Dynalite(t testing.TB, opts *servers.DynaliteOptions) *servers.Server {
	t.Helper()
	return own(t, "dynalite", func(ctx context.Context) (*servers.Server, error) { return servers.StartDynalite(ctx, opts) })
}

// Moto starts a moto for this test alone, stopped when the test ends.
func Moto(t testing.TB, opts *servers.MotoOptions) *servers.Server {
	t.Helper()
	return own(t, "moto", func(ctx context.Context) (*servers.Server, error) { return servers.StartMoto(ctx, opts) })
}

// SharedMinIO returns the test binary's MinIO, without its scanner, started
// on first use. Its tests use names (buckets) of their own and never stop it.
func SharedMinIO(t testing.TB) *servers.Server {
	t.Helper()
	return share(t, "minio", "minio", func(ctx context.Context) (*servers.Server, error) {
		return servers.StartMinIO(ctx, &servers.MinIOOptions{NoScanner: true})
	})
}

// SharedMinIONoKMS is like SharedMinIO, but returns a separate server without a key service.
func SharedMinIONoKMS(t testing.TB) *servers.Server {
	t.Helper()
	return share(t, "minio", "minio without KMS", func(ctx context.Context) (*servers.Server, error) {
		return servers.StartMinIO(ctx, &servers.MinIOOptions{NoKMS: true, NoScanner: true})
	})
}

// SharedMinIONoCompat is like SharedMinIO, but returns a separate server with unique ETags.
func SharedMinIONoCompat(t testing.TB) *servers.Server {
	t.Helper()
	return share(t, "minio", "minio --no-compat", func(ctx context.Context) (*servers.Server, error) {
		return servers.StartMinIO(ctx, &servers.MinIOOptions{NoCompat: true, NoScanner: true})
	})
}

// SharedDynalite returns the test binary's dynalite, started on first use.
// Its tests use names (tables) of their own and never stop it.
func SharedDynalite(t testing.TB) *servers.Server {
	t.Helper()
	return share(t, "dynalite", "dynalite", func(ctx context.Context) (*servers.Server, error) { return servers.StartDynalite(ctx, nil) })
}

// SharedMoto returns the test binary's moto, started on first use. Its tests
// use names (buckets, tables) of their own and never stop it.
func SharedMoto(t testing.TB) *servers.Server {
	t.Helper()
	return share(t, "moto", "moto", func(ctx context.Context) (*servers.Server, error) { return servers.StartMoto(ctx, nil) })
}

// SharedLocalStack returns the LocalStack that runs at LOCALSTACK_ENDPOINT, or else the test
// binary's, started on first use. Its tests take their buckets' names from [Name], and leave the
// buckets behind. A running LocalStack needs S3_SKIP_SIGNATURE_VALIDATION=0.
func SharedLocalStack(t testing.TB) *servers.Server {
	t.Helper()
	if url := strings.TrimRight(strings.TrimSpace(os.Getenv("LOCALSTACK_ENDPOINT")), "/"); url != "" {
		Require(t, "localstack")
		return &servers.Server{URL: url, AccessKey: "test", SecretKey: "test", Region: "us-east-1"}
	}
	return share(t, "localstack", "localstack", servers.StartLocalStack)
}

// Name derives a valid bucket or table name from the test's name. Each call returns a new name,
// so that tests never collide on a shared server or under `go test -count`.
func Name(t testing.TB) string {
	name := strings.Map(func(c rune) rune {
		switch {
		case ('a' <= c && c <= 'z') || ('0' <= c && c <= '9'):
			return c
		case 'A' <= c && c <= 'Z':
			return c - 'A' + 'a'
		}
		return '-'
	}, t.Name())
	name = name[:min(len(name), 40)]
	return "t" + strings.TrimPrefix(name, "t") + "-" + strings.ToLower(rand.Text()[:12])
}

func own(t testing.TB, name string, start func(context.Context) (*servers.Server, error)) *servers.Server {
	t.Helper()
	Require(t, name)
	s, err := start(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func share(t testing.TB, name, kind string, start func(context.Context) (*servers.Server, error)) *servers.Server {
	t.Helper()
	Require(t, name)
	mu.Lock()
	if !inMain {
		mu.Unlock()
		t.Fatal("a shared server needs TestMain to call serverstest.Main, which stops it")
	}
	s := shared[kind]
	if s == nil {
		s = &sharedServer{}
		shared[kind] = s
	}
	mu.Unlock()
	// Don't use the test's context: a test that ends early must not fail the others.
	s.once.Do(func() { s.server, s.err = start(context.Background()) })
	if s.err != nil {
		t.Fatal(s.err)
	}
	return s.server
}

// Until waits until done returns true, and fails a test that is stuck for minutes.
func Until(t testing.TB, what string, done func() bool) {
	t.Helper()
	const often, longest = 20 * time.Millisecond, 4 * time.Minute
	for end := time.Now().Add(longest); !done(); time.Sleep(often) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// Seeds runs a subtest for each seed from 1 to n, or just for the seed in only if it is not 0. It runs
// several concurrently, since a history on a real server mostly waits.
func Seeds(t *testing.T, n int, only uint64, run func(t *testing.T, seed uint64)) {
	t.Helper()
	first := uint64(1)
	last := uint64(n)
	if only != 0 {
		first = only
		last = only
	}
	var all errgroup.Group
	all.SetLimit(8)
	for seed := first; seed <= last; seed++ {
		all.Go(func() error {
			t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { run(t, seed) })
			return nil
		})
	}
	_ = all.Wait() // subtests report their own failures
}
