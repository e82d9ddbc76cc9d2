package dirsync

import (
	"context"
	"io/fs"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// splits guesses [engine.WalkOptions.Splits] for the mirror of the tree under prefix.
func (s Source) splits(ctx context.Context, rules Rules, prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		n := 0
		s.guessNames(ctx, rules.in(s), "", func(name string) bool {
			n++
			return n%engine.RangeKeys != 0 || yield(prefix+name)
		})
	}
}

// guessNames yields the names of the files below dir in byte order, and reports whether to continue. dir is empty or
// ends in a slash. It runs beside the mirror's own walk, so it examines no file and holds only names. It follows no
// links, and leaves errors to that walk.
func (s Source) guessNames(ctx context.Context, selects selector, dir string, yield func(string) bool) bool {
	for _, base := range s.sortedNames(ctx, dir) {
		name := dir + base
		more := ctx.Err() == nil
		switch folder, isFolder := strings.CutSuffix(name, "/"); {
		case !more:
		case isFolder && selects.Enter(folder):
			more = s.guessNames(ctx, selects, name, yield)
		case !isFolder && selects.Take(name):
			more = yield(name)
		}
		if !more {
			return false
		}
	}
	return true
}

// sortedNames returns the names that can be read from a directory. Those of directories end in a slash.
func (s Source) sortedNames(ctx context.Context, dir string) (names []string) {
	f, err := s.fsys.Open(path.Clean(dir))
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	d, more := f.(fs.ReadDirFile)
	for more {
		entries, err := d.ReadDir(entriesAtOnce)
		for _, e := range entries {
			name := e.Name()
			if e.IsDir() {
				name += "/"
			}
			names = append(names, name)
		}
		more = err == nil && ctx.Err() == nil
	}
	slices.Sort(names)
	return names
}
