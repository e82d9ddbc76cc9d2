//go:build unix

package localio

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/installed"
	"github.com/s3fence/s3fence/transfer"
)

// In a tree with several files named .gitignore, a walk warns of each direction in which it differs from git.
func TestNestedGitignoresWarn(t *testing.T) {
	t.Parallel()
	installed.OnPath(t, "git")
	repository := t.TempDir()
	homes := []string{"", "a/", "data/", "a/b/"}
	trees := make([]map[string]string, *gitSeeds/3)
	for seed := range trees {
		trees[seed] = map[string]string{}
		_, tree := randomGitignore(uint64(seed))
		for name := range tree {
			trees[seed][name] = ""
		}
		for i, home := range homes {
			lines, _ := randomGitignore(uint64(seed*len(homes) + i))
			trees[seed][home+".gitignore"] = strings.Join(lines, "\n") + "\n"
		}
		for name, text := range trees[seed] {
			path := filepath.Join(repository, fmt.Sprint(seed), name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
	}
	added := askGit(t, repository, "ls-files -z --others --exclude-standard", "")
	for seed, tree := range trees {
		dir := filepath.Join(repository, fmt.Sprint(seed))
		var rules transfer.Rules
		for _, home := range homes[:1+seed%2] {
			more, err := ReadExcludes(strings.NewReader(tree[home+".gitignore"]), filepath.Join(dir, home, ".gitignore"))
			if err != nil {
				t.Fatal(err)
			}
			rules = append(rules, more...)
		}
		var log strings.Builder
		rules = rules.WithWarnings(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError})))
		sent := map[string]bool{}
		for file, err := range transfer.Dir(dir).Files(t.Context(), transfer.Walk{Rules: rules}) {
			if err != nil {
				t.Fatal(err)
			}
			sent[file.Name] = true
		}
		var more, fewer []string
		for name := range tree {
			switch byGit := added[fmt.Sprintf("%d/%s", seed, name)]; {
			case sent[name] && !byGit:
				more = append(more, name)
			case !sent[name] && byGit:
				fewer = append(fewer, name)
			}
		}
		if len(rules) == 0 { // a file without a pattern has a warning of its own
			continue
		}
		if strings.Contains(log.String(), "is not excluded") != (len(more) > 0) {
			t.Errorf("seed %d: it sends %q beyond git, and warns %q", seed, more, &log)
		}
		if len(fewer) > 0 && !strings.Contains(log.String(), "does not ignore") {
			t.Errorf("seed %d: it excludes %q beyond git, and warns %q", seed, fewer, &log)
		}
	}
}
