package e2e

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/internal/testhelp/vouched"
	"github.com/s3fence/s3fence/s3store"
)

// Sync of small files and one multipart file: upload, changes, deletions, comparison by
// content, and download.
func TestSyncOnMinIO(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "sync"
	makeBuckets(t, m, bucket)
	run := minioApp(t, m.URL, serverEnv(m, m))
	noise := rand.NewChaCha8([32]byte{5})
	src, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	write := func(name string, size int) {
		t.Helper()
		b := make([]byte, size)
		_, _ = noise.Read(b)
		path := filepath.Join(src, name)
		hourAgo := time.Now().Add(-time.Hour)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
		if err == nil {
			err = os.Chtimes(path, hourAgo, hourAgo)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 120 {
		write(fmt.Sprintf("d%d/f%03d", i%7, i), 100+2*i)
	}
	write("large", 17<<20)
	n := int64(0)
	sync := func(want string, args ...string) {
		t.Helper()
		n++
		args = append([]string{"sync", "--json", "--sse", "aws:kms", "--token", ownerToken(t, m, bucket, n).String()}, args...)
		exit, stdout, _ := run(append(args, src, "s3://"+bucket+"/site")...)
		if exit != 0 || !strings.Contains(stdout, `"counts":`+want) {
			t.Errorf("%v: exit code %d, want %s: %s", args, exit, want, stdout[max(0, len(stdout)-400):])
		}
	}
	sync(`{"created":121}`)
	sync(`{"unchanged":121}`, "--delete", "--max-delete", "0")
	sync(`{"unchanged":121}`, "--checksum")
	write("d0/f000", 100) // same size, same time
	write("large", 17<<20)
	write("new", 10)
	for _, name := range []string{"d1/f001", "d1/f008"} {
		if err := os.Remove(filepath.Join(src, name)); err != nil {
			t.Fatal(err)
		}
	}
	sync(`{"created":1,"replaced":2,"unchanged":117}`)
	sync(`{"deleted":2,"unchanged":120}`, "--checksum", "--delete", "--max-delete", "2")
	sync(`{"unchanged":120}`, "--checksum", "--delete", "--max-delete", "0")

	for _, want := range []string{`{"fetched":120}`, `{"unchanged":120}`} {
		exit, stdout, _ := run("sync", "--json", "--delete", "s3://"+bucket+"/site", copied)
		if exit != 0 || !strings.Contains(stdout, `"counts":`+want) {
			t.Errorf("down: exit code %d, want %s: %s", exit, want, stdout[max(0, len(stdout)-400):])
		}
		if got, want := hashes(t, copied, ""), hashes(t, src, ""); !maps.Equal(got, want) {
			t.Errorf("got %d files, want %d, or others", len(got), len(want))
		}
	}

	// A file becomes a directory, which MinIO does not list below the file's object. Another key sorts between them.
	if _, err := serverstest.S3Client(m).PutObject(t.Context(), &s3.PutObjectInput{Bucket: new(bucket), Key: new("site/d1/f001"), Body: strings.NewReader("x")}); err != nil {
		t.Fatal(err)
	}
	write("d1/f001.txt", 1)
	write("d1/f001/part", 1)
	exit, _, stderr := run("sync", "--token", ownerToken(t, m, bucket, n+1).String(), src, "s3://"+bucket+"/site")
	if exit != 1 || !strings.Contains(stderr, "no listing shows the prefix s3://sync/site/d1/f001/,") {
		t.Errorf("exit code %d: %s", exit, stderr)
	}
	// A mirror that has the hidden object's file keeps it.
	exit, _, stderr = run("sync", "--delete", "s3://"+bucket+"/site", src)
	if _, err := os.Stat(filepath.Join(src, "d1/f001/part")); err != nil || exit != 1 || !strings.Contains(stderr, "lists nothing below the object, tombstone or delete marker s3://sync/site/d1/f001 ") {
		t.Errorf("%v; exit code %d: %s", err, exit, stderr)
	}
}

// If the listing fails partway, nothing is deleted on either side.
func TestSyncListingFails(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m := serverstest.SharedMinIO(t)
	const bucket = "sync-listing-fails"
	makeBuckets(t, m, bucket)
	g := vouched.Guard(front.Unseal(s3store.New(serverstest.S3Client(m), bucket, nil)), nil)
	succeeds(t, m, "put", "-r", "--token", ownerToken(t, m, bucket, 1).String(), folderOf(t, map[string][]byte{"0": nil, "1": nil, "2": nil}), "s3://"+bucket+"/m")
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	p.Add(faultproxy.Rule{Method: http.MethodGet, Query: "list-type", Times: 1000, Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusForbidden}})
	run := minioApp(t, p.URL(), serverEnv(m, m))
	src := t.TempDir()
	if err := os.WriteFile(filepath.Join(src, "1"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if exit, stdout, _ := run("sync", "--json", "--delete", "--token", ownerToken(t, m, bucket, 2).String(), src, "s3://"+bucket+"/m"); exit != 1 || strings.Contains(stdout, `"deleted"`) {
		t.Errorf("up: exit code %d: %s", exit, stdout)
	}
	if exit, stdout, _ := run("sync", "--json", "--delete", "s3://"+bucket+"/m", src); exit != 1 || strings.Contains(stdout, `"deleted"`) {
		t.Errorf("down: exit code %d: %s", exit, stdout)
	}
	var left []string
	for info, err := range g.Walk(t.Context(), "m/", nil) {
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, info.Key)
	}
	if _, err := os.Stat(filepath.Join(src, "1")); err != nil || !slices.Equal(left, []string{"m/0", "m/1", "m/2"}) {
		t.Errorf("%v, %v", left, err)
	}
}

// A file changes, but not in size, while its bytes are on their way to the store.
func TestSyncOutdated(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	m, bucket := serverstest.SharedMinIO(t), serverstest.Name(t)
	makeBuckets(t, m, bucket)
	p, err := faultproxy.New(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	held := p.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "m/a"})
	file := filepath.Join(t.TempDir(), "a")
	write := func(text string, age time.Duration) {
		if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.Chtimes(file, time.Time{}, time.Now().Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	write("old", 2*time.Hour)
	var said strings.Builder
	cmd := program(t, serverstest.At(m, p.URL()), "sync", "--sse", "aws:kms", "--token", ownerToken(t, m, bucket, 48).String(), filepath.Dir(file), "s3://"+bucket+"/m")
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	<-held.Reached()
	write("new", time.Hour)
	held.Release()
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 {
		t.Fatalf("%v: %s", err, &said)
	}
	hasHint(t, `.*pass --checksum`, said.String())
	again := exec.CommandContext(t.Context(), cmd.Path, append(cmd.Args[1:], "--checksum", "--sequence", "2")...)
	again.Env = cmd.Env
	if out, err := again.Output(); err != nil || !strings.HasPrefix(string(out), "replaced ") {
		t.Errorf("%v: %s", err, out)
	}
}
