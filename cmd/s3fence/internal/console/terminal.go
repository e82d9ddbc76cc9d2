package console

import (
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/term"
)

// A Terminal shows progress and waits between the lines of a command's output. A nil Terminal
// shows nothing.
type Terminal struct {
	w     io.Writer
	shown atomic.Pointer[Progress]
	waits countdown
}

// Watch returns the Terminal of standard error, or nil if that is not one. It replaces the streams,
// so that their lines don't mix with the progress.
func Watch(stdout, stderr *io.Writer) *Terminal {
	if !IsTerminal(*stderr) {
		return nil
	}
	t := &Terminal{w: *stderr}
	*stderr = (screen{t, *stderr})
	if IsTerminal(*stdout) {
		*stdout = screen{t, *stdout}
	}
	return t
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f := fileOf(w)
	if f == nil {
		return false
	}
	conn, err := f.SyscallConn() // unlike Fd, it leaves the file's mode as it is
	if err != nil {
		return false
	}
	is := false
	err = conn.Control(func(fd uintptr) { is = term.IsTerminal(int(fd)) })
	return is && err == nil
}

// SameFile reports whether two streams have one reader, as after 2>&1.
func SameFile(a, b io.Writer) bool {
	first, _ := fileOf(a).Stat() // it is nil after an error, also for a nil file
	second, _ := fileOf(b).Stat()
	return os.SameFile(first, second)
}

// fileOf returns the file that w writes to, or nil.
func fileOf(w io.Writer) *os.File {
	if s, ok := w.(screen); ok {
		w = s.w
	}
	f, _ := w.(*os.File)
	return f
}

// Progress starts to show progress.
func (t *Terminal) Progress(doing string, total int64, u Unit) *Progress {
	if t == nil {
		return nil
	}
	p := newProgress(t.w, doing, total, u)
	p.terminal = t
	t.shown.Store(p)
	return p
}

// Clear ends the progress that is shown.
func (t *Terminal) Clear() {
	if t != nil {
		t.shown.Load().End()
	}
}

// A screen is a stream whose terminal may also show progress.
type screen struct {
	terminal *Terminal
	w        io.Writer
}

// Write implements [io.Writer].
func (s screen) Write(b []byte) (int, error) { return s.terminal.shown.Load().write(s.w, b) }
