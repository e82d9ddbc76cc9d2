package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/localstack"
)

// User-facing text spells each flag as the help does, and never uses an alias.
func TestExamplesSpellFlagsAsHelpDoes(t *testing.T) {
	spelled := func(words []string) error {
		c, rest, err := newRoot().Find(words)
		if err != nil {
			return err
		}
		for _, w := range rest {
			if w == "--" {
				break
			}
			name, ok := strings.CutPrefix(w, "--")
			if name, _, _ = strings.Cut(name, "="); !ok || name == "help" || name == "version" {
				continue
			}
			known := false
			for _, set := range []*pflag.FlagSet{c.Flags(), c.InheritedFlags()} {
				set.VisitAll(func(f *pflag.Flag) { known = known || f.Name == name })
			}
			if !known {
				return fmt.Errorf("--%s is not how the help spells it", name)
			}
		}
		return nil
	}
	for _, e := range allExamples(t, newRoot()) {
		if len(e.words) > 0 && e.words[0] == "help" {
			continue
		}
		if err := spelled(e.words); err != nil {
			t.Errorf("%s: s3fence %s: %v", e.where, strings.Join(e.words, " "), err)
		}
	}
	if spelled([]string{"sync", "--dry-run", "out", "s3://bucket"}) == nil {
		t.Error("another spelling passes")
	}
}

// notHere identifies, by substring, the examples that need something unavailable here.
var notHere = map[string]string{
	"--endpoint-url":  "a server",
	"dynamodb://":     "a server",
	"--issuer s3://":  "a server",
	"--abort-uploads": "a store that has uploads",
	"--wait 10000h":   "it runs for ever",
	"--watch":         "it runs until it is interrupted",
	"completion zsh":  "zsh",
	"| source":        "fish",
	"Invoke-":         "PowerShell",
}

// The help examples work on the embedded store. Each command's examples run in order, in a
// folder with the files that they mention. Each exits with 0.
func TestExamplesRun(t *testing.T) {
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
	l, err := localstack.Open(filepath.Join(folder, "store"), nil)
	for i := 0; i < 47 && err == nil; i++ { // the examples expect token 48
		_, err = l.Issue(t.Context(), "nightly/report")
	}
	if err != nil || l.Close() != nil {
		t.Fatal("take tokens:", err)
	}
	if err := run(t, folder, exampleFolder); err != nil {
		t.Fatal(err)
	}
	numbered := regexp.MustCompile(`(?m)^  # \d+\. `)
	ran := 0
	for _, c := range allCommands(newRoot()) {
		if c.Hidden {
			continue
		}
		command, text := c.CommandPath(), c.Example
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
				// It serves until it is signalled.
				script = strings.ReplaceAll(script, "s3fence serve ", "briefly ")
				if strings.Contains(script, "S3FENCE_TOKEN") || strings.Contains(script, "token.txt") {
					script = "S3FENCE_TOKEN=$(s3fence token issue --scope nightly/report | tee token.txt)\n" + script // not exported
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
mkdir -p bin .local/bin out/day=2026-12-02 downloads shared
echo a,b >report.csv
echo key,fence_token >versions.csv
echo 1 >out/one
echo 2 >out/day=2026-12-02/two
printf '#!/bin/sh\necho dump\n' >bin/pg_dump
printf '#!/bin/sh\n' >bin/aws
printf '#!/bin/sh\n' >bin/python
printf '#!/bin/sh\necho done | s3fence put - s3://bucket/status\n' >report.sh
command -v jq >/dev/null || printf '#!/bin/sh\ncat >/dev/null\n' >bin/jq
command -v man >/dev/null || printf '#!/bin/sh\n' >bin/man
chmod +x bin/* report.sh
for key in reports/today.csv reports/2024/old.csv site/index.html; do
	s3fence put -q --scope nightly/report report.csv s3://bucket/$key
done
s3fence put -q --scope dump report.csv s3://bucket/db.dump
s3fence init -q --scope nightly/sales --exclusive s3://bucket/sales/
s3fence publish -q --scope nightly/report out s3://bucket/reports
s3fence run --scope nightly/report --root s3://bucket -- true
`
