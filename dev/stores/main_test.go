//go:build linux

package stores

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/s3fence/s3fence/internal/testhelp/keepalive"
)

var enabled = flag.Bool("stores", false, "install and start the stores")

// stuck ends a process that hangs. It is longer than the full wait.
const stuck = 20 * time.Minute

// These are the paths of the command, of its release 0.5.0, and of the tests in dev/engines.
var command, released, engines string

func TestMain(m *testing.M) {
	flag.Parse()
	if !*enabled {
		fmt.Println("testing: warning: no tests to run") // go test then adds "[no tests to run]"
		fmt.Println("left out: Ceph, SeaweedFS and a MinIO cluster; ./test stores runs them")
		return
	}
	dir, err := os.MkdirTemp("", "s3fence-stores-")
	if err == nil {
		err = build(dir)
	}
	code := 1
	if err == nil {
		code = m.Run()
		slices.Sort(results.rows)
		fmt.Print("\n| store | shape | settings | verdict | wait after a crash |\n|---|---|---|---|---|\n", strings.Join(results.rows, ""))
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	os.RemoveAll(dir)
	os.Exit(code)
}

func build(dir string) error {
	command = filepath.Join(dir, "s3fence")
	engines = filepath.Join(dir, "engines.test")
	var printed strings.Builder
	for _, cmd := range []*exec.Cmd{
		exec.Command("go", "build", "-ldflags", "-s -w", "-o", command, "../../cmd/s3fence"),
		exec.Command("go", "test", "-ldflags", "-s -w", "-c", "-o", engines, "../engines"),
		exec.Command("../../.ci/release", "a105c3a"),
	} {
		cmd.Stdout = &printed
		cmd.Stderr = os.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w", cmd, err)
		}
	}
	released = filepath.Join(strings.TrimSpace(printed.String()), "s3fence")
	return nil
}

// results are the rows of the table in docs/reference/stores.md, each with its full wait.
var results struct {
	sync.Mutex
	rows []string
}

// report adds a row to the results. The verdict stands only if the test has passed.
func (s *store) report(t *testing.T, verdict, wait string) {
	if t.Failed() {
		verdict = t.Name() + " FAILED"
	}
	results.Lock()
	defer results.Unlock()
	results.rows = append(results.rows, fmt.Sprintf("| %s | %s | %s | %s | %s |\n", s.version, s.shape, s.settings, verdict, wait))
}

// together runs subtests side by side, since much of their time is waiting, and returns after the last.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var wg sync.WaitGroup
	for name, test := range tests {
		wg.Go(func() { t.Run(name, test) })
	}
	wg.Wait()
}
