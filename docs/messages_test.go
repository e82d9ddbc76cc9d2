package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// quoted matches a message of troubleshooting.md: a heading, or a quotation below one.
var quoted = regexp.MustCompile("(?m)^(?:###|>) `(.*)`$")

// productTexts returns the string literals of the product, without those of tests, tools and the help.
func productTexts(t *testing.T) []string {
	t.Helper()
	tree := os.DirFS("..")
	var texts []string
	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "dev", "docs", "examples", "testdata", "testhelp"}, d.Name()):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(f) {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Value[0] == '"' { // the help is in raw strings
				text, _ := strconv.Unquote(lit.Value) // the parser has checked it
				texts = append(texts, text)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// A reader who searches the page for a message's words finds them only while the product prints them.
func TestQuotedMessagesExist(t *testing.T) {
	page, err := os.ReadFile("troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	messages := quoted.FindAllStringSubmatch(string(page), -1)
	if headings := strings.Count(string(page), "\n### "); headings == 0 || strings.Count(string(page), "\n### `") != headings {
		t.Error("each heading within a group must be a message")
	}
	if strings.Contains(string(page), "\n## `") {
		t.Error("each message must be within a group")
	}
	texts := productTexts(t)
	for _, m := range messages {
		message := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(m[1]), "…", ".*"))
		if !slices.ContainsFunc(texts, message.MatchString) {
			t.Errorf("no message has the words %q", m[1])
		}
	}
}

// A hint that links to the page is of use only while its heading exists.
func TestHintsLinkToHeadings(t *testing.T) {
	page, err := os.ReadFile("troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	anchors := strings.NewReplacer("`", "", ",", "", "'", "", " ", "-").Replace(string(page))
	links := regexp.MustCompile(`troubleshooting\.md#([a-z0-9-]+)`).FindAllStringSubmatch(strings.Join(productTexts(t), "\n"), -1)
	if len(links) == 0 {
		t.Error("no hint links to the page")
	}
	for _, m := range links {
		if !strings.Contains(anchors, "\n###-"+m[1]+"\n") {
			t.Errorf("there is no heading for #%s", m[1])
		}
	}
}
