package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// inputBytes is how much of each source file is used.
const inputBytes = 4 << 10

// findSources lists the files of -source, or else of Go's source tree, and creates $FILE.
func (b *tripBench) findSources(ctx context.Context) error {
	source := b.source
	if source == "" {
		root, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
		if err != nil {
			return fmt.Errorf("go env GOROOT: %w; pass -source", err)
		}
		source = filepath.Join(strings.TrimSpace(string(root)), "src")
	}
	all, err := list(source + "/") // the slash follows a symbolic link
	if err != nil {
		return err
	}
	b.sources = slices.DeleteFunc(all, func(f file) bool {
		info, err := os.Lstat(f.path)
		return err != nil || !info.Mode().IsRegular() || f.size == 0
	})
	if len(b.sources) == 0 {
		return fmt.Errorf("%s has no files; pass another -source", source)
	}
	return makeTree(filepath.Dir(b.smallFile()), 1, inputBytes, 1)
}

func (b *tripBench) smallFile() string { return filepath.Join(b.dir, "small", bigFile) }

func (b *tripBench) tree(n int) string { return filepath.Join(b.dir, fmt.Sprint("tree-", n)) }

func (b *tripBench) halfTree(n int) string { return b.tree(n) + earlier }

// makeInputs creates $TREE and $HALF from the first n source files. If there are too few, it repeats them in
// other directories.
func (b *tripBench) makeInputs(n int) error {
	if _, err := os.Stat(b.tree(n)); err == nil {
		return nil
	}
	for i := range n {
		f := b.sources[i%len(b.sources)]
		name := f.name
		if n > len(b.sources) {
			name = fmt.Sprintf("v%d/%s", 1+i/len(b.sources), name)
		}
		content, err := beginningOf(f.path)
		if err == nil {
			err = writeInput(filepath.Join(b.tree(n), name), content)
		}
		if err == nil && i%2 == 0 {
			err = writeInput(filepath.Join(b.halfTree(n), name), content[1:])
		}
		if err != nil {
			return errors.Join(err, os.RemoveAll(b.tree(n)))
		}
	}
	return nil
}

func beginningOf(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, inputBytes))
}

func writeInput(path string, content []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o600))
}
