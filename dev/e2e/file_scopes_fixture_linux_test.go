package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// A fileProcedure is one script of examples/file-scopes, and the administrator who runs it.
type fileProcedure struct {
	user
	t      *testing.T
	script string
	// denied matches the "METHOD URI" of the requests that the store rejects, unless it is nil.
	// For DynamoDB, it matches the operation.
	denied atomic.Pointer[regexp.Regexp]
	// issuer has the flags with which a scope is created.
	issuer []string
}

// newFileProcedure returns the script with this name, with a new bucket to run it on.
func newFileProcedure(t *testing.T, name string, versioned bool) *fileProcedure {
	t.Helper()
	p := &fileProcedure{t: t, script: readDocs(t, "examples/file-scopes/"+name)}
	p.user = aNewUser(t).asAdmin().behind(t, func(r *http.Request) bool {
		denied := p.denied.Load()
		return denied != nil && denied.MatchString(r.Method+" "+r.RequestURI)
	})
	if versioned {
		serverstest.KeepVersions(t, p.minio, p.bucket)
	}
	proven.At(t, p.minio, p.bucket, p.env["AWS_ENDPOINT_URL"])
	p.configureClients()
	return p
}

// configureClients provides the programs, the mc alias and the rclone remotes that the manual asks for.
func (p *fileProcedure) configureClients() {
	home := p.t.TempDir()
	for _, name := range []string{"mc", "rclone", "jq", "aws"} {
		if err := os.Symlink(installed.Client(p.t, name), filepath.Join(home, name)); err != nil {
			p.t.Fatal(err)
		}
	}
	endpoint := p.env["AWS_ENDPOINT_URL"]
	p.user = p.with("AWS_ENDPOINT_URL_DYNAMODB", endpoint, "MC_UPDATE", "off", "MC_CONFIG_DIR", filepath.Join(home, ".mc"),
		"MC_HOST_store", strings.Replace(endpoint, "//", "//"+p.minio.AccessKey+":"+p.minio.SecretKey+"@", 1),
		"RCLONE_CONFIG", os.DevNull, "RCLONE_CONFIG_OLD_TYPE", "s3", "RCLONE_CONFIG_NEW_TYPE", "s3",
		"RCLONE_S3_PROVIDER", "Minio", "RCLONE_S3_ENDPOINT", endpoint, "RCLONE_S3_ENV_AUTH", "true",
		"PATH", home+":"+filepath.Dir(exe())+":"+os.Getenv("PATH"))
}

// useTable gives new scopes their counters in DynamoDB. The result lists the partition keys that contain a text.
func (p *fileProcedure) useTable() func(text string) []string {
	server := serverstest.Dynalite(p.t, nil).URL
	through := proxyTo(p.t, server)
	p.user = p.with("AWS_ENDPOINT_URL_DYNAMODB", listenWith(p.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if denied := p.denied.Load(); denied != nil && denied.MatchString(r.Header.Get("X-Amz-Target")) {
			http.Error(w, `{"__type": "AccessDeniedException", "Message": "denied"}`, http.StatusBadRequest)
			return
		}
		through.ServeHTTP(w, r)
	})))
	p.issuer = []string{"--issuer", "dynamodb://files"}
	p.run(p.t, 0, "created", append([]string{"init"}, p.issuer...)...)
	return func(text string) (all []string) {
		p.t.Helper()
		page, err := tablesAt(server).Scan(p.t.Context(), &dynamodb.ScanInput{TableName: new("files")})
		if err != nil {
			p.t.Fatal(err)
		}
		for _, item := range page.Items {
			if name := item["scope"].(*types.AttributeValueMemberS).Value; strings.Contains(name, text) {
				all = append(all, name)
			}
		}
		return all
	}
}

// execute runs the script, and returns its exit code and output.
func (p *fileProcedure) execute(args ...string) (int, string) {
	cmd := exec.CommandContext(p.t.Context(), "bash", append([]string{"-c", p.script, "script"}, args...)...)
	cmd.Dir = p.t.TempDir()
	cmd.Env = environment(p.t, p.environ()...)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		p.t.Error(err)
	}
	p.t.Logf("script %q: %s\n%s", args, cmd.ProcessState, out)
	return cmd.ProcessState.ExitCode(), string(out)
}

func (p *fileProcedure) succeeds(args ...string) {
	p.t.Helper()
	if code, _ := p.execute(args...); code != 0 {
		p.t.Fatalf("exit code %d, want 0", code)
	}
}

func (p *fileProcedure) fails(says string, args ...string) {
	p.t.Helper()
	if code, out := p.execute(args...); code == 0 || !regexp.MustCompile(says).MatchString(out) {
		p.t.Fatalf("exit code %d, want a failure and %q", code, says)
	}
}

// failsWithout runs the script while the store denies the matching requests.
func (p *fileProcedure) failsWithout(requests string, args ...string) {
	p.t.Helper()
	p.denied.Store(regexp.MustCompile(requests))
	defer p.denied.Store(nil)
	p.fails(`(?i)denied|permission|not allowed|cannot confirm`, args...)
}

// refuses checks that the script fails, and changes neither a file nor a scope.
func (p *fileProcedure) refuses(says string, args ...string) {
	p.t.Helper()
	const watched = `^(out|\.s3fence/(scopes|claims|counters))/`
	before := p.versions(watched)
	p.fails(says, args...)
	if after := p.versions(watched); !slices.Equal(before, after) {
		p.t.Fatalf("the bucket has changed from %q to %q", before, after)
	}
}

// refusesEmpty runs the script with each argument empty in turn.
func (p *fileProcedure) refusesEmpty(args ...string) {
	p.t.Helper()
	for i := range args {
		p.refuses(fmt.Sprintf(`%d: missing \w`, i+1), slices.Replace(slices.Clone(args), i, i+1, "")...)
	}
}

// races runs the script twice concurrently, and reports whether either run succeeded.
func (p *fileProcedure) races(args ...string) bool {
	var codes [2]int
	var both sync.WaitGroup
	for i := range codes {
		both.Go(func() { codes[i], _ = p.execute(args...) })
	}
	both.Wait()
	return slices.Contains(codes[:], 0)
}

// versions lists the versions and delete markers whose keys match.
func (p *fileProcedure) versions(keys string) (all []string) {
	p.t.Helper()
	list, err := p.client().ListObjectVersions(p.t.Context(), &s3.ListObjectVersionsInput{Bucket: &p.bucket})
	if err != nil {
		p.t.Fatal(err)
	}
	for _, v := range list.Versions {
		all = append(all, *v.Key+" "+*v.ETag)
	}
	for _, m := range list.DeleteMarkers {
		all = append(all, *m.Key+" deleted")
	}
	wanted := regexp.MustCompile(keys)
	return slices.DeleteFunc(all, func(v string) bool { return !wanted.MatchString(v) })
}

// handle writes "x" to a file in its own scope, as a handler does.
func (p *fileProcedure) handle(code int, says, url string, flags ...string) {
	p.t.Helper()
	p.run(p.t, code, says, slices.Concat([]string{"put", "--scope", url, "-", url}, p.issuer, flags)...)
}

// token returns an unused token, which is higher than any that the scope has seen.
func (p *fileProcedure) token(url string) string {
	p.t.Helper()
	return submatch(p.t, `(x1:\S+)`, p.run(p.t, 0, "", "token", "issue", "--scope", url))
}

func (p *fileProcedure) refusesToken(code int, token, url string) {
	p.t.Helper()
	p.run(p.t, code, "", "put", "--token", token, "-", url)
}

// whileOwned calls do while a job holds the scope's lease.
func (p *fileProcedure) whileOwned(url string, do func()) {
	p.t.Helper()
	job := p.begin(p.t, "run", url, "--", "sh", "-c", "echo begun; read line")
	job.line("begun")
	do()
	io.WriteString(job.in, "\n")
	job.end(0)
}

// has checks an object's content.
func (p *fileProcedure) has(bucket, key, want string) *s3.GetObjectOutput {
	p.t.Helper()
	obj, err := p.client().GetObject(p.t.Context(), &s3.GetObjectInput{Bucket: &bucket, Key: &key})
	if err != nil {
		p.t.Fatal(err)
	}
	defer obj.Body.Close()
	if got, err := io.ReadAll(obj.Body); err != nil || string(got) != want {
		p.t.Fatalf("%s holds %q, %v, want %q", key, got, err, want)
	}
	return obj
}

// putPlain writes an empty object without s3fence.
func (p *fileProcedure) putPlain(key string) {
	p.t.Helper()
	if _, err := p.client().PutObject(p.t.Context(), &s3.PutObjectInput{Bucket: &p.bucket, Key: &key}); err != nil {
		p.t.Fatal(err)
	}
}
