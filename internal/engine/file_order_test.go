package engine_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	gotoken "go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// References between the files of this package run one way: no file uses, directly or through
// others, a file that uses it.
func TestFilesReferOneWay(t *testing.T) {
	uses := fileReferences(t)
	if uses["write_engine.go"]["write_spec.go"] == "" {
		t.Fatal("the references between files were not found")
	}
	done := make(map[string]bool)
	var visit func(path []string)
	visit = func(path []string) {
		from := path[len(path)-1]
		if first := slices.Index(path, from); first < len(path)-1 {
			var cycle []string
			for i := first; i < len(path)-1; i++ {
				cycle = append(cycle, uses[path[i]][path[i+1]])
			}
			t.Errorf("files refer to each other:\n%s", strings.Join(cycle, "\n"))
			return
		}
		if done[from] {
			return
		}
		for _, to := range slices.Sorted(maps.Keys(uses[from])) {
			visit(append(path, to))
		}
		done[from] = true
	}
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		visit([]string{name})
	}
}

// fileReferences returns, for each file and each other file that it uses, one such use.
func fileReferences(t *testing.T) map[string]map[string]string {
	t.Helper()
	fset := gotoken.NewFileSet()
	var files []*ast.File
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	info := types.Info{Uses: make(map[*ast.Ident]types.Object)}
	// One go list for all imports: importer.Default has one for each.
	out, err := exec.CommandContext(t.Context(), "go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	compiled := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[path] = file
	}
	imports := importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	pkg, err := (&types.Config{Importer: imports}).Check("engine", fset, files, &info)
	if err != nil {
		t.Fatal(err)
	}
	uses := make(map[string]map[string]string)
	for id, obj := range info.Uses {
		from, to := fset.Position(id.Pos()), fset.Position(obj.Pos())
		if obj.Pkg() != pkg || from.Filename == to.Filename {
			continue
		}
		if uses[from.Filename] == nil {
			uses[from.Filename] = make(map[string]string)
		}
		uses[from.Filename][to.Filename] = from.String() + ": " + id.Name + " is in " + to.Filename
	}
	return uses
}
