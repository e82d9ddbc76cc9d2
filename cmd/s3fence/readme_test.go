package main

import (
	"bytes"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/syntax"
)

var update = flag.Bool("update", false, "write into README.md what its commands print")

// changing matches the text that differs between runs: tokens and write ids.
var changing = regexp.MustCompile(`f1:\S+|\b[0-9a-f]{32}\b|\b[0-9a-f]{16}\b`)

func lasting(out string) string {
	return changing.ReplaceAllStringFunc(out, func(s string) string {
		if strings.HasPrefix(s, "f1:") {
			return "f1:..."
		}
		return "..."
	})
}

// The README matches the command's output. The test runs its first command and then the
// transcript in one shell with nothing set, as a reader would. -update regenerates the
// transcript.
func TestREADME(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("its commands are those of a POSIX shell")
	}
	const name = "../../README.md"
	readme, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	first := regexp.MustCompile("(?s)```sh\n[^\n]*&& (\\./s3fence [^\n]*)\n```").FindSubmatch(readme)
	transcript := regexp.MustCompile("(?s)```console\n(.*?)```").FindSubmatchIndex(readme)
	if first == nil || transcript == nil {
		t.Fatal("no first command, or no transcript")
	}
	dir := t.TempDir()
	for to, from := range map[string]string{"s3fence": exe, "LICENSE": filepath.Join("..", "..", "LICENSE")} {
		b, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, to), b, 0o700)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	env := slices.DeleteFunc(os.Environ(), func(kv string) bool {
		return strings.HasPrefix(kv, "AWS_") || strings.HasPrefix(kv, "S3FENCE_")
	})
	sh := func(command string) string {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
		cmd.Dir, cmd.Env = dir, env
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
		return string(out)
	}
	sh(string(first[1]))
	const end = "end of a command"
	was := string(readme[transcript[2]:transcript[3]])
	commands := regexp.MustCompile(`(?m)^\$ (.*)\n`).FindAllStringSubmatch(was, -1)
	script := "set -u\n"
	for _, c := range commands {
		script += c[1] + " || exit\necho " + end + "\n"
	}
	printed := strings.Split(sh(script), end+"\n")
	var want bytes.Buffer
	for i, c := range commands {
		want.WriteString(c[0] + lasting(printed[i]))
	}
	switch {
	case len(commands) < 3:
		t.Fatalf("only %d commands", len(commands))
	case want.String() == was:
	case *update:
		if err := os.WriteFile(name, slices.Concat(readme[:transcript[2]], want.Bytes(), readme[transcript[3]:]), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("run with -update: the transcript is\n%s\nand its commands print\n%s", was, &want)
	}
}

// An example is one s3fence command line for readers to run.
type example struct {
	where string
	words []string // after the program's name
}

// examplesIn returns the s3fence commands in script.
func examplesIn(t *testing.T, where, script string) []example {
	t.Helper()
	f, err := syntax.NewParser(syntax.Variant(syntax.LangBash)).Parse(strings.NewReader(script), where)
	if err != nil {
		t.Errorf("%v: no script: %s", err, script)
		return nil
	}
	var all []example
	syntax.Walk(f, func(n syntax.Node) bool {
		call, ok := n.(*syntax.CallExpr)
		if !ok {
			return true
		}
		var words []string
		for _, w := range call.Args {
			if lit := w.Lit(); lit != "" {
				words = append(words, lit)
				continue
			}
			var text strings.Builder // the literal text, without its quotes
			if err := syntax.NewPrinter().Print(&text, w); err != nil {
				t.Fatal(err)
			}
			words = append(words, strings.Trim(text.String(), `'"`))
		}
		at := slices.IndexFunc(words, func(w string) bool { return w == "s3fence" || w == "./s3fence" })
		if at >= 0 && words[0] != "go" { // go build -o s3fence
			all = append(all, example{where, words[at+1:]})
		}
		return true
	})
	return all
}

// allExamples returns the examples in the docs and the help.
func allExamples(t *testing.T, root *cobra.Command) []example {
	t.Helper()
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	var all []example
	for _, page := range append(pages, "../../README.md", "../../SECURITY.md", "../../CONTRIBUTING.md") {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(page)
		for _, block := range regexp.MustCompile("(?ms)^```(sh|console)\n(.*?)^```").FindAllSubmatch(b, -1) {
			script := string(block[2])
			if string(block[1]) == "console" {
				script = strings.Join(regexp.MustCompile(`(?m)^\$ (.*\\\n)*.*$`).FindAllString(script, -1), "\n")
				script = strings.ReplaceAll("\n"+script, "\n$ ", "\n")
			}
			all = append(all, examplesIn(t, name, script)...)
		}
		// An indented block has one command per line.
		for _, line := range regexp.MustCompile(`(?m)^    (\./)?s3fence (.*\\\n)*.*$`).FindAllString(string(b), -1) {
			all = append(all, examplesIn(t, name, line)...)
		}
	}
	for _, c := range allCommands(root) {
		all = append(all, examplesIn(t, "the help of "+c.CommandPath(), c.Example)...)
	}
	return all
}

// Each example calls an existing command with valid flags and arguments.
func TestExamples(t *testing.T) {
	all := allExamples(t, newRoot())
	if len(all) < 100 {
		t.Errorf("only %d examples were found", len(all))
	}
	forms := map[string]map[string][]string{} // each flag's spellings and their locations
	for _, e := range all {
		line := e.where + ": s3fence " + strings.Join(e.words, " ")
		root := newRoot()
		if len(e.words) > 0 && e.words[0] == "help" {
			if _, rest, err := root.Find(e.words[1:]); err != nil || len(rest) > 0 && e.words[1] != "COMMAND" {
				t.Errorf("%s: %v, no command %q", line, err, rest)
			}
			continue
		}
		c, rest, err := root.Find(e.words)
		if err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		if err := c.ParseFlags(rest); err != nil {
			t.Errorf("%s: %v", line, err)
			continue
		}
		if err := c.ValidateArgs(c.Flags().Args()); err != nil && !c.Flags().Changed("help") && !c.Flags().Changed("version") {
			t.Errorf("%s: %v", line, err)
		}
		c.Flags().Visit(func(f *pflag.Flag) {
			if f.Shorthand == "" {
				return
			}
			form := "-" + f.Shorthand
			if slices.ContainsFunc(rest, func(w string) bool { return w == "--"+f.Name || strings.HasPrefix(w, "--"+f.Name+"=") }) {
				form = "--" + f.Name
			}
			id := c.Name() + " --" + f.Name
			if forms[id] == nil {
				forms[id] = map[string][]string{}
			}
			forms[id][form] = append(forms[id][form], line)
		})
	}
	for id, f := range forms {
		if len(f) > 1 {
			t.Errorf("%s is written in two ways: %v", id, f)
		}
	}
}

// Every flag mentioned in the docs exists, in s3fence or in the program that it is
// attributed to.
func TestFlagsInText(t *testing.T) {
	known := map[string]bool{}
	for _, c := range allCommands(newRoot()) {
		for _, set := range []*pflag.FlagSet{c.Flags(), c.PersistentFlags(), c.InheritedFlags()} {
			set.VisitAll(func(f *pflag.Flag) { known["--"+f.Name] = true })
		}
	}
	known["--help"], known["--version"] = true, true
	others := map[string]string{
		"--exact-timestamps": "aws s3 sync",
		"--no-compat":        "minio server",
	}
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, page := range append(pages, "../../README.md", "../../SECURITY.md") {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		text := regexp.MustCompile("(?ms)^```.*?^```").ReplaceAllString(string(b), "")
		if filepath.Base(page) == "flags.md" { // ours are in the last column; the page is about other tools
			text = strings.Join(regexp.MustCompile(`(?m)[^|\n]*\|$`).FindAllString(text, -1), "\n")
		}
		for _, code := range regexp.MustCompile("`[^`]+`").FindAllString(text, -1) {
			for _, f := range regexp.MustCompile(`(?:^|[\s`+"`"+`(])(--[a-z][a-z0-9-]+)`).FindAllStringSubmatch(code, -1) {
				if found[f[1]] = true; !known[f[1]] && others[f[1]] == "" {
					t.Errorf("%s: no command has %s: %s", filepath.Base(page), f[1], code)
				}
			}
		}
	}
	if len(found) < 30 {
		t.Errorf("only %d flags were found: %v", len(found), slices.Sorted(maps.Keys(found)))
	}
}
