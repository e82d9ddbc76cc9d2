//go:build linux

package stores

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/s3fence/s3fence/internal/testhelp/daemon"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A bucket is used through one node of its store, by one build of s3fence.
type bucket struct {
	store    *store
	name     string
	program  string
	endpoint string
	s3       *s3.Client
}

func (b bucket) through(node int) bucket {
	b.endpoint = b.store.node(node).URL
	b.s3 = serverstest.S3Client(b.store.node(node))
	return b
}

func (b bucket) url(key string) string { return "s3://" + b.name + "/" + key }

// share creates the shared scope named "shared" for a prefix. Its counter and its key items are in the bucket.
func (b bucket) share(t *testing.T, prefix string) {
	t.Helper()
	b.run(t, 0, "init", "--workers", "--issuer", b.url(""), "--scope", "shared", b.url(prefix))
}

func (b bucket) setVersioning(t *testing.T, status types.BucketVersioningStatus) {
	_, err := b.s3.PutBucketVersioning(t.Context(), &s3.PutBucketVersioningInput{
		Bucket: &b.name, VersioningConfiguration: &types.VersioningConfiguration{Status: status},
	})
	check(t, err)
}

// get returns the bytes and the metadata of an object.
func (b bucket) get(t *testing.T, key string) (string, map[string]string) {
	t.Helper()
	o, err := b.s3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &b.name, Key: &key})
	check(t, err)
	defer o.Body.Close()
	body, err := io.ReadAll(o.Body)
	check(t, err)
	return string(body), o.Metadata
}

// contents returns what a reader without s3fence finds in a small folder, by name.
func (b bucket) contents(t *testing.T, folder string) map[string]string {
	t.Helper()
	list, err := b.s3.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: &folder})
	check(t, err)
	files := map[string]string{}
	for _, o := range list.Contents {
		files[strings.TrimPrefix(*o.Key, folder)], _ = b.get(t, *o.Key)
	}
	return files
}

// A process is an s3fence that was started. It ends with its test at the latest.
type process struct {
	*daemon.Process
	cmd   *exec.Cmd
	stdin io.Closer
	log   string
}

// start starts s3fence, with a home folder of its own as on another machine.
func (b bucket) start(t *testing.T, args ...string) *process {
	t.Helper()
	home := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), stuck)
	t.Cleanup(cancel)
	p := &process{cmd: exec.CommandContext(ctx, b.program, args...), log: filepath.Join(home, "log")}
	p.cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + b.store.dir, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ENDPOINT_URL=" + b.endpoint, "AWS_REGION=" + region, "AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + b.store.secret,
	}
	log, err := os.Create(p.log)
	check(t, err)
	defer log.Close()
	p.stdin, err = p.cmd.StdinPipe()
	check(t, err)
	p.Process, err = daemon.Start(p.cmd, log)
	check(t, err)
	t.Cleanup(p.Kill)
	return p
}

// run runs s3fence, which must exit with this code, and returns what it printed.
func (b bucket) run(t *testing.T, code int, args ...string) string {
	t.Helper()
	return b.start(t, args...).exits(t, code)
}

// wait returns the exit code of the process, and what it printed.
func (p *process) wait(t *testing.T) (int, string) {
	<-p.Gone()
	return p.cmd.ProcessState.ExitCode(), readFile(t, p.log)
}

// exits waits for one of these exit codes, and returns what the process printed.
func (p *process) exits(t *testing.T, codes ...int) string {
	t.Helper()
	code, said := p.wait(t)
	if !slices.Contains(codes, code) {
		t.Fatalf("s3fence %s: exit code %d, want %v\n%s", strings.Join(p.cmd.Args[1:], " "), code, codes, said)
	}
	return said
}
