//go:build linux

package stores

import (
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A store is a group of servers on 127.0.0.1, which end with the test that has made it.
type store struct {
	// These are for the table of results.
	version, shape, settings string

	urls    []string // of the servers that speak S3
	secret  string
	dir     string
	env     []string // all that a server gets
	daemons map[string]*daemon.Process
	ports   []daemon.Port

	// needsVersioning reports whether a bucket passes the store test only with versioning.
	needsVersioning bool
	// prepare, if set, gets each new bucket.
	prepare func(*testing.T, bucket)
}

const (
	accessKey = "tester"
	region    = "us-east-1"
)

func newStore(t *testing.T) *store {
	// The test's own folder has too long a path for a socket.
	dir, err := os.MkdirTemp("", "store-")
	check(t, err)
	s := &store{
		settings: "default", secret: rand.Text(), dir: dir,
		env: []string{"HOME=" + dir, "TMPDIR=" + dir}, daemons: map[string]*daemon.Process{},
	}
	t.Cleanup(func() {
		for name, d := range s.daemons {
			d.Kill()
			if t.Failed() {
				t.Logf("the log of %s ends with:\n%s", name, lastLines(s.log(t, name), 60))
			}
		}
		for _, p := range s.ports {
			p.Release()
		}
		check(t, os.RemoveAll(dir))
	})
	return s
}

// install returns the path of a server, and first installs it if need be.
func install(t *testing.T, name string) string {
	check(t, servers.InstallClients(t.Context(), t.Output(), name))
	path, err := servers.Client(name)
	check(t, err)
	return path
}

func (s *store) port(t *testing.T) daemon.Port {
	p, err := daemon.FreePort(t.Context())
	check(t, err)
	s.ports = append(s.ports, p)
	return p
}

// file writes a file for the servers, and returns its path.
func (s *store) file(t *testing.T, name, text string) string {
	path := filepath.Join(s.dir, name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// tool runs one of the store's programs to its end, and returns what it printed.
func (s *store) tool(t *testing.T, argv ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stuck)
	defer cancel()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = s.dir
	cmd.Env = s.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// serve starts a server.
func (s *store) serve(t *testing.T, name string, argv ...string) {
	log, err := os.Create(filepath.Join(s.dir, name+".log"))
	check(t, err)
	defer log.Close()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = s.dir
	cmd.Env = s.env
	d, err := daemon.Start(cmd, log)
	check(t, err)
	s.daemons[name] = d
}

// log returns what a server has printed.
func (s *store) log(t *testing.T, name string) string {
	return readFile(t, filepath.Join(s.dir, name+".log"))
}

func lastLines(text string, n int) string {
	lines := slices.Collect(strings.Lines(text))
	return strings.Join(lines[max(0, len(lines)-n):], "")
}

// await waits until every node accepts the keys.
func (s *store) await(t *testing.T) {
	for i, url := range s.urls {
		client := serverstest.S3Client(s.node(i))
		serverstest.Until(t, url+" answers", func() bool {
			for name, d := range s.daemons {
				if !d.Alive() {
					t.Fatalf("%s has ended:\n%s", name, s.log(t, name))
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			_, err := client.ListBuckets(ctx, nil)
			return err == nil
		})
	}
}

// node returns one of the servers that speak S3, counting in a circle.
func (s *store) node(i int) *servers.Server {
	return &servers.Server{URL: s.urls[i%len(s.urls)], AccessKey: accessKey, SecretKey: s.secret, Region: region}
}

func (s *store) newBucket(t *testing.T) bucket {
	b := bucket{store: s, name: serverstest.Name(t), program: command}
	b = b.through(0)
	_, err := b.s3.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &b.name})
	check(t, err)
	if s.prepare != nil {
		s.prepare(t, b)
	}
	return b
}

// newSupportedBucket returns a new bucket that can pass the store test.
func (s *store) newSupportedBucket(t *testing.T) bucket {
	b := s.newBucket(t)
	if s.needsVersioning {
		b.setVersioning(t, types.BucketVersioningStatusEnabled)
	}
	return b
}

// find returns the first group of a pattern that must match.
func find(t *testing.T, pattern, text string) string {
	t.Helper()
	groups := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if groups == nil {
		t.Fatalf("no match of %s in:\n%s", pattern, text)
	}
	return groups[1]
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	check(t, err)
	return string(text)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
