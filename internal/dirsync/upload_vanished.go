package dirsync

import (
	"errors"
	"fmt"
	"sync"
)

// ErrVanished ends an upload in which a file or directory had the outcome [Vanished]. It may have been renamed, and so be
// uploaded under neither name. The error also matches [ErrUnreadable].
var ErrVanished = errors.New("vanished before it could be read")

// vanishedFiles counts the files and directories that vanish during an upload. It is safe for concurrent use.
type vanishedFiles struct {
	mu    sync.Mutex
	n     int
	first Result
}

func (v *vanishedFiles) add(r Result) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.n == 0 || r.Nth < v.first.Nth {
		v.first = r
	}
	v.n++
}

// err returns the error that ends the upload, or nil if nothing has vanished.
func (v *vanishedFiles) err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.n == 0 {
		return nil
	}
	return unreadableError{fmt.Errorf("%s %w, so the upload is incomplete; files and directories that vanished: %d", v.first.File, ErrVanished, v.n)}
}
