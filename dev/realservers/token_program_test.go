package realservers

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/proven"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
)

// A setUp is an issuer and a store for the program of docs/reference/go.md.
type setUp struct{ issuer, store string }

func (s setUp) String() string { return s.issuer + "," + s.store }

var setUps = []setUp{{"table", "aws"}, {"table", "minio-go"}, {"bucket", "aws"}, {"bucket", "minio-go"}, {"embedded", "embedded"}}

// The program writes identical content 50 times, and then its key 500 times. A library never waits for a key, so any
// write that would have to wait fails the test.
func TestTokenProgram(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	program := buildTokenProgram(t, serverstest.SharedMinIONoKMS(t).URL)
	for _, s := range setUps {
		for _, kind := range []string{"name", "URL"} {
			t.Run(s.String()+","+kind, func(t *testing.T) {
				t.Parallel()
				u := newTokenUser(t, program, s, kind == "URL")
				u.writes(slices.Repeat([]string{"7"}, 50)...)
				var counts []string
				for n := range 500 {
					counts = append(counts, strconv.Itoa(n))
				}
				u.writes(counts...)

				older := u.token()
				if res, err := u.g.Delete(t.Context(), u.token(), countKey, nil); err != nil || res.Outcome != engine.Removed {
					t.Fatalf("the delete: %+v, %v", res, err)
				}
				u.findsNothing()
				if _, err := u.g.Put(t.Context(), older, countKey, engine.Bytes([]byte("older")), nil); engine.ReasonOf(err) != engine.ErrStale {
					t.Errorf("an older token after the delete: %v", err)
				}
				u.findsNothing()
				u.writes("499")
			})
		}
	}
}

// countKey is the key that the program writes.
const countKey = "out/count"

// A tokenUser runs the program in a new bucket with a shared scope, and has a Guard of its own there.
type tokenUser struct {
	*testing.T
	argv, env []string
	scope     string
	g         *engine.Guard
	issuer    issuer.ExclusiveIssuer
}

func newTokenUser(t *testing.T, program string, s setUp, byURL bool) *tokenUser {
	m, d := serverstest.SharedMinIONoKMS(t), serverstest.SharedDynalite(t)
	bucket := newBucket(t, m)
	u := &tokenUser{T: t, scope: "uploads", env: []string{
		"AWS_ENDPOINT_URL=" + m.URL, "AWS_ENDPOINT_URL_DYNAMODB=" + d.URL, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_REGION=" + m.Region, "AWS_ACCESS_KEY_ID=" + m.AccessKey, "AWS_SECRET_ACCESS_KEY=" + m.SecretKey,
	}}
	name, prefix := u.scope, "s3://"+bucket+"/out/"
	if byURL {
		u.scope, name = prefix, scopename.Of(prefix)
	}
	u.argv = []string{program, s.String(), bucket, u.scope}

	if s.issuer == "embedded" { // it creates the scope at its first use
		dir := t.TempDir()
		l, err := localstack.Open(dir, nil)
		u.check(err)
		t.Cleanup(func() { u.check(l.Close()) })
		u.g, u.issuer, u.env = engine.New(front.Unseal(l.Store(bucket)), nil), l, append(u.env, "EMBEDDED="+dir)
		return u
	}
	proven.At(t, m, bucket, m.URL)
	u.g = engine.New(sdks[s.store](t, m, bucket), nil)
	u.issuer = issuer.NewS3(u.g.Store(), "")
	var err error
	if s.issuer == "table" {
		u.issuer, _, err = issuer.InitDynamoDB(t.Context(), serverstest.DynamoDBClient(d), bucket)
		u.check(err)
	}
	_, err = issuer.InitShared(t.Context(), u.g, u.issuer, name, issuer.SharedOptions{Owns: []string{prefix}})
	u.check(err)
	return u
}

func (u *tokenUser) check(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

// writes has the program write the contents in turn. The object must then hold the last.
func (u *tokenUser) writes(contents ...string) {
	u.Helper()
	cmd := exec.CommandContext(u.Context(), u.argv[0], slices.Concat(u.argv[1:], contents)...)
	cmd.Env, cmd.Stderr = u.env, u.Output()
	u.check(cmd.Run())
	if got, want := string(read(u.T, u.g, countKey)), contents[len(contents)-1]; got != want {
		u.Fatalf("the object holds %q, want %q", got, want)
	}
}

func (u *tokenUser) token() engine.Token {
	u.Helper()
	tok, err := u.g.Issue(u.Context(), u.issuer, u.scope)
	u.check(err)
	return tok
}

// findsNothing checks that a GET that knows nothing of s3fence returns 404.
func (u *tokenUser) findsNothing() {
	u.Helper()
	if obj, _, err := u.g.Store().Get(u.Context(), countKey, engine.ReadOptions{}); !errors.Is(err, engine.ErrNotFound) {
		u.Fatalf("a plain GET returns %+v, %v", obj, err)
	}
}

// buildTokenProgram builds testdata/tokens. In each copy of the page's function, only the lines that create the issuer
// and the Guard differ, and the literals that name the bucket, the table, the scope and the content.
func buildTokenProgram(t *testing.T, endpoint string) string {
	page := readFile(t, "../../docs/reference/go.md")
	find := func(pattern string) string {
		found := regexp.MustCompile(pattern).FindStringSubmatch(page)
		if found == nil {
			t.Fatalf("the page has no match of %s", pattern)
		}
		return found[1]
	}
	imports := find(`(?ms)^import \((.*?)^\)`)
	write := find(`(?ms)^func Write(\(.*?^})`)
	pageIssuer, pageGuard := find(`\t(table, err := .*)`), find(`\t(g := .*)`)
	minioLines := strings.NewReplacer(find(`minio.New\("(.*?)"`), strings.TrimPrefix(endpoint, "http://"), "client", "minioClient").
		Replace(find("(?s)```go\n(client, err := minio.*?)```"))
	lines := map[string][]string{
		"bucket":   {pageIssuer, `table, err := issuer.NewS3(s3store.New(client, "bucket", nil), ""), error(nil)`},
		"minio-go": {pageGuard, minioLines},
		"embedded": {pageIssuer, "table, err := embedded, error(nil)", pageGuard, `g := guard.New(embedded.Store("bucket"), nil)`},
	}
	literals := strings.NewReplacer(`"bucket"`, "bucket", `"s3fence"`, "bucket", `"uploads"`, "scope", `"7"`, "content")

	var copies strings.Builder
	fmt.Fprintf(&copies, "package main\n\nimport (%s%q\n%q\n)\n", imports, "github.com/minio/minio-go/v7", "github.com/minio/minio-go/v7/pkg/credentials")
	for _, s := range setUps {
		text := strings.NewReplacer(slices.Concat(lines[s.issuer], lines[s.store])...).Replace(write)
		fmt.Fprintf(&copies, "\nfunc init() { writes[%q] = func%s }\n", s, literals.Replace(text))
	}

	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", filepath.Join(dir, "tokens"))
	for name, text := range map[string]string{"main.go": readFile(t, "testdata/tokens/main.go"), "copies.go": copies.String()} {
		build.Args = append(build.Args, filepath.Join(dir, name))
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, &copies)
	}
	return filepath.Join(dir, "tokens")
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
