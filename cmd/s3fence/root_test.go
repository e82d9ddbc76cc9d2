package main

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The scripts are valid in each installed shell, and bash completion works.
func TestCompletions(t *testing.T) {
	for shell, check := range map[string][]string{
		"bash": {"bash", "-n"}, "zsh": {"zsh", "-n"}, "fish": {"fish", "--no-execute"},
		"powershell": {"pwsh", "-NoProfile", "-Command", `$e = $null; [void][System.Management.Automation.Language.Parser]::ParseFile($args[0], [ref]$null, [ref]$e); $e; exit $e.Count`},
	} {
		t.Run(shell, func(t *testing.T) {
			var script bytes.Buffer
			a := newApp(nil, &script, io.Discard, nil)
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
		a := newApp(nil, &out, io.Discard, nil)
		if code := a.main(t.Context(), append([]string{"__complete"}, tt.line...)); code != 0 || !strings.Contains("\n"+out.String(), "\n"+tt.want) {
			t.Errorf("%q: exit code %d, %s", tt.line, code, out.String())
		}
	}
}
