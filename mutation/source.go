package main

import (
	"encoding/json"
	"errors"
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
	"slices"
	"strings"
)

// A source is a file with all of its mutants in it. Text is only inserted, never changed,
// so positions and comments stay as they are.
type source struct {
	file   string // relative to the module root
	text   []byte
	before map[int]string // text inserted where a node begins: outer nodes first
	after  map[int]string // and where one ends: inner nodes first
}

// wrap puts text around a node. Outer nodes are wrapped before those in them.
func (s *source) wrap(from, to int, before, after string) {
	s.before[from] += before
	s.after[to] = after + s.after[to]
}

func (s *source) mutated() []byte {
	var b []byte
	for i := range len(s.text) + 1 {
		b = append(b, s.after[i]...)
		b = append(b, s.before[i]...)
		if i < len(s.text) {
			b = append(b, s.text[i])
		}
	}
	return b
}

// A planted is a package with its mutants inserted.
type planted struct {
	name    string
	sources []*source
	mutants []mutant
}

// plant parses and checks the package in dir, and puts the mutants of files into their
// sources.
func plant(root, dir string, files []string) (*planted, error) {
	fset := token.NewFileSet()
	names, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var parsed []*ast.File
	texts := make(map[*ast.File][]byte)
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		f, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		parsed, texts[f] = append(parsed, f), text
	}
	imports, err := exports(root, dir)
	if err != nil {
		return nil, err
	}
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", imports)}
	pkg, err := config.Check(dir, fset, parsed, info)
	if err != nil {
		return nil, fmt.Errorf("check %s: %w", dir, err)
	}
	all := &planted{name: pkg.Name()}
	for _, name := range files {
		i := slices.IndexFunc(parsed, func(f *ast.File) bool { return filepath.Base(fset.File(f.Pos()).Name()) == name })
		if i < 0 {
			return nil, fmt.Errorf("%s has no %s", dir, name)
		}
		s := &source{file: dir + "/" + name, text: texts[parsed[i]], before: make(map[int]string), after: make(map[int]string)}
		p := planter{
			source: s, fset: fset, pkg: pkg, info: info, mutants: all.mutants,
			plain: make(map[*ast.ReturnStmt]bool), seen: make(map[string]int),
		}
		p.file(parsed[i])
		all.sources, all.mutants = append(all.sources, s), p.mutants
	}
	return all, nil
}

// exports finds the compiler's export data for the packages that dir imports.
func exports(root, dir string) (importer.Lookup, error) {
	cmd := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Export", "./"+dir)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := make(map[string]string)
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p struct{ ImportPath, Export string }
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		files[p.ImportPath] = p.Export
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }, nil
}

// switchboard is a file in each mutated package: it turns one mutant on, and records which ones
// a test would detect if they were on.
const switchboard = `package %s

import (
	"os"
	"reflect"
	"strconv"
	"sync/atomic"
	"time"
)

var mutantOn, mutantsSeen = func() (int, *os.File) {
	if name := os.Getenv("MUTANTS_SEEN"); name != "" {
		f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			panic(err)
		}
		return 0, f
	}
	on, _ := strconv.Atoi(os.Getenv("MUTANT"))
	return on, nil
}()

var mutantSeen [%d]atomic.Bool

// mutant is called wherever an active mutant would make a difference.
func mutant(id int) bool {
	if mutantsSeen != nil && !mutantSeen[id].Swap(true) {
		mutantsSeen.WriteString(strconv.Itoa(id) + "\n")
	}
	return id == mutantOn
}

func mutantMore[T any](id int, v T) T {
	if !mutant(id) {
		return v
	}
	if d, ok := any(&v).(*time.Duration); ok {
		*d += time.Second
		return v
	}
	switch r := reflect.ValueOf(&v).Elem(); {
	case r.CanInt():
		r.SetInt(r.Int() + 1)
	case r.CanUint():
		r.SetUint(r.Uint() + 1)
	}
	return v
}

func mutantZero[T any](id int, v T) T {
	if !reflect.ValueOf(&v).Elem().IsZero() && mutant(id) {
		return *new(T)
	}
	return v
}
`

// overlay writes the mutated files and the overlay file for the go command.
func (l *lab) overlay(dir string, p *planted) error {
	if err := os.MkdirAll(l.folder, 0o755); err != nil {
		return err
	}
	replace := make(map[string]string)
	write := func(name string, text []byte) error {
		to := filepath.Join(l.folder, name)
		replace[filepath.Join(l.root, dir, name)] = to
		return os.WriteFile(to, text, 0o600)
	}
	for _, s := range p.sources {
		if err := write(filepath.Base(s.file), s.mutated()); err != nil {
			return err
		}
	}
	if err := write("mutants_on.go", fmt.Appendf(nil, switchboard, p.name, len(p.mutants)+1)); err != nil {
		return err
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(l.folder, "overlay.json"), b, 0o600)
}
