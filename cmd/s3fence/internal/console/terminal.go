package console

import (
	"io"
	"os"
	"sync/atomic"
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
	fi := fileOf(w)
	return fi != nil && fi.Mode()&os.ModeCharDevice != 0
}

// SameFile reports whether two streams have one reader, as after 2>&1.
func SameFile(a, b io.Writer) bool { return os.SameFile(fileOf(a), fileOf(b)) }

// fileOf returns the file that w writes to, or nil.
func fileOf(w io.Writer) os.FileInfo {
	if s, ok := w.(screen); ok {
		w = s.w
	}
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	fi, _ := f.Stat() // it is nil after an error
	return fi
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
