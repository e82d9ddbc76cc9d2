// Package rundir keeps the temporary directory of a run usable for its command: after the command has
// dropped root, and after the temporary files were cleaned.
//
// A command started by root may become any user, so file modes can't distinguish it from other users'
// processes. Only its environment can. Everybody may therefore enter root's directory, but nobody else
// may list it, and its entries have names that can't be guessed. The credentials are kept apart from
// the other files, whose names appear in messages.
package rundir

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/internal/state"
)

// A Dir is the temporary directory of a run. It is safe for concurrent use.
type Dir struct {
	// Notes is a directory that the command may write. Credentials is one that it may only read.
	Notes, Credentials string

	top string

	mu     sync.Mutex
	lock   *flock.Flock // shows that the run is alive
	kept   []*entry     // directories before their contents
	closed bool
}

// An entry is a file or a directory that can be restored.
type entry struct {
	name string
	mode fs.FileMode
	// content is nil for a directory. An open file outlasts its name, and has all changes until then.
	content *os.File
}

// Create creates a directory among the system's temporary files. It removes the credentials that killed runs have left there.
func Create() (*Dir, error) {
	tmp, err := filepath.Abs(os.TempDir()) // the command may change directory
	if err != nil {
		return nil, err
	}
	sweep(tmp)
	top, err := os.MkdirTemp(tmp, topPrefix)
	if err != nil {
		return nil, err
	}
	d := &Dir{top: top, Notes: filepath.Join(top, rand.Text()), Credentials: filepath.Join(top, credentialsPrefix+rand.Text())}
	err = errors.Join(d.hold(), os.Mkdir(d.Notes, 0o700), os.Mkdir(d.Credentials, 0o700), Share(d.Notes), letEnter(d.Credentials), letEnter(top))
	if err != nil {
		d.Remove()
		return nil, err
	}
	return d, nil
}

// mayDrop is set if the command may become another user.
var mayDrop = os.Geteuid() == 0

func letEnter(name string) error {
	if !mayDrop {
		return nil
	}
	return os.Chmod(name, 0o711)
}

// Share lets the command write a file or a directory in [Dir.Notes], whichever user it becomes. A
// directory is sticky, like /tmp, so that the system does not let a link in it mislead root.
func Share(name string) error {
	info, err := os.Stat(name)
	switch {
	case err != nil || !mayDrop:
		return err
	case info.IsDir():
		return os.Chmod(name, 0o777|fs.ModeSticky)
	}
	return os.Chmod(name, 0o666)
}

// MakeReadable lets the command read a file, whichever user it becomes.
func MakeReadable(name string) error {
	if !mayDrop {
		return nil
	}
	return os.Chmod(name, 0o644)
}

// NewSequence creates the file that counts the writes under the run's token, and returns its name.
func (d *Dir) NewSequence() (string, error) {
	name := filepath.Join(d.Notes, "sequence")
	lock := name + ".lock" // otherwise it would be private to its first user
	return name, errors.Join(state.CreateSequence(name), os.WriteFile(lock, nil, 0o600), Share(name), Share(lock))
}

// pollInterval is how often a directory that is kept is checked.
const pollInterval = 100 * time.Millisecond

// Keep restores what is in the directory now whenever it is removed, until [Dir.Remove].
func (d *Dir) Keep() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := filepath.Walk(d.top, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		e := &entry{name: name, mode: info.Mode()}
		if !info.IsDir() {
			e.content, err = os.Open(name)
		}
		d.kept = append(d.kept, e)
		return err
	})
	if err == nil {
		go d.watch()
	}
	return err
}

func (d *Dir) watch() {
	// Restore only at the second check, since a new file would make an rm -r that is still running fail.
	damaged := false
	for open := true; open; {
		time.Sleep(pollInterval)
		d.mu.Lock()
		open = !d.closed
		if damaged {
			_ = d.restore() // the next check retries, and a command that needs a missing file reports it
		}
		damaged = !damaged && len(d.missing()) > 0
		d.mu.Unlock()
	}
}

// Restore restores the directory now, instead of at the next check.
func (d *Dir) Restore() {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.restore() // a command that needs a missing file reports it
}

// missing returns the entries that are gone. The caller holds mu.
func (d *Dir) missing() (gone []*entry) {
	for _, e := range d.kept {
		if _, err := os.Lstat(e.name); errors.Is(err, fs.ErrNotExist) {
			gone = append(gone, e)
		}
	}
	return gone
}

// restore brings back the entries that are gone. The caller holds mu.
func (d *Dir) restore() error {
	gone := d.missing()
	if len(gone) == 0 {
		return nil
	}
	// The directory's name is public, so anybody may have taken it meanwhile.
	if gone[0].name != d.top && !isOurFolder(d.top) {
		return fs.ErrExist
	}
	if err := os.MkdirAll(filepath.Dir(d.top), d.kept[0].mode.Perm()); err != nil {
		return err
	}
	for _, e := range gone {
		err := e.restore(d.top)
		if err == nil && e.name == d.lock.Path() {
			err = d.hold()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restore brings e back. A file is written in the directory tmp first.
func (e *entry) restore(tmp string) error {
	if e.content == nil {
		if err := os.Mkdir(e.name, 0o700); err != nil {
			return err
		}
		return os.Chmod(e.name, e.mode)
	}
	f, err := os.CreateTemp(tmp, "") // nobody may see it half written
	if err != nil {
		return err
	}
	_, err = io.Copy(f, io.NewSectionReader(e.content, 0, math.MaxInt64))
	if err = errors.Join(err, f.Chmod(e.mode)); err == nil {
		err = os.Rename(f.Name(), e.name)
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	former := e.content
	e.content = f
	return former.Close()
}

// Remove removes the directory, and stops restoring it.
func (d *Dir) Remove() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for _, e := range d.kept {
		if e.content != nil {
			_ = e.content.Close()
		}
	}
	d.kept = nil
	_ = d.lock.Close() // Windows removes no open file
	if isOurFolder(d.top) {
		_ = os.RemoveAll(d.top) // it is temporary
	}
}

// restoreTimeout is how long a file's run gets to restore it. The run may have ended instead.
const restoreTimeout = 5 * time.Second

// Sequence is [state.SequenceInFile] for the file of a run. If that is missing, it waits for the run to
// restore it.
func Sequence(name string) func(context.Context) (int64, error) {
	next := state.SequenceInFile(name)
	return func(ctx context.Context) (n int64, err error) {
		for range restoreTimeout / pollInterval {
			if _, err = os.Stat(name); err == nil { // otherwise next would create a lock that only this user can take
				n, err = next(ctx)
			}
			if !errors.Is(err, fs.ErrNotExist) {
				break
			}
			select {
			case <-ctx.Done():
				return 0, ctx.Err()
			case <-time.After(pollInterval):
			}
		}
		return n, err
	}
}
