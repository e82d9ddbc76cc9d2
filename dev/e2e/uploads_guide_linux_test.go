package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/faulty"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// followAs runs a script as the user, in whose bucket it does what the manual does in s3://bucket.
func followAs(t *testing.T, u user, script []string, prints ...string) {
	t.Helper()
	env := u.environ()
	follow(t, strings.ReplaceAll(strings.Join(script, "\n"), "s3://bucket", "s3://"+u.bucket), env, prints...)
}

// Every command of the guide works as printed, on two nights, over files that were there before.
func TestUploadsGuide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	var blocks []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(readDocs(t, "docs/uploads.md"), -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) != 5 {
		t.Fatalf("the page has %d blocks of commands", len(blocks))
	}
	setUp, output, generated, finished, shared := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4]
	const file = "s3fence put --issuer dynamodb://s3fence --scope s3://bucket/up/a.csv a.csv s3://bucket/up/a.csv"
	followAs(t, anUploader(t).asAdmin(), []string{
		`mkdir out; printf '#!/bin/sh\necho $DAY\n' >export.sh; chmod +x export.sh`,
		`printf '#!/bin/sh\necho $DAY >$1/built.csv\n' >build.sh; chmod +x build.sh`,
		"echo before >out/old.csv",
		"aws s3 cp out/old.csv s3://bucket/up/a.csv",
		"aws s3 cp out/old.csv s3://bucket/in/old.csv",
		setUp,
		"for DAY in monday tuesday; do export DAY; ./export.sh >a.csv",
		output, generated, finished, file, shared,
		"done",
		`for key in reports/report.csv up/a.csv in/a.csv reports/built.csv; do test "$(aws s3 cp s3://bucket/$key -)" = tuesday; done`,
		"s3fence status --json --scope s3://bucket/up/a.csv | grep :table/s3fence",
		"s3fence put --scope s3://bucket/up/b.csv a.csv s3://bucket/up/b.csv",
		"s3fence rm --scope s3://bucket/up/b.csv s3://bucket/up/b.csv",
		`test "$(aws s3 ls --recursive s3://bucket/.s3fence/ | grep -c /up/b.csv/)" = 3`,

		// Identical content waits in no scope.
		"s3fence put --scope s3://bucket/in/ a.csv s3://bucket/in/a.csv",
		"s3fence put --no-wait --scope s3://bucket/in/ a.csv s3://bucket/in/a.csv",
		"s3fence put --no-wait --scope s3://bucket/in/ a.csv s3://bucket/in/old.csv",
		"for n in 1 2 3; do s3fence put --no-wait --scope s3://bucket/up/a.csv a.csv s3://bucket/up/a.csv; done",

		"s3fence init --scope s3://bucket/up/c.csv",
		`s3fence put --token "$(s3fence token issue --scope s3://bucket/up/c.csv)" a.csv s3://bucket/up/c.csv`,
		"s3fence put --scope s3://bucket/up/ a.csv s3://bucket/up/a.csv && exit 1",
		"s3fence leave --yes -r s3://bucket/up/",
		"s3fence init --scope s3://bucket/up/",
		"s3fence put --scope s3://bucket/up/ a.csv s3://bucket/up/a.csv",
	}, `replaced \S+/in/old.csv`)
}

// Two scripts upload different files into one folder at the same time, from their first use on.
func TestFilesOfOneFolderSideBySide(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	followAs(t, anUploader(t), []string{
		"upload() { for n in 1 2 3 4 5 6; do echo $n >$1; s3fence put --no-wait --scope s3://bucket/up/$1 $1 s3://bucket/up/; done; }",
		"upload a.csv & other=$!",
		"upload b.csv",
		"wait $other",
	}, `up/a.csv: token 6 `, `up/b.csv: token 6 `)
}

// The policy that a denied upload is offered allows it, although the file is not under its scope's URL.
func TestPolicyForTheScopeOfAFile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).asAdmin()
	u.bucket = "own" // MinIO takes a policy of 2,048 characters
	u.url = "s3://own/"
	makeBuckets(t, u.minio, u.bucket)
	proven.At(t, u.minio, u.bucket, u.minio.URL)
	withPolicy := func(url string) user {
		_, policy, _ := runIn(t, u.env, "policy", "--scope", url, "--role", "writer", "--for", "minio")
		v := session(t, u.minio, []byte(strings.Join(strings.Fields(policy), "")))
		return u.with("AWS_ACCESS_KEY_ID", v.AccessKeyID, "AWS_SECRET_ACCESS_KEY", v.SecretAccessKey, "AWS_SESSION_TOKEN", v.SessionToken)
	}
	file := u.url + "up/a.csv"
	put := []string{"put", "--scope", file, "main_test.go", file}
	said := withPolicy(u.url+"other/").run(t, 1, "s3fence policy --scope "+u.url+"up/ --role writer", put...)
	allowed := withPolicy(submatch(t, `s3fence policy --scope (\S+)`, said))
	allowed.run(t, 0, "created", put...)
	allowed.run(t, 0, "replaced", put...)
	allowed.run(t, 0, "deleted", "rm", "--scope", file, file)
}

// A program that follows docs/reference/go.md, with either client, writes one key in turns with the command.
func TestUploadPrograms(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := anUploader(t)
	dir := t.TempDir()
	withSDK := readDocs(t, "dev/e2e/testdata/upload/main.go")
	address := submatch(t, `minio server --address (\S+)`, readDocs(t, "docs/test-your-code.md"))
	minioLines := strings.Replace(blockOf(t, "docs/reference/go.md", "Upload with minio-go", "go"), address, strings.TrimPrefix(u.minio.URL, "http://"), 1)
	withMinIO := strings.NewReplacer(
		submatch(t, `(client := .*\n\tg := .*)`, withSDK), minioLines,
		`"github.com/aws/aws-sdk-go-v2/service/s3"`, `"github.com/minio/minio-go/v7"; "github.com/minio/minio-go/v7/pkg/credentials"`,
	).Replace(withSDK)
	for name, source := range map[string]string{"SDK": withSDK, "MINIO": withMinIO} {
		program := filepath.Join(dir, name)
		source = strings.ReplaceAll(source, `"bucket"`, `"`+u.bucket+`"`)
		if err := os.WriteFile(program+".go", []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", program, program+".go").CombinedOutput(); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		u = u.with(name, program)
	}
	followAs(t, u, []string{
		"s3fence init --workers --scope uploads s3://bucket/in/",
		`for program in "$SDK" "$MINIO" "$SDK" "$MINIO"; do n=$((n+1)); echo $n >f; "$program" f in/k; test "$(aws s3 cp s3://bucket/in/k -)" = $n; done`,
		"echo command >f; s3fence put --scope uploads f s3://bucket/in/k",
		`head -c 20000000 /dev/urandom >large; "$MINIO" large in/large; aws s3 cp s3://bucket/in/large - | cmp - large`,

		// The first program stalls on its input, a pipe, after it has taken its token.
		`mkfifo slow; "$SDK" slow in/k & stalled=$!`,
		`exec 3>slow; echo newer >f; "$MINIO" f in/k; echo older >&3; exec 3>&-; wait $stalled`,
		`test "$(aws s3 cp s3://bucket/in/k -)" = newer`,
	}, `in/k: token 5 \(scope uploads\).*previously token 4`, `a newer upload came first`)
}

// An upload under a name that nobody has made is offered a shared scope, with or without a table. The
// upload of a directory is offered an exclusive one.
func TestInitHintsForAnUpload(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	script := []string{`echo x >f; cure() { sh -ec "$(sed -n "s/^s3fence: hint: $1[^:]*: //p" said)"; }`}
	for _, name := range []string{"without-table", "with-table"} {
		put := fmt.Sprintf("s3fence put --scope %s f s3://bucket/%[1]s/", name)
		script = append(script, put+"a 2>said && exit 1", "cure 'if scope .* is new'",
			"older=$(s3fence token issue --scope "+name+")", put+"a", "s3fence put --token $older f s3://bucket/"+name+"/b")
	}
	script = append(script, "mkdir d; cp f d; s3fence put -r --scope many d s3://bucket/many 2>said && exit 1",
		"cure 'if scope .* is new'", "s3fence put -r --scope many d s3://bucket/many")
	followAs(t, anUploader(t), script, `scope with-table: created.*\nit is shared`, `scope many: created.*\nit is exclusive`)
}

// init gets past one 500. If they don't end, it fails, and creates no scope.
func TestInitWith500s(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	u := aNewUser(t).asAdmin()
	proxy := faulty.Proxy(t, u.minio.URL)
	u = u.with("AWS_ENDPOINT_URL", proxy.URL(), "AWS_ENDPOINT_URL_DYNAMODB", serverstest.SharedDynalite(t).URL)
	args := []string{"init", "--quick", "--issuer", "dynamodb://" + u.bucket, u.url}
	rule := faultproxy.Rule{
		Method: http.MethodPut, Prefix: ".s3fence/probe-", Times: faultproxy.Forever,
		Fault: faultproxy.Fault{Kind: faultproxy.Status, Status: http.StatusInternalServerError},
	}
	lasting := proxy.Add(rule)
	u.run(t, 1, "status 500", "init", "--issuer", "dynamodb://"+u.bucket, "--workers", "--scope", "uploads", u.url)
	u.run(t, 18, "scope uploads: it has no counter", "token", "issue", "--issuer", "dynamodb://"+u.bucket, "--root", u.url, "--scope", "uploads")
	lasting.Remove()
	rule.Times = 1
	once := proxy.Add(rule)
	u.run(t, 0, ": pass ", args...)
	if once.Fired() != 1 {
		t.Error("no request got the 500")
	}
}
