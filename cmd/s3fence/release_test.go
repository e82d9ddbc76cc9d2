package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// newRoot returns the command tree that a run uses.
func newRoot() *cobra.Command {
	a := &app{streams: streams{stdout: io.Discard, stderr: io.Discard}, settings: settings{getenv: func(string) string { return "" }}}
	return newRootCommand(a)
}

// allCommands returns c and its subcommands, without cobra's help and the help topics.
func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if sub.Name() != "help" && !sub.IsAdditionalHelpTopicCommand() {
			all = append(all, allCommands(sub)...)
		}
	}
	return all
}

// roffText returns the plain text of a page. It collapses whitespace and removes macros,
// escapes and fonts.
func roffText(page string) string {
	var lines []string
	for line := range strings.Lines(page) {
		if line = strings.TrimPrefix(line, ".SS "); !strings.HasPrefix(line, ".") {
			lines = append(lines, line)
		}
	}
	plain := strings.NewReplacer(`\fB`, "", `\fI`, "", `\fR`, "", `\fP`, "", `\fC`, "", `\-`, "-", `\&`, "", `\(aq`, "'", `\[aq]`, "'", `\(rs`, `\`, `\e`, `\`, `\\`, `\`).Replace(strings.Join(lines, " "))
	return strings.Join(strings.Fields(plain), " ")
}

// Every command has a page that contains all of its help. Pages are generated through
// Markdown, which could lose an asterisk, an underscore or an indented line.
func TestManPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "man1")
	root := newRoot()
	if err := writeManPages(root, dir); err != nil {
		t.Fatal(err)
	}
	want := map[string]bool{}
	for _, c := range allCommands(root) {
		name := strings.ReplaceAll(c.CommandPath(), " ", "-")
		want[name+".1"] = true
		b, err := os.ReadFile(filepath.Join(dir, name+".1"))
		if err != nil {
			t.Error(err)
			continue
		}
		text := roffText(string(b))
		for what, says := range map[string]string{"Short": c.Short, "Long": c.Long, "Example": c.Example} {
			for paragraph := range strings.SplitSeq(says, "\n\n") {
				if p := strings.Join(strings.Fields(strings.NewReplacer("`", "", "#### ", "").Replace(paragraph)), " "); !strings.Contains(text, p) {
					t.Errorf("%s.1 does not have this of %s: %s\nit is: %s", name, what, p, text)
				}
			}
		}
		for line := range strings.Lines(c.LocalFlags().FlagUsages()) {
			if f := strings.Fields(line); len(f) > 0 && strings.HasPrefix(f[0], "-") && !strings.Contains(text, strings.TrimSuffix(f[0], ",")) {
				t.Errorf("%s.1 does not have the flag %s", name, f[0])
			}
		}
	}
	if len(want) < 30 {
		t.Errorf("only %d commands", len(want))
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !want[f.Name()] {
			t.Errorf("%s is of no command", f.Name())
		}
	}
}

// The scripts are valid in each installed shell, and bash completion works.
func TestCompletions(t *testing.T) {
	for shell, check := range map[string][]string{
		"bash": {"bash", "-n"}, "zsh": {"zsh", "-n"}, "fish": {"fish", "--no-execute"},
		"powershell": {"pwsh", "-NoProfile", "-Command", `$e = $null; [void][System.Management.Automation.Language.Parser]::ParseFile($args[0], [ref]$null, [ref]$e); $e; exit $e.Count`},
	} {
		t.Run(shell, func(t *testing.T) {
			var script bytes.Buffer
			a := &app{streams: streams{stdout: &script, stderr: io.Discard}, settings: settings{getenv: func(string) string { return "" }}}
			if code := a.main(t.Context(), []string{"completion", shell}); code != 0 {
				t.Fatalf("exit code %d", code)
			}
			if !strings.Contains(script.String(), "__complete") || !strings.Contains(script.String(), "s3fence") {
				t.Fatalf("not a completion script: %s", script.String())
			}
			name := filepath.Join(t.TempDir(), "s3fence."+shell)
			if err := os.WriteFile(name, script.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := exec.LookPath(check[0]); err != nil {
				t.Skipf("it was made, and %s is not here to read it", check[0])
			}
			if out, err := exec.Command(check[0], append(check[1:], name)...).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}

// The scripts query the command for its subcommands, flags and values.
func TestCompletes(t *testing.T) {
	for _, tt := range []struct {
		line []string
		want string
	}{
		{[]string{"pu"}, "put\t"},
		{[]string{"token", ""}, "reconcile\t"},
		{[]string{"sync", "--del"}, "--delete\t"},
		{[]string{"put", "--addressing", ""}, "virtual\n"},
		{[]string{"policy", "--for", ""}, "minio\n"},
		{[]string{"sync", "--sse", ""}, "aws:kms\n"},
	} {
		var out strings.Builder
		a := &app{streams: streams{stdout: &out, stderr: io.Discard}, settings: settings{getenv: func(string) string { return "" }}}
		if code := a.main(t.Context(), append([]string{"__complete"}, tt.line...)); code != 0 || !strings.Contains("\n"+out.String(), "\n"+tt.want) {
			t.Errorf("%q: exit code %d, %s", tt.line, code, out.String())
		}
	}
}
