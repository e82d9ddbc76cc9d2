package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/lambdaapi"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
)

// A lambdaAccount is an account whose functions reach the bucket through a proxy. Its user is an
// administrator until the test assumes a role.
type lambdaAccount struct {
	account
	proxy  *faultproxy.Proxy
	direct *s3.Client // passes neither the proxy nor the role
}

func aLambdaAccount(t *testing.T) lambdaAccount {
	t.Helper()
	a := anUnprovenAccount(t, "us-east-1")
	a.assume(t, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["*"], "Resource": ["*"]}]}`)
	proxy := faulty.Proxy(t, a.front.URL)
	proven.At(t, a.minio, a.bucket, proxy.URL())
	a.user = a.with("AWS_ENDPOINT_URL", proxy.URL())
	return lambdaAccount{a, proxy, serverstest.S3Client(a.minio)}
}

func (a lambdaAccount) environ() []string {
	env := []string{"PATH=" + filepath.Dir(exe()) + ":" + os.Getenv("PATH"), "HOME=" + os.DevNull}
	for name, value := range a.env {
		env = append(env, name+"="+value)
	}
	return env
}

// shell runs commands of the manual on the account's bucket, and returns their standard output.
func (a lambdaAccount) shell(t *testing.T, script string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(script, "s3://bucket", "s3://"+a.bucket))
	cmd.Env = a.environ()
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

// instance returns an instance of a function.
func (a lambdaAccount) instance(t *testing.T, command ...string) *lambdaapi.Function {
	f := lambdaapi.New(t, a.environ(), command...)
	f.Freeze = true
	return f
}

// wantRows checks the column message that DuckDB reads from a plain copy of a folder's JSON files.
func (a lambdaAccount) wantRows(t *testing.T, folder, want string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), installed.Client(t, "duckdb"), "-list", "-noheader", "-c",
		"SET autoinstall_known_extensions = false; SELECT message FROM '*.json' ORDER BY ALL")
	cmd.Dir = t.TempDir()
	for _, key := range keysUnder(t, front.Unseal(s3store.New(a.direct, a.bucket, nil)), folder) {
		object, err := a.direct.GetObject(t.Context(), &s3.GetObjectInput{Bucket: &a.bucket, Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(object.Body)
		object.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(cmd.Dir, path.Base(key)), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := cmd.CombinedOutput()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		t.Fatalf("DuckDB reads %q, want %q: %v", got, want, err)
	}
}

// wantResult checks that the whole result of an invocation matches a pattern.
func wantResult(t *testing.T, result, pattern string) {
	t.Helper()
	if !regexp.MustCompile("(?s)^(" + pattern + ")$").MatchString(result) {
		t.Fatalf("the invocation's result is %q, want %q", result, pattern)
	}
}

// buildFromSources builds a Go program from the texts of its files, and returns its path.
func buildFromSources(t *testing.T, sources ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	args := []string{"build", "-ldflags=-s -w", "-o", program}
	for i, source := range sources {
		name := fmt.Sprintf("%s%d.go", program, i)
		if err := os.WriteFile(name, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		args = append(args, name)
	}
	if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return program
}
