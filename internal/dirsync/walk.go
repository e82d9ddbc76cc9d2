package dirsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// A Walk selects the files of a tree. The zero value of each field means its default.
type Walk struct {
	// Rules select names. A directory that they exclude completely is not read. Default: everything.
	Rules Rules
	// NoFollow skips symbolic links. Default: they are followed.
	NoFollow bool
	// Leave lists the paths of local files and directories that are never part of the tree, such as a
	// command's own files. Default: none.
	Leave []string
	// LeftOut, if set, is called for each entry that is neither a file nor a directory, and is therefore
	// skipped. Default: it is skipped silently.
	LeftOut func(path string, mode fs.FileMode)
}

// An Entry is a file of a tree.
type Entry struct {
	Name string // below the root, with slashes
	Path string // local path; for an [FS] it is Name
	Size int64
	Time time.Time // modification time
	// Err is why the file, or the directory of this name, can't be read.
	Err error
	// skipped is set if this name exists but is not sent, and neither is anything below it.
	skipped bool
	// vanished is set if this name is skipped because it was removed or replaced after it was listed.
	vanished bool
	info     fs.FileInfo
	// expected is what a listing said about its object.
	expected expectation
}

func (e Entry) size() int64 { return e.Size }

// An expectation is what is known about an object before it is written.
type expectation int

const (
	unknown expectation = iota
	absent
	there
)

// Files yields the files of the source that w selects, in no particular order. It never yields
// unfinished downloads, of this or another process. The error of a file or a directory is in its Entry;
// an error from the root, the context or [Walk.CheckRules] ends the sequence. A file or a directory
// that was removed during the walk has the Size -1.
func (s Source) Files(ctx context.Context, w Walk) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		checked := w
		var err error
		if checked.Rules, err = w.CheckRules(ctx, s, "", nil); err != nil {
			yield(Entry{}, err)
			return
		}
		s.files(ctx, checked)(yield)
	}
}

// files is Files without the check for near misses.
func (s Source) files(ctx context.Context, w Walk) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for e, err := range s.entries(ctx, w, entriesAtOnce) {
			if err == nil && e.skipped && !e.vanished {
				continue
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// entriesAtOnce limits how many entries of a directory are held, and so how many are sorted by name.
// Sorting keeps neighbouring keys together, in the store and in the journal.
const entriesAtOnce = 1 << 14

// sorted, when passed as atOnce, reads each directory completely.
const sorted = -1

// entries yields the files and everything else. If sorted, they come in the byte order of their names;
// then the entries of a directory and its parents are held while they are visited, a few hundred bytes
// each.
func (s Source) entries(ctx context.Context, w Walk, atOnce int) iter.Seq2[Entry, error] {
	return s.selected(ctx, w, w.Rules.in(s), atOnce)
}

// A selector chooses the files and directories of a walk, as [Rules] do.
type selector interface {
	Take(name string) bool
	Enter(folder string) bool
}

// selected is entries, with a selector in place of w.Rules.
func (s Source) selected(ctx context.Context, w Walk, selects selector, atOnce int) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		if err := cmp.Or(w.Rules.checkLocal(), s.check()); err != nil {
			yield(Entry{}, err)
			return
		}
		t := walk{Source: s, Walk: w, selects: selects, ctx: ctx, atOnce: atOnce, yield: yield}
		t.Leave = absolute(w.Leave)
		for _, p := range t.Leave {
			if info, err := os.Stat(p); err == nil {
				t.leave = append(t.leave, info)
			}
		}
		t.folder(child{}, nil)
		if err := ctx.Err(); err != nil && !t.over {
			yield(Entry{}, rules.ExplainLoss(ctx, err))
		}
	}
}

type walk struct {
	Source
	Walk
	selects selector
	ctx     context.Context
	atOnce  int
	leave   []fs.FileInfo // of those in Leave that exist
	yield   func(Entry, error) bool
	over    bool
}

// A child is an entry of a directory.
type child struct {
	name     string
	mode     fs.FileMode // of the target, for a link
	entry    fs.DirEntry
	info     fs.FileInfo // of the target, for a link
	link     bool
	folder   bool
	skipped  bool
	vanished bool
	err      error // why it can't be read
}

// order is the sort key of the entries in one directory, which matches the order of all names in them.
func (c child) order() string {
	if c.folder {
		return c.name + "/"
	}
	return c.name
}

// maxDepth ends a walk in a loop that can't be detected otherwise.
const maxDepth = 512

// folder walks one directory; above are its parents.
func (w *walk) folder(t child, above []fs.FileInfo) {
	open := t.name
	if open == "" {
		open = "."
	}
	f, err := w.fsys.Open(open)
	if err != nil {
		w.failFolder(t, err)
		return
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	dir, ok := f.(fs.ReadDirFile)
	switch {
	case err != nil:
	case w.isLeft(w.path(t.name), info):
		w.leaveOut(t)
		return
	case !ok:
		err = fmt.Errorf("%s can't be listed", w.path(t.name))
	case len(above) > maxDepth:
		err = fmt.Errorf("%s is more than %d directories deep: is there a loop?", w.path(t.name), maxDepth)
	case slices.ContainsFunc(above, func(a fs.FileInfo) bool { return os.SameFile(a, info) }):
		err = fmt.Errorf("%w %s: it leads to a directory that contains it", ErrBadLink, w.path(t.name))
	}
	if err != nil {
		w.fail(t, err)
		return
	}
	above = append(above[:len(above):len(above)], info)
	for !w.stopped() {
		entries, err := dir.ReadDir(w.atOnce)
		children := make([]child, 0, len(entries))
		for _, e := range entries {
			if w.stopped() {
				return
			}
			if t, ok := w.examine(e, t.name); ok {
				children = append(children, t)
			}
		}
		slices.SortFunc(children, func(a, b child) int { return strings.Compare(a.order(), b.order()) })
		for _, t := range children {
			switch {
			case w.stopped():
				return
			case t.folder && !t.skipped:
				w.folder(t, above)
			default:
				w.file(t)
			}
		}
		if err != nil && !errors.Is(err, io.EOF) {
			w.failFolder(t, err)
		}
		if err != nil || w.atOnce <= 0 {
			return
		}
	}
}

// examine finds out what an entry of a directory is, and whether any of it may be selected. It does not
// examine entries that are excluded by name.
func (w *walk) examine(e fs.DirEntry, in string) (t child, ok bool) {
	t = child{name: e.Name(), entry: e, mode: e.Type(), folder: e.IsDir()}
	if in != "" {
		t.name = in + "/" + t.name
	}
	takes := !t.folder && w.selects.Take(t.name)
	enters := (t.folder || t.mode&fs.ModeSymlink != 0) && w.selects.Enter(t.name)
	if !takes && !enters {
		return t, false
	}
	if t.mode&fs.ModeSymlink == 0 {
		t.skipped = isPartIn(w.fsys, t.name) // the temporary file or directory of a killed or running download
		return t, true
	}
	if w.NoFollow {
		t.skipped = true
		return t, true
	}
	t.link = true
	info, err := fs.Stat(w.fsys, t.name)
	switch {
	case err == nil && info.IsDir():
		t.folder = true
		return t, enters
	case err == nil:
		t.info = info
		t.mode = info.Mode()
		return t, takes
	}
	// Even if its own name is not included, the link may stand for a directory of included files.
	if w.isGone(t.name) {
		t.vanished = true
		return t, true
	}
	t.err = fmt.Errorf("%w %s: %w", ErrBadLink, w.path(t.name), cmp.Or(errors.Unwrap(err), err)) // without a PathError's path
	return t, true
}

// file yields a file.
func (w *walk) file(t child) {
	switch {
	case t.vanished:
		w.vanish(t)
		return
	case t.err != nil:
		w.fail(t, t.err)
		return
	case t.skipped:
		w.leaveOut(t)
		return
	}
	info := t.info
	if info == nil {
		var err error
		if info, err = entryInfo(w.fsys, t.name, t.entry); err != nil {
			if errors.Is(err, fs.ErrNotExist) { // removed after the directory was read
				w.found(Entry{Name: t.name, Path: w.path(t.name), Size: -1})
				return
			}
			w.fail(t, err)
			return
		}
	}
	path := w.path(t.name)
	switch {
	case w.isLeft(path, info):
		w.leaveOut(t)
	case info.Mode()&(fs.ModeDir|fs.ModeSymlink) != 0: // it has replaced the listed file
		w.vanish(t)
	case !info.Mode().IsRegular():
		if w.LeftOut != nil {
			w.LeftOut(path, info.Mode())
		}
		w.leaveOut(t)
	default:
		w.found(Entry{Name: t.name, Path: path, Size: info.Size(), Time: info.ModTime(), info: info})
	}
}

// isLeft reports whether Leave covers a file. It compares file identities as well as paths, because a
// link gives the same file another path.
func (w *walk) isLeft(path string, info fs.FileInfo) bool {
	return (w.dir != "" && within(w.Leave, path)) || slices.ContainsFunc(w.leave, func(l fs.FileInfo) bool { return os.SameFile(l, info) })
}

// within reports whether path is one of the absolute paths, or is below one.
func within(paths []string, path string) bool {
	if len(paths) == 0 {
		return false
	}
	const slash = string(filepath.Separator)
	path, _ = filepath.Abs(path) // without a working directory, a relative path can't be opened either
	return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(path+slash, p+slash) })
}

// absolute prepares paths for within: each with its links, and without.
func absolute(paths []string) (all []string) {
	for _, p := range paths {
		if abs, err := fspath.Abs(p); err == nil {
			all = append(all, abs, fspath.Real(p))
		}
	}
	return slices.Compact(all)
}

func (w *walk) leaveOut(t child) { w.found(Entry{Name: t.name, Path: w.path(t.name), skipped: true}) }

func (w *walk) vanish(t child) {
	w.found(Entry{Name: t.name, Path: w.path(t.name), Size: -1, skipped: true, vanished: true})
}

// isGone reports whether a name no longer exists, not even as a broken link.
func (w *walk) isGone(name string) bool {
	_, err := w.lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// failFolder yields a directory that can't be opened or read. One that was removed after it was listed has
// vanished, but a link that has lost its target is an error, since its disk may have been unmounted.
func (w *walk) failFolder(t child, err error) {
	if errors.Is(err, fs.ErrNotExist) && t.name != "" && (!t.link || w.isGone(t.name)) {
		w.vanish(t)
		return
	}
	w.fail(t, err)
}

func (w *walk) fail(t child, err error) {
	w.found(Entry{Name: t.name, Path: w.path(t.name), Err: fmt.Errorf("read the source: %w", err)})
}

func (w *walk) found(e Entry) { w.over = w.over || !w.yield(e, nil) }

func (w *walk) stopped() bool { return w.over || w.ctx.Err() != nil }
