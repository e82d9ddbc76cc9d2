package main

import (
	"slices"
	"strings"
	"testing"
)

// Parsing stops at an unknown flag, so the hint may see only some of the arguments, or none.
func TestUnknownFlagIsAUsageError(t *testing.T) {
	t.Chdir(t.TempDir())
	env := map[string]string{"S3FENCE_LOCAL": "store"}
	for _, c := range allCommands(newRoot()) {
		if c.HasSubCommands() || c.Name() == "run" { // run passes the flags after a command to that command
			continue
		}
		for _, before := range []string{"", "file", "s3://demo/a", "s3://demo/a/", "s3://demo/a s3://demo/b/"} {
			args := slices.Concat(strings.Fields(c.CommandPath())[1:], strings.Fields(before), []string{"--no-such-flag", "s3://demo/c"})
			var stderr strings.Builder
			a := newApp(nil, t.Output(), &stderr, func(name string) string { return env[name] })
			if code := a.main(t.Context(), args); code != 2 || !strings.Contains(stderr.String(), "--no-such-flag") {
				t.Errorf("%q: exit code %d: %s", args, code, &stderr)
			}
		}
	}
}
