package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// flagInHelp matches a flag's line.
var flagInHelp = regexp.MustCompile(`(?m)^ {2,6}(-\w, )?--[\w-]+( \S+)?  +.*$`)

// outputOf returns the standard output of a command that needs no store.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	a := newApp(nil, &out, t.Output(), nil)
	if code := a.main(t.Context(), args); code != 0 {
		t.Fatalf("%q: exit code %d", args, code)
	}
	return out.String()
}

func TestHelpShowsFewFlags(t *testing.T) {
	for _, args := range [][]string{{}, {"help"}, {"--help"}, {"help", "run"}, {"put", "-h"}, {"help", "token", "issue"}} {
		help := outputOf(t, args...)
		global := help[strings.LastIndex(help, "Flags:\n"):]
		if n := len(flagInHelp.FindAllString(global, -1)); n > 12 || !strings.Contains(global, "s3fence help flags") {
			t.Errorf("%q shows %d flags, or does not name the topic:\n%s", args, n, global)
		}
		for _, name := range usualFlags {
			if !strings.Contains(global, " --"+name+" ") {
				t.Errorf("%q lacks --%s", args, name)
			}
		}
	}
	if help := outputOf(t, "help", "init"); !strings.Contains(help, "[S3FENCE_ISSUER]") {
		t.Errorf("init mentions --issuer, and does not describe it:\n%s", help)
	}
}

func TestHelpOfAWriteShowsToken(t *testing.T) {
	for _, name := range []string{"put", "sync", "cp", "mv", "rm", "adopt", "publish", "claim", "run", "serve"} {
		if help := outputOf(t, name, "--help"); !strings.Contains(help, "[S3FENCE_TOKEN]") {
			t.Errorf("%s does not describe --token:\n%s", name, help)
		}
	}
}

func TestEveryGlobalFlagCanBeFound(t *testing.T) {
	dir := t.TempDir()
	outputOf(t, "man", dir)
	places := map[string]string{
		"help flags":        outputOf(t, "help", "flags"),
		"completion":        outputOf(t, "__complete", "--"),
		"completion of put": outputOf(t, "__complete", "put", "--"),
	}
	for _, name := range []string{"s3fence.1", "s3fence-put.1"} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		places[name] = roffText(string(page))
	}
	newRoot().PersistentFlags().VisitAll(func(f *pflag.Flag) {
		for place, text := range places {
			if !strings.Contains(text, "--"+f.Name) {
				t.Errorf("%s lacks --%s", place, f.Name)
			}
		}
	})
}

// A long list of flags is divided, and no line of any list is too wide.
func TestHelpListsEverydayFlagsFirst(t *testing.T) {
	for _, c := range newRoot().Commands() {
		help := outputOf(t, "help", c.Name())
		_, flags, _ := strings.Cut(help, "\nFlags:\n")
		own, _, _ := strings.Cut(flags, "\nGlobal Flags:\n")
		everyday, _, _ := strings.Cut(own, "\nLess common flags:\n")
		if n := len(flagInHelp.FindAllString(everyday, -1)); n > 12 {
			t.Errorf("%s begins with %d flags", c.Name(), n)
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && !strings.Contains(own, " --"+f.Name+" ") {
				t.Errorf("the help of %s lacks --%s", c.Name(), f.Name)
			}
		})
		for line := range strings.Lines(flags) {
			if len(line) > helpWidth+1 {
				t.Errorf("%s has a long line: %s", c.Name(), line)
			}
		}
	}
	if help := outputOf(t, "help", "run"); !strings.Contains(help, "\n  s3fence run URL... [FLAGS] -- CMD ARG...\n") {
		t.Errorf("the usage of run does not end with its command:\n%s", help)
	}
}

func TestHelpShowsNoValuesOfBooleanFlags(t *testing.T) {
	root := newRoot()
	for _, c := range allCommands(root) {
		if help := c.Long + c.UsageString(); strings.Contains(help, "[=true|false]") {
			t.Errorf("%s: %s", c.CommandPath(), help)
		}
	}
}
