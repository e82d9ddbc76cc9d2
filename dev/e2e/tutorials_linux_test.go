package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack/servers"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
)

// commandsOf returns the commands of a page, without those of the sections with these titles.
// A line that ends in "; echo $? # N" must exit with N.
func commandsOf(t *testing.T, page string, without ...string) string {
	t.Helper()
	var script strings.Builder
	left := len(without)
	for section := range strings.SplitSeq(readDocs(t, page), "\n## ") {
		if title, _, _ := strings.Cut(section, "\n"); slices.Contains(without, title) {
			left--
			continue
		}
		for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllStringSubmatch(section, -1) {
			script.WriteString(block[1])
		}
	}
	if left > 0 {
		t.Fatalf("%s lacks one of the sections %q", page, without)
	}
	return regexp.MustCompile(`(?m); echo \$\? +# (\d+)$`).ReplaceAllString(script.String(), ` && false || test $$? = $1`)
}

// follow runs a reader's commands in an empty folder, and checks that they print each pattern.
// Every command must succeed. The reader has the AWS CLI.
func follow(t *testing.T, script string, env []string, prints ...string) {
	t.Helper()
	followWithPath(t, filepath.Dir(installed.Client(t, "aws"))+":"+os.Getenv("PATH"), script, env, prints...)
}

// followWithPath is follow for a reader who has only s3fence and the programs on path.
func followWithPath(t *testing.T, path, script string, env []string, prints ...string) {
	t.Helper()
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(t.TempDir(), "output")) // a pipe would wait for MinIO
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), "sh", "-exc", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(env, "HOME="+dir, "TMPDIR="+t.TempDir(), "AWS_EC2_METADATA_DISABLED=true",
		"PATH="+filepath.Dir(exe())+":"+path)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	failed := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what it left in the background
	out, err := os.ReadFile(log.Name())
	if err != nil || failed != nil {
		t.Fatalf("%v, %v:\n%s", failed, err, out)
	}
	for _, pattern := range prints {
		if !regexp.MustCompile(pattern).Match(out) {
			t.Errorf("nothing matches %s in:\n%s", pattern, out)
		}
	}
}

// withOwnMinIO replaces the build of MinIO with the tests' copy of that version, and its address
// with a free one.
func withOwnMinIO(t *testing.T, script string) string {
	t.Helper()
	serverstest.Require(t, "minio")
	var found strings.Builder
	if err := servers.Install(t.Context(), &found, "minio"); err != nil {
		t.Fatal(err)
	}
	path := found.String()[strings.LastIndex(found.String(), "minio: ")+len("minio: "):]
	build := "GOBIN=$PWD go install github.com/minio/minio@" + servers.MinIOVersion
	if !strings.Contains(script, build) {
		t.Fatalf("the page lacks %s", build)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return strings.NewReplacer(build, fmt.Sprintf("ln -s '%s' minio", strings.TrimSpace(path)), "127.0.0.1:9000", l.Addr().String(),
		"until curl", "until ! kill -0 $! || curl").Replace(script)
}

func TestGettingStarted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const page = "docs/getting-started.md"
	// Cron runs the printed line with almost no environment. The stand-ins for AWS need theirs.
	const cron = `env -i HOME="$HOME" PATH=/usr/bin:/bin $(env | grep -E "$KEPT") sh -c "$(echo "$line" | cut -d ' ' -f 6-)"`
	// The reference's example of a scope with a name goes on where the tutorial ends.
	named := strings.ReplaceAll(commandsOf(t, "docs/reference/exclusive.md"), "s3://bucket", "s3://$BUCKET")
	commands := func(t *testing.T, without string) string {
		return regexp.MustCompile(`(?m)^echo "0 3 .*$`).ReplaceAllStringFunc(commandsOf(t, page, without)+named, func(echo string) string {
			return "line=$(" + echo + ")\n" + cron
		})
	}
	prints := []string{
		`(?s)(1 write through the gateway, 0 refused.*){3}`, // by hand, from cron, and taking over
		`refused: stale token 3 `,
		`report.txt -\n.*\d\d:\d\d:\d\d`,
		`(?s)run --scope weekly .*1 write through the gateway`,
	}
	t.Run("MinIO", func(t *testing.T) {
		t.Parallel()
		follow(t, withOwnMinIO(t, commands(t, "On AWS")), []string{"KEPT=^AWS_EC2"}, prints...)
	})
	t.Run("AWS", func(t *testing.T) {
		t.Parallel()
		env := []string{"KEPT=^AWS_(EC2|ENDPOINT|ACCESS|SECRET)"}
		for k, v := range serverEnv(serverstest.SharedMinIO(t), serverstest.Dynalite(t, nil)) {
			env = append(env, k+"="+v)
		}
		follow(t, strings.ReplaceAll(commands(t, "On MinIO"), "my-reports", serverstest.Name(t)), env, prints...)
	})
}

func TestLocalTesting(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const embedded = " --local store"
	script := commandsOf(t, "docs/run.md", "# Guarding a job", "Own a whole bucket", "Stop using s3fence")
	for line := range strings.Lines(script) {
		if strings.Contains(line, "s3fence ") && !strings.Contains(line, embedded) {
			t.Fatalf("this line of the rehearsal does not use the embedded store:\n%s", line)
		}
	}
	rehearse := func(t *testing.T, bucket, commands string) {
		const job = "printf '#!/bin/sh\\necho data | aws s3 cp - s3://test/out/k\\n' >job.sh; chmod +x job.sh\n"
		follow(t, strings.ReplaceAll(job+commands, "s3://test", "s3://"+bucket), nil,
			`(?s)(1 write through the gateway, 0 refused.*){2}0 writes through the gateway, 1 refused.*run exited with 10`)
	}
	// server is the rehearsal as the reference describes it for a store with a server.
	server := func(url, key, secret string) string {
		return fmt.Sprintf("export AWS_ENDPOINT_URL=%s AWS_REGION=us-east-1 AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s S3FENCE_NO_PROOF=1\n"+
			"aws s3 mb s3://test\n%s", url, key, secret, strings.ReplaceAll(script, embedded, ""))
	}
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		rehearse(t, "test", script)
	})
	t.Run("MinIO", func(t *testing.T) {
		t.Parallel()
		m := serverstest.SharedMinIONoKMS(t)
		rehearse(t, serverstest.Name(t), server(m.URL, m.AccessKey, m.SecretKey))
	})
	t.Run("LocalStack", func(t *testing.T) {
		t.Parallel()
		rehearse(t, serverstest.Name(t), server(serverstest.SharedLocalStack(t).URL, "test", "test"))
	})
}
