package docs

import (
	"go/types"
	"slices"
	"strings"
	"testing"
)

func isInternal(pkg *types.Package) bool {
	return pkg != nil && strings.HasPrefix(pkg.Path(), module) && slices.Contains(strings.Split(pkg.Path(), "/"), "internal")
}

// A typeWalk finds the types that a program can reach from some packages, but can't name.
type typeWalk struct {
	aliased, seen map[*types.TypeName]bool
	found         []string
}

// unnameable returns each use of such a type in the exported names of packages. It follows aliases.
func unnameable(packages []*types.Package) []string {
	w := typeWalk{aliased: make(map[*types.TypeName]bool), seen: make(map[*types.TypeName]bool)}
	var exported []types.Object
	for _, pkg := range packages {
		for _, name := range pkg.Scope().Names() {
			if o := pkg.Scope().Lookup(name); o.Exported() {
				exported = append(exported, o)
			}
		}
	}
	for _, o := range exported {
		_, isType := o.(*types.TypeName)
		if named, ok := types.Unalias(o.Type()).(*types.Named); ok && isType {
			w.aliased[named.Obj()] = true
		}
	}
	for _, o := range exported {
		w.walk(o.Pkg().Name()+"."+o.Name(), o.Type())
	}
	slices.Sort(w.found)
	return slices.Compact(w.found)
}

func (w *typeWalk) walk(where string, typ types.Type) {
	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		w.walkNamed(where, typ)
	case *types.Map:
		w.walk(where, typ.Key())
		w.walk(where, typ.Elem())
	case interface{ Elem() types.Type }:
		w.walk(where, typ.Elem())
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(typ.Params().Variables()), typ.Results().Variables()) {
			w.walk(where, v.Type())
		}
	case *types.Struct:
		w.walkFields(where, typ)
	case *types.Interface:
		w.walkMethods(where, typ)
	}
}

func (w *typeWalk) walkNamed(where string, typ *types.Named) {
	for argument := range typ.TypeArgs().Types() {
		w.walk(where, argument)
	}
	name := typ.Obj()
	switch {
	case name.Pkg() == nil || !strings.HasPrefix(name.Pkg().Path(), module):
	case (isInternal(name.Pkg()) || !name.Exported()) && !w.aliased[name]:
		w.found = append(w.found, where+" mentions "+name.Pkg().Name()+"."+name.Name())
	case !w.seen[name]:
		w.seen[name] = true
		where = name.Pkg().Name() + "." + name.Name()
		w.walk(where, typ.Underlying())
		w.walkMethods(where, types.NewPointer(typ))
	}
}

// walkFields includes the fields that an unexported, embedded struct promotes.
func (w *typeWalk) walkFields(where string, typ *types.Struct) {
	for field := range typ.Fields() {
		inner := field.Type().Underlying()
		if pointer, ok := inner.(*types.Pointer); ok {
			inner = pointer.Elem().Underlying()
		}
		if field.Exported() {
			w.walk(where+"."+field.Name(), field.Type())
		} else if embedded, ok := inner.(*types.Struct); ok && field.Embedded() {
			w.walkFields(where, embedded)
		}
	}
}

func (w *typeWalk) walkMethods(where string, typ types.Type) {
	for method := range types.NewMethodSet(typ).Methods() {
		if method.Obj().Exported() {
			w.walk(where+"."+method.Obj().Name(), method.Type())
		}
	}
}

// The compiler accepts an internal type in a public signature, but no program could then declare such a value.
func TestPublicSignaturesNamePublicTypes(t *testing.T) {
	p := load(t)
	var public []*types.Package
	for _, pkg := range p.ours {
		if !isInternal(pkg) && pkg.Name() != "main" {
			public = append(public, pkg)
		}
	}
	if !slices.Contains(public, p.ours[module+"/guard"]) {
		t.Fatalf("the public packages are %v", public)
	}
	if found := unnameable(public); found != nil {
		t.Errorf("Use a public type, or give the internal one an alias:\n%s", strings.Join(found, "\n"))
	}

	t.Run("planted", func(t *testing.T) {
		const path = module + "/docs/testdata/leaky"
		p.check(t, listed{ImportPath: path, Dir: "testdata/leaky", GoFiles: []string{"leaky.go"}})
		want := []string{
			"engine.Condition.Limit mentions engine.Limit",
			"engine.Condition.Within mentions engine.Limit",
			"leaky.All mentions engine.Part",
			"leaky.Options.Open mentions engine.Store",
			"leaky.Options.Promoted mentions engine.Upload",
			"leaky.Options.Self mentions leaky.hidden",
		}
		if got := unnameable([]*types.Package{p.ours[path]}); !slices.Equal(got, want) {
			t.Errorf("found:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}
