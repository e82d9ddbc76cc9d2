package handlers

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/servers"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// listItem returns the example of a page that has these words, without the indentation of its list.
func listItem(t *testing.T, page, words string) string {
	return regexp.MustCompile(`(?m)^   `).ReplaceAllString(example(t, page, words), "")
}

// setUpOn returns the commands that create a scope without DynamoDB, for a MinIO at this address.
func setUpOn(t *testing.T, minio *servers.Server, address string) string {
	return strings.NewReplacer(
		"http://127.0.0.1:9000", address, "ID=minioadmin", "ID="+minio.AccessKey, "KEY=minioadmin", "KEY="+minio.SecretKey,
	).Replace(example(t, servicesPage, "--issuer s3://"))
}

// The page for MinIO is enough to run the converter on a new MinIO. MinIO repeats a notification whose conversion has failed.
func TestConvertOnMinIOWithAWebhook(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	build(t)
	minio := serverstest.MinIO(t, &servers.MinIOOptions{NoKMS: true})
	a := &account{t: t, bucket: "bucket", direct: serverstest.S3Client(minio)}
	_, err := a.direct.CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &a.bucket})
	check(t, err)

	dir := t.TempDir()
	alias := url.URL{Scheme: "http", User: url.UserPassword(minio.AccessKey, minio.SecretKey), Host: strings.TrimPrefix(minio.URL, "http://")}
	env := []string{
		"PATH=" + scratch + ":" + filepath.Dir(installed.Client(t, "mc")) + ":" + os.Getenv("PATH"), "HOME=" + dir,
		"AWS_EC2_METADATA_DISABLED=true", "MC_HOST_minio=" + alias.String(), "MC_UPDATE=off",
	}
	exports, initialize, _ := strings.Cut(setUpOn(t, minio, minio.URL), "s3fence init")
	exports += "export BUCKET=bucket\n"
	shell := func(script string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", exports + script, "sh"}, args...)...)
		cmd.Dir = dir
		cmd.Env = env
		cmd.Stderr = t.Output()
		return cmd
	}
	run := func(script string) string {
		out, err := shell(script).Output()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	run("s3fence init" + initialize)

	// The webhook listens on a free port, which it reports.
	webhook := strings.NewReplacer("HTTPServer((", "server = HTTPServer((", "8080), Webhook).", "0), Webhook)\nprint(server.server_port, flush=True)\nserver.").
		Replace(listItem(t, minioPage, "class Webhook"))
	check(t, os.WriteFile(filepath.Join(dir, "webhook.py"), []byte(webhook), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, "function.py"), []byte(example(t, guidePage, "s3fence.Worker(")), 0o600))
	logName := filepath.Join(dir, "webhook.log")
	server := shell(`exec "$@" webhook.py 2>webhook.log`, pythonWithLayer(t)...)
	stdout, err := server.StdoutPipe()
	check(t, err)
	check(t, server.Start())
	logged := func() string {
		text, _ := os.ReadFile(logName) // an empty log fails the test later
		return string(text)
	}
	t.Cleanup(func() { t.Log(server.Wait(), logged()) })
	var port string
	_, err = fmt.Fscanln(stdout, &port)
	check(t, err)

	run(strings.NewReplacer("127.0.0.1:8080", net.JoinHostPort("127.0.0.1", port), "/var/tmp", dir).Replace(listItem(t, minioPage, "mc admin config")))
	check(t, minio.Restart(t.Context()))
	run(listItem(t, minioPage, "mc event add"))
	converted := func(name, want string) {
		serverstest.Until(t, "the output "+want, func() bool { return a.files("out/" + name)["out/"+name] == want })
	}
	a.put("in/hello world.txt", "hello")
	converted("hello world.txt", "HELLO")
	if got := run(example(t, guidePage, "s3fence cat")); got != "HELLO" {
		t.Errorf("the page's test prints %q", got)
	}
	a.put("in/hello world.txt", "again")
	converted("hello world.txt", "AGAIN")
	a.remove("in/hello world.txt")
	serverstest.Until(t, "the delete of the output", func() bool { // files would fail if the delete came between its requests
		list, err := a.direct.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &a.bucket, Prefix: new("out/")})
		check(t, err)
		return len(list.Contents) == 0
	})

	serverstest.KeepVersions(t, minio, a.bucket)
	a.put("in/undone", "first")
	converted("undone", "FIRST")
	undo := a.uploadVersion("in/undone", "mistake")
	converted("undone", "MISTAKE")
	undo()
	converted("undone", "FIRST")

	a.put("in/bad", "\xff")
	failures := func() int { return strings.Count(logged(), "UnicodeDecodeError") }
	serverstest.Until(t, "a retry", func() bool { return failures() >= 2 })
	a.put("in/later name", "later")
	before := failures()
	serverstest.Until(t, "two more retries", func() bool { return failures() >= before+2 })
	if len(a.files("out/later")) > 0 {
		t.Error("the page says that MinIO holds back later notifications")
	}
	a.remove("in/bad")
	converted("later name", "LATER")
}

// The Python function that owns its output converts an upload, and follows a delete.
func TestOwnerWithThePrintedJob(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	f := a.instances(2, "printed_owner.handler")
	e := a.upload("in/hello.txt", "hello")
	f[0].failsAt(a.s3, putOf("out/hello.txt"), e)
	atOnce(f, func(int) string { return e })
	a.wantOutput("an upload", map[string]string{"out/hello.txt": "HELLO"})
	a.remove("in/hello.txt")
	f[0].succeeds(e)
	a.wantOutput("a delete", map[string]string{})
}

// The function that updates one object needs only the writer's role.
func TestUpdateWithTheWritersRole(t *testing.T) {
	t.Parallel()
	a := workersAccount(t)
	a.s3.ClearRequests()
	a.tables.ClearRequests()
	f := a.instance("update")
	for n, body := range []string{"a", "b", "a"} {
		f.succeeds(lambdaapi.Message(fmt.Sprint(n), body))
	}
	a.wantIn("seen.json", `"Seen":{"a":true,"b":true}`)
	a.wantAllowedBy(a.bucket, strings.ReplaceAll(a.shell("s3fence policy --role writer "+a.namedScope()+" s3://bucket/"), "table/"+a.bucket, "table/s3fence"))
}
