package dirsync

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/s3fence/s3fence/internal/base/borrow"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Source is a tree of files to upload. [Dir] returns one.
type Source struct {
	fsys fs.FS
	dir  string // the local directory, if any
}

// Dir returns the Source for the tree in a local directory. Symbolic links in it are followed wherever
// they lead, unless [Walk.NoFollow] is set. An empty path is invalid; the working directory is ".".
func Dir(path string) Source {
	if path == "" {
		return Source{}
	}
	path = fspath.Resolve(path)
	return Source{dirFS(path), path}
}

// path is the name of a file in messages.
func (s Source) path(name string) string {
	if s.dir == "" {
		return name
	}
	return filepath.Join(s.dir, filepath.FromSlash(name))
}

// lstat describes a name of the tree without following a link.
func (s Source) lstat(name string) (fs.FileInfo, error) {
	if s.dir != "" {
		return os.Lstat(s.path(name))
	}
	return fs.Lstat(s.fsys, name)
}

// check returns an error if the source is not a readable directory.
func (s Source) check() error {
	if s.fsys == nil {
		return fmt.Errorf("%w: the source names no directory", engine.ErrInvalid)
	}
	switch fi, err := fs.Stat(s.fsys, "."); {
	case err != nil:
		return fmt.Errorf("read the source: %w", err)
	case !fi.IsDir():
		return fmt.Errorf("%w: the source %s is not a directory", engine.ErrInvalid, s.path("."))
	}
	return nil
}

// checkSame returns an error if the source, which w watches, is no longer the same directory, for example
// because its disk was unmounted.
func (s Source) checkSame(w fspath.Watch) error {
	if w.Check() == nil {
		return nil
	}
	return fmt.Errorf("%s %w: it %w, so the upload may be incomplete", s.dir, ErrChanged, fspath.ErrReplaced)
}

// dirFS is an [os.DirFS] whose errors have the full path, and which accepts any name that the
// operating system does.
type dirFS string

func (d dirFS) path(name string) string {
	if name == "." { // Join would turn missing/../out into out
		return string(d)
	}
	return filepath.Join(string(d), filepath.FromSlash(name))
}

// Open implements fs.FS.
func (d dirFS) Open(name string) (fs.File, error) {
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, err // not a nil *os.File
	}
	return f, nil
}

// Stat implements fs.StatFS.
func (d dirFS) Stat(name string) (fs.FileInfo, error) { return os.Stat(d.path(name)) }

// A File is a file opened for upload.
type File struct {
	name, path  string
	f           fs.File
	at          io.ReaderAt // nil for a stream
	r           io.Reader   // the stream
	size        int64       // when it was opened; for a stream, only what the file system claimed
	time        time.Time
	fingerprint time.Time
	failed      atomic.Bool // a read failed
	taken       atomic.Bool // a Put is using the stream, or has consumed some of it
	changed     atomic.Bool // a check found a change, which forbids the write
}

// OpenFile opens a local file. For a directory, it returns an error that wraps [engine.ErrInvalid].
func OpenFile(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	return newFile(f, filepath.ToSlash(path), path)
}

// open opens a file of the tree.
func (s Source) open(name string) (*File, error) {
	f, err := s.fsys.Open(name)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	return newFile(f, name, s.path(name))
}

func newFile(f fs.File, name, path string) (*File, error) {
	fi, err := f.Stat()
	if err == nil && fi.IsDir() {
		err = fmt.Errorf("%w: %s is a directory", engine.ErrInvalid, path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	file := &File{name: name, path: path, f: f, r: f, size: -1}
	if !fi.Mode().IsRegular() {
		return file, nil
	}
	file.size = fi.Size()
	file.time = fi.ModTime()
	file.fingerprint = fingerprint(withInode(f, fi))
	at, ok := f.(io.ReaderAt)
	if !ok {
		return file, nil
	}
	if fi.Size() == 0 { // files in /proc and the like have size 0 until they are read
		var b [1]byte
		if n, _ := f.Read(b[:]); n > 0 && claimsEmpty(f) {
			file.r = io.MultiReader(bytes.NewReader(b[:]), f)
			return file, nil
		}
	}
	file.at = at
	return file, nil
}

// claimsEmpty reports whether the size of a file that has content is still 0. Otherwise a writer has just begun.
func claimsEmpty(f fs.File) bool {
	fi, err := f.Stat()
	return err == nil && fi.Size() == 0
}

// Size returns the file's size, or -1 if the size is unknown until the file has been read.
func (f *File) Size() int64 {
	if f.at == nil {
		return -1
	}
	return f.size
}

// ModTime returns the file's modification time.
func (f *File) ModTime() time.Time { return f.time }

// Path returns the name of the file as it appears in messages.
func (f *File) Path() string { return f.path }

// ReaderAt returns a random-access reader for the file, or nil if the file is a stream.
func (f *File) ReaderAt() io.ReaderAt { return f.at }

// Close implements io.Closer.
func (f *File) Close() error { return f.f.Close() }

// Put uploads the file. If o has no content type, the file's extension decides, or else the key's. progress, if
// not nil, is called concurrently with the number of bytes read. Bytes that are read again are not counted again. A
// failed read returns [ErrUnreadable]. Other errors come from [engine.Guard.Put].
//
// If the file changes or grows after it was opened, Put returns [ErrBeingWritten]. It then writes nothing, unless the
// change came during the request that commits the object. In that case the error is also [ErrOutdated].
//
// A stream can be read only once. If an earlier Put has read from it, a Put that needs the content fails with
// [engine.ErrInvalid].
func (f *File) Put(ctx context.Context, g *engine.Guard, tok engine.Token, key string, progress func(n int64), o engine.PutOptions) (engine.Result, error) {
	if o.ContentType == "" {
		o.ContentType = cmp.Or(s3text.DecodedType(f.name, o.ContentEncoding), s3text.DecodedType(key, o.ContentEncoding))
	}
	if f.at == nil {
		return f.putStream(ctx, g, tok, key, progress, o)
	}
	sent := io.NewSectionReader(Counted(unchanging{f}, f.size, progress), 0, f.size)
	res, err := g.Put(ctx, tok, key, engine.ReaderAt(engine.NewCRCReader(sent, nil, f.checkSent()), f.size), &o)
	switch {
	case f.changed.Load() && err != nil && !errors.Is(err, engine.ErrOutcomeUnknown):
		return res, fmt.Errorf("%s %w; nothing was written", f.path, ErrBeingWritten)
	case f.failed.Load():
		return res, f.unreadable(err)
	case o.DryRun || !errors.Is(f.Unchanged(), ErrChanged):
	case err == nil:
		return res, fmt.Errorf("%s %w: %s %w", f.path, ErrBeingWritten, res.URL, ErrOutdated)
	case errors.Is(err, engine.ErrRejected): // the store may have found a wrong checksum
		return res, fmt.Errorf("%w: %s %w", err, f.path, ErrBeingWritten)
	}
	return res, err
}

func (f *File) unreadable(err error) error {
	if err == nil || !f.failed.Load() {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnreadable, err)
}

// Unchanged returns [ErrChanged] if the file has changed since it was opened.
func (f *File) Unchanged() error {
	if f.at == nil {
		return nil
	}
	fi, err := f.f.Stat()
	if err == nil && (fi.Size() != f.size || !fi.ModTime().Equal(f.time)) {
		err = fmt.Errorf("%s %w", f.path, ErrChanged)
	}
	return err
}

// watched reads a file, and records whether a read failed.
type watched struct{ f *File }

// ReadAt implements io.ReaderAt.
func (w watched) ReadAt(b []byte, off int64) (int, error) {
	n, err := w.f.at.ReadAt(b, off)
	if err != nil && err != io.EOF {
		w.f.failed.Store(true)
	}
	return n, err
}

// putStream is [File.Put] for a stream.
func (f *File) putStream(ctx context.Context, g *engine.Guard, tok engine.Token, key string, progress func(n int64), o engine.PutOptions) (engine.Result, error) {
	if f.taken.Swap(true) { // a dry run still succeeds
		return g.PutStream(ctx, tok, key, takenStream(f.path), &o)
	}
	r := borrow.New(f.r, progress)
	res, err := g.PutStream(ctx, tok, key, streamed{f: f, r: r}, &o)
	err = r.Return(ctx, f.unreadable(err))
	f.taken.Store(r.Consumed())
	return res, err
}

// streamed is the equivalent of watched for a stream.
type streamed struct {
	borrow.Managed

	f *File
	r io.Reader
}

// Read implements io.Reader.
func (s streamed) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && err != io.EOF {
		s.f.failed.Store(true)
	}
	return n, err
}

// A takenStream is the path of a stream that another Put has read from.
type takenStream string

// Read implements io.Reader.
func (s takenStream) Read([]byte) (int, error) {
	return 0, fmt.Errorf("%w: %s is a stream, and another Put has read from it: open it again", engine.ErrInvalid, string(s))
}
