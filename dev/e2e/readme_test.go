package e2e

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write into README.md what its commands print")

// changing matches the text that differs between runs: tokens, write ids and owners.
var changing = regexp.MustCompile(`\S+ since \S+Z|f1:\S+|\b[0-9a-f]{32}\b|\b[0-9a-f]{16}\b`)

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
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("its commands are those of a POSIX shell")
	}
	const name = "../../README.md"
	readme, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	first := regexp.MustCompile("(?s)```sh\nCGO_ENABLED=0 go build [^&\n]*&&\\s+(\\./s3fence run [^`]*)\n```\n\n```text\n\\.\\.\\.\n(.*?)```").FindSubmatch(readme)
	transcript := regexp.MustCompile("(?s)```console\n(.*?)```").FindSubmatchIndex(readme)
	if first == nil || transcript == nil {
		t.Fatal("no first command with the end of its output, or no transcript")
	}
	dir := t.TempDir()
	if err := os.Symlink(exe(), filepath.Join(dir, "s3fence")); err != nil {
		t.Fatal(err)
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
	out := sh(string(first[1]))
	if !strings.Contains(out, "token 1 (scope s3://demo/") || !strings.HasSuffix(out, string(first[2])) {
		t.Errorf("the first command must make a guarded write, and end with\n%s\nbut it prints\n%s", first[2], out)
	}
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
