package docs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

const (
	module   = "github.com/s3fence/s3fence"
	awsS3    = "github.com/aws/aws-sdk-go-v2/service/s3"
	minioSDK = "github.com/minio/minio-go/v7"
)

var (
	// notStores are the interfaces of the engine that a Store does not implement.
	notStores = strings.Fields("Issuer EventIssuer WorkerTable Memory Observer ReadWriterAt Hashed")
	// harmless are the methods of stores and clients that change no object: they read, send nothing, or
	// concern an unfinished upload. Any other one counts as a change.
	harmless = regexp.MustCompile(`^((Presign|Presigned)?(Get|Head|List|Stat)([A-Z]\w*)?|Tags|Uploads|Settings|URL|Outlasts|Drain|Annotated|Grants|Profile|OnAWS|Endpoint|Traits|BucketExists|Options|EndpointURL|IsOffline|` +
		`NotificationRules|CreateUpload|(Create|New)MultipartUpload|UploadPart|UploadPartCopy|(Copy|Stream)Part|(Put|Copy)ObjectPart|Abort(Multipart)?Upload)$`)
	// senders are the functions, by their full names, that send requests or open connections, and
	// those that do it for a client that they are given.
	senders = regexp.MustCompile(`^\(?\*?(net/http\.(Client\)\.)?(Get|Head|Post|PostForm)$|net/http\.Request\)\.Write|net/http/httputil\.|` +
		`(net|crypto/tls)\.(Dialer\)\.)?Dial|github\.com/aws/aws-sdk-go-v2/feature/s3/|github\.com/aws/smithy-go/transport/http\.(New)?ClientHandler)`)
)

// A use is a call of a function that can send a changing request, or a mention of it as a value.
type use struct {
	file string
	line int
	name string
}

func (u use) String() string { return fmt.Sprintf("%s:%d: %s", u.file, u.line, u.name) }

// A listed is a package as go list describes it.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles, IgnoredGoFiles []string
}

func goList(t *testing.T, args ...string) (all []listed) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-json=ImportPath,Dir,Export,GoFiles,IgnoredGoFiles"}, args...)...)
	cmd.Dir, cmd.Stderr = "..", os.Stderr
	out, err := cmd.Output()
	for d := json.NewDecoder(bytes.NewReader(out)); err == nil && d.More(); {
		all = append(all, listed{})
		err = d.Decode(&all[len(all)-1])
	}
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return all
}

// A program is the source that ships, with its types.
type program struct {
	root  string
	files *token.FileSet
	info  types.Info
	ours  map[string]*types.Package
	other types.Importer
}

// load checks the types of our source. Those of other modules come from the compiler's cache.
func load(t *testing.T) *program {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	var ours []listed
	args := []string{"-export"}
	if built, ok := debug.ReadBuildInfo(); ok && slices.Contains(built.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		args = append(args, "-race") // or it would all be compiled again
	}
	for _, l := range goList(t, "-deps", "./...") { // each follows its imports
		if strings.HasPrefix(l.ImportPath, module) {
			ours = append(ours, l)
		} else {
			args = append(args, l.ImportPath)
		}
	}
	exports := make(map[string]string)
	for _, l := range goList(t, args...) {
		exports[l.ImportPath] = l.Export
	}
	p := &program{root: root, files: token.NewFileSet(), info: types.Info{Uses: make(map[*ast.Ident]types.Object)}, ours: make(map[string]*types.Package)}
	p.other = importer.ForCompiler(p.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	otel, _ := filepath.Glob("../otels3fence/*.go") // a module of its own
	for _, l := range append(ours, listed{ImportPath: module + "/otels3fence", IgnoredGoFiles: otel}) {
		p.check(t, l)
	}
	return p
}

func (p *program) Import(path string) (*types.Package, error) {
	if pkg := p.ours[path]; pkg != nil {
		return pkg, nil
	}
	return p.other.Import(path)
}

// check adds a package. Files that this build leaves out, such as those for other systems, are
// included. Their names may clash and their imports be missing, which does not end the check.
func (p *program) check(t *testing.T, l listed) {
	t.Helper()
	var files []*ast.File
	whole := true
	for i, name := range slices.Concat(l.GoFiles, l.IgnoredGoFiles) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		name, _ = filepath.Abs(filepath.Join(l.Dir, name))
		f, err := parser.ParseFile(p.files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files, whole = append(files, f), i < len(l.GoFiles)
	}
	pkg, err := (&types.Config{Importer: p, Error: func(error) {}}).Check(l.ImportPath, p.files, files, &p.info)
	if p.ours[l.ImportPath] = pkg; err != nil && whole {
		t.Fatal(err)
	}
}

// changing returns the methods of the engine's store interfaces and of the SDKs' clients that may change an object.
func (p *program) changing() map[string][]types.Type {
	var all []types.Type
	engine := p.ours[module+"/internal/engine"].Scope()
	for _, name := range engine.Names() {
		if o, ok := engine.Lookup(name).(*types.TypeName); ok && o.Exported() && types.IsInterface(o.Type()) && !slices.Contains(notStores, name) {
			all = append(all, o.Type())
		}
	}
	for _, client := range [][2]string{{awsS3, "Client"}, {awsS3, "PresignClient"}, {minioSDK, "Client"}, {minioSDK, "Core"}} {
		pkg, _ := p.Import(client[0]) // s3store has imported it
		all = append(all, types.NewPointer(pkg.Scope().Lookup(client[1]).Type()))
	}
	methods := make(map[string][]types.Type)
	for _, typ := range all {
		for m := range types.NewMethodSet(typ).Methods() {
			if name := m.Obj().Name(); !harmless.MatchString(name) {
				methods[name] = append(methods[name], m.Obj().Type())
			}
		}
	}
	return methods
}

// uses returns all uses, in order. A method counts by its name and its signature, so it makes no
// difference through which interface or implementation it is reached.
func (p *program) uses() (all []use) {
	changing := p.changing()
	for id, o := range p.info.Uses {
		f, ok := o.(*types.Func)
		if !ok {
			continue
		}
		same := func(m types.Type) bool { return types.Identical(m, f.Type()) }
		if slices.ContainsFunc(changing[f.Name()], same) || senders.MatchString(f.FullName()) || exchanges(f.Signature()) {
			at := p.files.Position(id.Pos())
			name, _ := filepath.Rel(p.root, at.Filename)
			all = append(all, use{filepath.ToSlash(name), at.Line, f.Name()})
		}
	}
	slices.SortFunc(all, func(a, b use) int {
		return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line), cmp.Compare(a.name, b.name))
	})
	return all
}

// exchanges reports whether a function takes an HTTP request and returns a response or an error, as
// Do and RoundTrip do.
func exchanges(f *types.Signature) bool {
	has := func(list *types.Tuple, name string) bool {
		return slices.ContainsFunc(slices.Collect(list.Variables()), func(v *types.Var) bool { return v.Type().String() == name })
	}
	return has(f.Params(), "*net/http.Request") && has(f.Results(), "*net/http.Response") && has(f.Results(), "error")
}
