package engine_test

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Every kind of cure has a text. It names no command or flag, since those belong to the
// program that uses the library. Every placeholder is a real field.
func TestCureWords(t *testing.T) {
	f, err := parser.ParseFile(gotoken.NewFileSet(), "cure.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	declared := 0
	ast.Inspect(f, func(n ast.Node) bool {
		v, ok := n.(*ast.ValueSpec)
		if !ok {
			return true
		}
		if typ, ok := v.Type.(*ast.Ident); !ok || typ.Name != "CureKind" {
			return true
		}
		declared++
		kind, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
		if err != nil {
			t.Fatal(err)
		}
		if words := (engine.Cure{Kind: engine.CureKind(kind)}).String(); words == kind {
			t.Errorf("%s has no words", kind)
		}
		return true
	})
	if n := len(engine.CureKinds()); declared != n || n == 0 {
		t.Errorf("%d kinds are declared, %d have words", declared, n)
	}
	flags := regexp.MustCompile(`--|s3fence (init|doctor|put|adopt|audit|token|claim|lease|run)|[{}]`)
	for _, k := range engine.CureKinds() {
		c := engine.Cure{Kind: k, Scope: "s", URL: "s3://b/k", Table: "t", Fence: engine.Fence{Number: 7, Sequence: 2}, TTL: time.Second}
		if words := c.String(); flags.MatchString(words) {
			t.Errorf("%s: %s", k, words)
		}
	}
	if got := (engine.Cure{Kind: engine.CureOwnScope, Scope: "nightly"}).String(); got != "write the object in its own scope, nightly" {
		t.Error(got)
	}
}
