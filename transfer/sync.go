package transfer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/guard/state"
	"github.com/s3fence/s3fence/internal/s3text"
)

// Outcomes of a mirror besides those of uploads and downloads. Deletions are
// [guard.Removed].
const (
	// Unchanged: the destination already has it, and nothing was sent.
	Unchanged guard.Outcome = "unchanged"
	// Kept: the source does not have it, but it was not deleted. Why has the reason:
	// [guard.ErrUnfenced], [guard.ErrScopeMismatch], or [guard.ErrPreconditionFailed] if
	// it changed after it was listed.
	Kept guard.Outcome = "kept"
)

// Errors that end a mirror before any deletion.
var (
	// ErrEmptySource: with Delete, the source has no file that the rules include.
	ErrEmptySource = errors.New("the source is empty")
	// ErrTooManyDeletions: there would be more than MaxDelete deletions.
	ErrTooManyDeletions = errors.New("too many deletions")
	// ErrNotDeleted: not everything was sent, so nothing was deleted. It comes after the
	// errors for the files that were not sent.
	ErrNotDeleted = errors.New("nothing was deleted, since not everything was transferred")
)

// ErrOutdated means that a file changed, but not in size, just as its upload ended. Its object
// has the earlier bytes. The next run sends the file, unless it has SizeOnly. It comes with
// [ErrChanged].
var ErrOutdated = errors.New("has the earlier bytes")

// A DeletionsError is [ErrTooManyDeletions] with the numbers.
type DeletionsError struct {
	// Would is how many deletions there would be, Most how many are allowed.
	Would, Most int
}

// Error says how many deletions there would be.
func (e *DeletionsError) Error() string {
	return fmt.Sprintf("%v: %d, and the limit is %d; nothing was deleted", ErrTooManyDeletions, e.Would, e.Most)
}

// Unwrap returns ErrTooManyDeletions.
func (e *DeletionsError) Unwrap() error { return ErrTooManyDeletions }

// NoDeletions is a [SyncOptions.MaxDelete] that allows no deletions.
const NoDeletions = -1

// SyncOptions say what counts as unchanged, and what to delete. The zero value of each
// field means its default.
type SyncOptions struct {
	// Checksum compares the bytes of every file that has the size of its object, whatever Mirror
	// remembers. It reads the file and takes one request for the store's checksum, or none if the
	// ETag is the MD5 of the bytes. If the store keeps no checksum, a download fetches the
	// object. Default: see [SyncUp] and [SyncDown].
	Checksum bool
	// SizeOnly compares only the sizes. Default: the bytes are compared too.
	SizeOnly bool
	// Mirror remembers which files and objects had the same bytes, so that unchanged files need
	// not be read. It must belong to this folder and bucket. Default: none.
	Mirror *state.Mirror
	// Delete deletes what the source does not have, after everything was sent without an
	// error: with a tombstone in a shared scope, permanently elsewhere. Files that Rules
	// exclude stay; see also [Rules.FromFile]. Default: nothing is deleted.
	Delete bool
	// MaxDelete is how many deletions are allowed. If there would be more, nothing is
	// deleted. Default: any number. [NoDeletions] allows none.
	MaxDelete int
	// AllowEmptySource lets Delete delete everything if the source is empty. Default:
	// [ErrEmptySource], since the disk may not be mounted.
	AllowEmptySource bool
}

// validate refuses options and rules that no mirror can follow.
func (o SyncOptions) validate(rules Rules) error {
	if o.Checksum && o.SizeOnly {
		return fmt.Errorf("%w: Checksum and SizeOnly are mutually exclusive", guard.ErrInvalid)
	}
	return rules.checkLocal()
}

// tooMany returns an error if n deletions are too many.
func (o SyncOptions) tooMany(n int) error {
	if most := max(o.MaxDelete, 0); o.MaxDelete != 0 && n > most {
		return &DeletionsError{Would: n, Most: most}
	}
	return nil
}

// compared precedes the ETag in a Mirror's entries. An entry without it, from an earlier release,
// may rest on times alone, and is ignored.
const compared = "="

// recalled compares with what was remembered. known is false if nothing was.
func (o SyncOptions) recalled(key string, file fs.FileInfo, stamp func(fs.FileInfo) time.Time, etag string) (same, known bool) {
	if o.Mirror == nil || o.Checksum {
		return false, false
	}
	m, _ := o.Mirror.Recall(key)
	was, known := strings.CutPrefix(m.ETag, compared)
	return known && was == s3text.Unquote(etag) && m.Size == file.Size() && m.Time.Equal(stamp(file)), known
}

func (o SyncOptions) remember(key string, size int64, stamp time.Time, etag string) {
	if o.Mirror != nil && etag != "" && !stamp.IsZero() {
		o.Mirror.Remember(key, state.Mirrored{Size: size, Time: stamp, ETag: compared + s3text.Unquote(etag)})
	}
}

// A listed is an object as it was listed.
type listed struct{ key, etag string }

// candidates are the objects to delete, at about fifty bytes each. For each key, it stores
// only what differs from the previous key.
type candidates struct {
	b    []byte
	last string
	n    int
}

func (c *candidates) add(l listed) {
	shared := 0
	for shared < min(len(c.last), len(l.key)) && c.last[shared] == l.key[shared] {
		shared++
	}
	c.b = binary.AppendUvarint(c.b, uint64(shared))
	for _, s := range []string{l.key[shared:], l.etag} {
		c.b = binary.AppendUvarint(c.b, uint64(len(s)))
		c.b = append(c.b, s...)
	}
	c.last = l.key
	c.n++
}

// all yields them in the order in which they were added.
func (c *candidates) all(yield func(listed) bool) {
	b := c.b
	last := ""
	number := func() int {
		n, size := binary.Uvarint(b)
		b = b[size:]
		return int(n)
	}
	text := func() string {
		n := number()
		s := string(b[:n])
		b = b[n:]
		return s
	}
	for len(b) > 0 {
		shared := number()
		last = last[:shared] + text()
		if !yield(listed{last, text()}) {
			return
		}
	}
}
