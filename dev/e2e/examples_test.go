package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// notHere identifies, by substring, the examples that need something unavailable here.
var notHere = map[string]string{
	"--endpoint-url":  "a server",
	"dynamodb://":     "a server",
	"--issuer s3://":  "a server",
	"--abort-uploads": "a store that has uploads",
	"--watch":         "it runs until it is interrupted",
	"completion zsh":  "zsh",
	"| source":        "fish",
	"Invoke-":         "PowerShell",
}

// The help examples work on the embedded store. Each command's examples run in order, in a
// folder with the files that they mention. Each exits with 0.
func TestExamplesRun(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	bash, err := exec.LookPath("bash")
	if err != nil || runtime.GOOS == "windows" {
		t.Skip("left out: no bash here")
	}
	run := func(t *testing.T, dir, script string) error {
		c := exec.CommandContext(t.Context(), bash, "-c", "set -euo pipefail\n"+briefly+script)
		c.Dir = dir
		c.Env = []string{
			"PATH=" + filepath.Join(dir, "bin") + ":" + filepath.Join(dir, ".local", "bin") + ":" + os.Getenv("PATH"), "HOME=" + dir, "S3FENCE_LOCAL=" + filepath.Join(dir, "store"),
			"GOGC=" + os.Getenv("GOGC"),
		}
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		return nil
	}
	folder := t.TempDir()
	if err := run(t, folder, exampleFolder); err != nil {
		t.Fatal(err)
	}
	numbered := regexp.MustCompile(`(?m)^  # \d+\. `)
	ran := 0
	for command, text := range helpExamples(t) {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS(folder)); err != nil {
				t.Fatal(err)
			}
			examples := numbered.Split(text, -1)[1:]
			if len(examples) == 0 {
				t.Fatalf("no examples in %q", text)
			}
		next:
			for _, e := range examples {
				_, script, _ := strings.Cut(e, "\n")
				for part := range notHere {
					if strings.Contains(script, part) {
						continue next
					}
				}
				if !strings.Contains(script, "--quick") { // a full run takes 10 s
					script = strings.ReplaceAll(script, "s3fence doctor ", "s3fence doctor --quick ")
				}
				// In a shared scope it would wait for five minutes.
				script = regexp.MustCompile(`s3fence leave --yes --scope .*`).ReplaceAllString(script, "$0 --no-wait && false || test $$? = 17")
				// It serves until it is signalled.
				script = strings.ReplaceAll(script, "s3fence serve ", "briefly ")
				if strings.Contains(script, "TOKEN") {
					script = "S3FENCE_TOKEN=$(s3fence token issue --scope s3://bucket/reports/); TOKEN=$S3FENCE_TOKEN\n" + script // not exported
				}
				if err := run(t, dir, script); err != nil {
					t.Errorf("%s\n%v", script, err)
				}
			}
		})
		ran++
	}
	if ran < 25 {
		t.Errorf("only %d commands have examples", ran)
	}
}

// helpExamples returns the examples in the help of a command and of its subcommands, by command.
func helpExamples(t *testing.T, path ...string) map[string]string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), exe(), append(path, "--help")...).Output()
	if err != nil {
		t.Fatal(err)
	}
	// The groups of subcommands stand between the examples and the flags.
	parts := regexp.MustCompile(`(?s)\nExamples:\n(.*?)(\n\S.*?)??\nFlags:\n`).FindStringSubmatch(string(out))
	if parts == nil {
		t.Fatalf("no examples in:\n%s", out)
	}
	all := map[string]string{strings.Join(append([]string{"s3fence"}, path...), " "): parts[1]}
	for _, sub := range regexp.MustCompile(`(?m)^  (\S+)`).FindAllStringSubmatch(parts[2], -1) {
		if sub[1] != "help" {
			maps.Copy(all, helpExamples(t, append(slices.Clip(path), sub[1])...))
		}
	}
	return all
}

// briefly runs s3fence serve until it is ready, and then stops it.
const briefly = `
briefly() {
	s3fence serve --listen 127.0.0.1:0 "$@" >served 2>/dev/null &
	for i in $(seq 200); do
		if grep -q ^serving served; then break; fi
		sleep 0.05
	done
	kill -TERM $!
	wait $!
	grep -q ^serving served && grep -q ^served served
}
`

// exampleFolder creates everything that the examples refer to.
const exampleFolder = `
mkdir -p bin .local/bin out/day=2026-12-02
echo a,b >report.csv
printf 'key\nreports/today.csv\n' >versions.csv
echo 1 >out/one
echo 2 >out/day=2026-12-02/two
printf '#!/bin/sh\necho dump\n' >bin/pg_dump
printf '#!/bin/sh\n' >bin/aws
printf '#!/bin/sh\n' >bin/python
printf '#!/bin/sh\necho done | s3fence put - s3://bucket/status\n' >report.sh
command -v jq >/dev/null || printf '#!/bin/sh\ncat >/dev/null\n' >bin/jq
command -v man >/dev/null || printf '#!/bin/sh\n' >bin/man
chmod +x bin/* report.sh
for key in reports/2024/old.csv reports/today.csv site/index.html; do
	s3fence put -q --scope s3://bucket/${key%%/*}/ report.csv s3://bucket/$key
done
s3fence init -q --workers --scope nightly/logs s3://bucket/logs/
s3fence put -q --scope nightly/logs report.csv s3://bucket/logs/today.log
s3fence init -q --scope nightly/sales --exclusive s3://bucket/sales/
s3fence publish -q --scope s3://bucket/reports/ out s3://bucket/reports
s3fence run -q s3://bucket/reports/ -- true
s3fence run --scope nightly/sales -- true
`
