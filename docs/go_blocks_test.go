package docs

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var goBlock = regexp.MustCompile("(?ms)^ *```go\n(.*?)^ *```")

// excerptImports are the packages that a block without a package clause can use.
const excerptImports = `import (
	"bytes"; "context"; "crypto/sha256"; "encoding/json"; "errors"; "fmt"; "io"; "log"; "os"; "os/signal"; "strings"; "syscall"; "testing"; "time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/publish"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/localstack/fencetest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)
`

// readersCode declares the functions that the manual leaves to its reader.
var readersCode = map[string]string{
	"convert":     "func(io.Reader) ([]byte, error)",
	"deleteInput": "func(context.Context, string) error",
	"handle":      "func(context.Context, *worker.Job, events.SQSMessage) error",
	"handler":     "func(*s3.Client) func(context.Context, *worker.Job, events.S3EventRecord) error",
	"listRows":    "func(context.Context) (string, error)",
	"readInput":   "func(context.Context, string) ([]byte, error)",
	"readOrder":   "func(context.Context, string) ([]byte, error)",
	"render":      "func(string) []byte",
	"run":         "func(context.Context) error",
	"work":        "func(context.Context) error",
}

// converterType is what a page's test needs of the program before it.
const converterType = `type converter struct{ getObject any }
func (converter) handle(context.Context, *s3fence.Job, string, string) error { return nil }
`

// statementScope has the variables that the text around a block of statements introduces.
const statementScope = `ctx context.Context, t *testing.T, cfg aws.Config, client, s3Client *s3.Client, dynamoClient *dynamodb.Client,
	table, iss *issuer.DynamoDB, g *guard.Guard, job *worker.Job, m events.SQSMessage, key string, body guard.Body,
	outputs map[string][]byte, handle func(context.Context, *worker.Job, events.S3EventRecord) error`

// A blockChecker type-checks the manual's blocks against this source.
type blockChecker struct {
	files    *token.FileSet
	importer types.Importer
}

func newBlockChecker(t *testing.T) blockChecker {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}",
		"./cmd/s3fence", "./examples/...", "./localstack/fencetest", "./s3store", "./transfer", ".")
	list.Dir = ".."
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	files := token.NewFileSet()
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	return blockChecker{files, importer.ForCompiler(files, "gc", open)}
}

// check returns the compiler's errors for a block, which is a file, a list of functions or a list of
// statements. Only a file must use all that it declares and imports.
func (c blockChecker) check(page string, line int, block string) error {
	source := fmt.Sprintf("//line %s:%d\n%s", page, line, block)
	isFile := strings.HasPrefix(block, "package ")
	switch {
	case isFile:
	case strings.HasPrefix(block, "func "):
		source = "package main\n" + excerptImports + source
	default:
		source = "package main\n" + excerptImports + "func _(" + statementScope + ") error {{\n" + source + "}\nreturn nil\n}"
	}
	file, err := parser.ParseFile(c.files, "", source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	around := "package " + file.Name.Name + "\n" + excerptImports
	for name, signature := range readersCode {
		if !strings.Contains("\n"+block, "\nfunc "+name+"(") {
			around += "var " + name + " " + signature + "\n"
		}
	}
	if strings.Contains(block, "converter{") && !strings.Contains(block, "type converter") {
		around += converterType
	}
	readers, err := parser.ParseFile(c.files, "reader's code", around, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	var errs []error
	config := types.Config{Importer: c.importer, Error: func(err error) {
		e, _ := errors.AsType[types.Error](err)
		unused := e.Soft && strings.Contains(e.Msg, "not used")
		inFile := isFile && c.files.File(e.Pos) == c.files.File(file.Pos())
		if !unused || inFile {
			errs = append(errs, err)
		}
	}}
	_, _ = config.Check(file.Name.Name, c.files, []*ast.File{file, readers}, nil) // errs has the errors
	return errors.Join(errs...)
}

// checkTree returns the number of Go blocks in a tree's pages, and their errors.
func (c blockChecker) checkTree(tree fs.FS) (blocks int, err error) {
	var errs []error
	err = fs.WalkDir(tree, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".md") {
			return err
		}
		page, err := fs.ReadFile(tree, name)
		for _, m := range goBlock.FindAllSubmatchIndex(page, -1) {
			blocks++
			line := 1 + bytes.Count(page[:m[2]], []byte("\n"))
			errs = append(errs, c.check(name, line, string(page[m[2]:m[3]])))
		}
		return err
	})
	return blocks, errors.Join(err, errors.Join(errs...))
}

// mustCompile checks the Go blocks under root. Each of the expected texts must be part of some error, and no other error may occur.
func mustCompile(t *testing.T, root string, expected ...string) {
	t.Helper()
	blocks, err := newBlockChecker(t).checkTree(os.DirFS(root))
	var lines []string
	if err != nil {
		lines = strings.Split(err.Error(), "\n")
	}
	for _, text := range expected {
		before := len(lines)
		if lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, text) }); len(lines) == before {
			t.Errorf("no error has the text %q", text)
		}
	}
	for _, line := range lines {
		t.Error(line)
	}
	if blocks < 5 {
		t.Errorf("only %d blocks were found", blocks)
	}
}

func TestGoBlocksCompile(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	mustCompile(t, "..")
}

// upgradeSteps maps each break of the last release's manual, by its compiler error, to a text in the changelog's step for it.
var upgradeSteps = map[string]string{}

// A program that follows the last release's manual keeps compiling, unless the changelog has its upgrade step.
func TestGoBlocksOfTheLastReleaseCompile(t *testing.T) {
	t.Parallel()
	changelog, err := os.ReadFile("../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range upgradeSteps {
		if !bytes.Contains(changelog, []byte(step)) {
			t.Errorf("the changelog has no step for %s", step)
		}
	}
	mustCompile(t, installed.Release(t), slices.Collect(maps.Keys(upgradeSteps))...)
}

func TestBrokenGoBlocksAreFound(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	c := newBlockChecker(t)
	for block, want := range map[string]string{
		"_, err := job.Upload(ctx, key)\n":              "page.md:4: job.Upload undefined",
		"func f() { guard.Bytes(7) }\n":                 "page.md:4: cannot use 7",
		"package main\nvar _ = guard.Bytes(nil)\n":      "page.md:5: undefined: guard",
		"package main\nimport \"io\"\nfunc main() {}\n": `page.md:5: "io" imported and not used`,
	} {
		_, err := c.checkTree(fstest.MapFS{"page.md": {Data: []byte("# Page\n\n```go\n" + block + "```\n")}})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", block, err, want)
		}
	}
}
