package state

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/internal/engine"
)

// ErrNoRun means that there is no unfinished run to continue.
var ErrNoRun = errors.New("no unfinished run")

// An OtherRunError means that the unfinished run is a different run. Its text describes the
// difference.
type OtherRunError struct {
	// Token is that run's token.
	Token engine.Token
	text  string
}

// Error implements error.
func (e *OtherRunError) Error() string { return e.text }

// A Run identifies one run of a command over many files. Runs with the same four fields are
// the same run.
type Run struct {
	// Op is the command, Source the directory, Target the URL that it writes to.
	Op, Source, Target string
	// Options are the other options that decide what is written where, by their names on
	// the command line. Options that only decide how, such as the encryption or the part
	// size, must not be among them: they may change when the run is resumed.
	Options map[string]string
}

// options returns a deterministic encoding of the options.
func (r Run) options() string {
	b, err := json.Marshal(r.Options) // sorted by name
	if err != nil {
		panic(err) // strings always encode
	}
	return string(b)
}

// A Journal records for each file of one run whether it was written, and with which sequence and write
// id. If a run was interrupted while a file was being written, the file is written again with the same
// sequence and write id, so that the Guard can detect whether the write was applied. A Journal is safe
// for concurrent use, but not for the same key.
//
// A crash of the process may lose the latest entries, which does no harm. If a file's
// completion entry is lost, the file is written again and found to be already applied. If its
// start entry is lost, the same sequence and write id are computed again, unless the file has
// changed since. That is why [Step.Begin] waits for this entry: only a crash of the machine
// can lose it, and then the changed file is refused as replayed, not written wrongly.
type Journal struct {
	f       *File
	lock    *flock.Flock
	run     storedRun
	id      string
	token   engine.Token
	resumed bool
	// closed is guarded by f.mu. Once it is set, the file may hold another run's journal.
	closed bool
}

// Begin starts the journal of run with token, and discards any journal already in the file, finished or
// not. It is an error if the journal is open, in this process or another.
func (f *File) Begin(run Run, token engine.Token) (*Journal, error) {
	if token.IsZero() {
		return nil, f.failed("begin a journal in", engine.ErrMissingToken)
	}
	j, err := f.lockJournal()
	if err != nil {
		return nil, err
	}
	var id [16]byte
	rand.Read(id[:]) // never fails
	j.run = storedRun{run.Op, run.Source, run.Target, run.options()}
	j.id = string(id[:])
	j.token = token
	err = f.Flush() // pending entries of the previous journal
	if err == nil {
		ctx := context.Background()
		err = f.failed("begin a journal in", f.write(ctx, func(tx *sql.Tx) error {
			if _, err := tx.ExecContext(ctx, "DELETE FROM files; DELETE FROM run"); err != nil {
				return err
			}
			sum := j.run.sum(j.id, token.String(), 0)
			_, err := tx.ExecContext(ctx, "INSERT INTO run VALUES (1, ?, ?, ?, ?, ?, ?, 0, ?)",
				id[:], run.Op, run.Source, run.Target, j.run.options, token.String(), sum[:])
			return err
		}))
	}
	if err != nil {
		j.lock.Close()
		return nil, err
	}
	return j, nil
}

// Resume opens the journal of run, which was started but not finished. If there is none, the
// error is [ErrNoRun]; if it belongs to another run, the error is an [OtherRunError]. An open
// or damaged journal gives a different error.
func (f *File) Resume(run Run) (*Journal, error) {
	j, err := f.lockJournal()
	if err != nil {
		return nil, err
	}
	if err := j.resume(run); err != nil {
		j.lock.Close()
		return nil, f.failed("resume the run in", err)
	}
	return j, nil
}

func (j *Journal) resume(run Run) error {
	var was storedRun
	var id, sum []byte
	var token string
	var finished int64
	err := j.f.r.QueryRow("SELECT id, op, source, target, options, token, finished, sum FROM run").
		Scan(&id, &was.op, &was.source, &was.target, &was.options, &token, &finished, &sum)
	if errors.Is(err, sql.ErrNoRows) {
		return ErrNoRun
	}
	if err != nil {
		return err
	}
	if s := was.sum(string(id), token, finished); string(sum) != string(s[:]) {
		return fmt.Errorf("%w: remove the file, and run it from the start", errDamaged)
	}
	if finished != 0 {
		return ErrNoRun
	}
	if j.token, err = engine.ParseToken(token); err != nil {
		return err
	}
	other := func(format string, args ...any) error {
		return &OtherRunError{j.token, fmt.Sprintf(format, args...)}
	}
	for _, d := range []struct{ what, was, is string }{
		{"the command", was.op, run.Op},
		{"the source", was.source, run.Source},
		{"the target", was.target, run.Target},
	} {
		if d.was != d.is {
			return other("%s was %q in the unfinished run, and is %q now: repeat that run, or delete the file to start over", d.what, d.was, d.is)
		}
	}
	options, err := readOptions(was.options)
	if err != nil {
		return other("the options of the unfinished run can't be read (%v): delete the file to start over", err)
	}
	names := map[string]string{}
	maps.Copy(names, options)
	maps.Copy(names, run.Options)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		w := options[name]
		is := run.Options[name]
		if w != is {
			return other("%s was %q in the unfinished run, and is %q now: use the same options, or delete the file to start over", name, w, is)
		}
	}
	j.run = was
	j.id = string(id)
	j.resumed = true
	return nil
}

// A storedRun is a Run as the file has it. Its checksum covers the options' text, in any format.
type storedRun struct{ op, source, target, options string }

func (r storedRun) sum(id, token string, finished int64) [16]byte {
	return digest("run", id, r.op, r.source, r.target, r.options, token, finished)
}

func (f *File) lockJournal() (*Journal, error) {
	j := &Journal{f: f, lock: flock.New(f.path+".lock", flock.SetPermissions(0o600))}
	got, err := j.lock.TryLock()
	if err == nil && !got {
		err = errors.New("another run has it open: wait for it to finish, or name another file")
	}
	if err != nil {
		j.lock.Close()
		return nil, f.failed("lock the journal of", err)
	}
	return j, nil
}

// Token returns the run's token.
func (j *Journal) Token() engine.Token { return j.token }

// Resumed reports whether the journal continues an earlier run.
func (j *Journal) Resumed() bool { return j.resumed }

// A fileRow is the journal entry for one file.
type fileRow struct {
	size, mtime, sequence int64
	outcome               string
	sum                   [16]byte
}

func (j *Journal) sum(key string, r fileRow) [16]byte {
	return digest("file", j.id, key, r.size, r.mtime, r.sequence, r.outcome)
}

// A Step is the plan for one file.
type Step struct {
	// Outcome is the result of writing the file. It is empty if the file still has to be
	// written, with Sequence and WriteID.
	Outcome  engine.Outcome
	Sequence int64
	WriteID  engine.WriteID

	j     *Journal
	key   string
	row   fileRow
	begun *batch
}

// Plan returns the step for the file that is written to key. size and mtime must be those of the
// content that is sent: read them from the open file, before reading the content. mtime may be any
// value that changes with the content. Plan does not wait for the start entry to be saved, so that
// files can be planned ahead.
//
// Plan returns an error if the entry is damaged, or can't be read or recorded. A closed journal records
// nothing once another run has begun in the file.
func (j *Journal) Plan(key string, size int64, mtime time.Time) (*Step, error) {
	s, inFile, err := j.plan(key, size, mtime)
	if err == nil && !inFile {
		s.begun, err = s.note()
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// Peek is [Journal.Plan] for a file that won't be written: it records nothing.
func (j *Journal) Peek(key string, size int64, mtime time.Time) (*Step, error) {
	s, _, err := j.plan(key, size, mtime)
	return s, err
}

// plan also reports whether the start entry is already in the state file.
func (j *Journal) plan(key string, size int64, mtime time.Time) (s *Step, inFile bool, err error) {
	row, inFile, err := j.noted(key)
	if err != nil {
		return nil, false, j.f.failed("read", err)
	}
	if row.sequence == 0 || row.size != size || row.mtime != mtime.UnixNano() {
		row = fileRow{size: size, mtime: mtime.UnixNano(), sequence: row.sequence + 1}
		inFile = false
	}
	return &Step{
		Outcome: engine.Outcome(row.outcome), Sequence: row.sequence, WriteID: j.writeID(key, row),
		j: j, key: key, row: row,
	}, inFile, nil
}

// writeID is computed, not stored: the same file of the same run has the same id.
func (j *Journal) writeID(key string, r fileRow) engine.WriteID {
	id := engine.WriteID(digest("write id", j.id, key, r.size, r.mtime))
	if id.IsZero() {
		id[0] = 1
	}
	return id
}

// noted returns the entry for key, with a sequence of 0 if there is none, and reports whether
// it is already in the file.
func (j *Journal) noted(key string) (r fileRow, inFile bool, err error) {
	f := j.f
	f.mu.Lock()
	r, ok := f.pending(key)
	f.mu.Unlock()
	if ok && r.sum == j.sum(key, r) { // otherwise j is closed, and the entry is a later run's
		return r, false, nil
	}
	var sum []byte
	err = f.noted.QueryRow([]byte(key)).Scan(&r.size, &r.mtime, &r.sequence, &r.outcome, &sum)
	if errors.Is(err, sql.ErrNoRows) {
		return fileRow{}, false, nil
	}
	if err != nil {
		return fileRow{}, false, err
	}
	if r.sum = j.sum(key, r); string(sum) != string(r.sum[:]) {
		return fileRow{}, false, fmt.Errorf("%w (key %q): remove the file, and run it from the start", errDamaged, key)
	}
	return r, true, nil
}

var errJournalClosed = errors.New("the journal is closed, and a later run has used the file")

func (s *Step) note() (*batch, error) {
	s.row.sum = s.j.sum(s.key, s.row)
	var closed bool
	b, err := s.j.f.add(func(b *batch) {
		if closed = s.j.closed; !closed {
			b.files[s.key] = s.row
		}
	})
	if closed {
		return nil, s.noteLate()
	}
	return b, err
}

// noteLate writes the entry of a closed journal, unless the file has another run by now, or a later entry for the
// key. The journal no longer holds the lock, so one transaction checks and writes.
func (s *Step) noteLate() error {
	f := s.j.f
	if err := f.Flush(); err != nil {
		return err
	}
	ctx := context.Background()
	return f.failed("write to", f.write(ctx, func(tx *sql.Tx) error {
		res, err := tx.ExecContext(ctx, `INSERT OR REPLACE INTO files SELECT ?1, ?2, ?3, ?4, ?5, ?6 FROM run
			WHERE id = ?7 AND NOT EXISTS (SELECT 1 FROM files WHERE key = ?1 AND sequence > ?4)`,
			[]byte(s.key), s.row.size, s.row.mtime, s.row.sequence, s.row.outcome, s.row.sum[:], []byte(s.j.id))
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n > 0 {
			return err
		}
		return errJournalClosed
	}))
}

// Begin waits until the start entry is in the file. Call it before the first request, and send
// nothing if it fails.
func (s *Step) Begin() error {
	if s.begun == nil {
		return nil
	}
	s.j.f.mu.Lock()
	s.begun.hasten()
	s.j.f.mu.Unlock()
	<-s.begun.done
	return s.begun.err
}

// Done records the result of a successful write. It waits only if the journal is closed, and then
// drops the result if another run has begun in the file.
func (s *Step) Done(o engine.Outcome) error {
	s.row.outcome = string(o)
	if _, err := s.note(); !errors.Is(err, errJournalClosed) {
		return err
	}
	return nil
}

// Finish records that the run is complete, so that it can't be resumed, and closes the
// journal.
func (j *Journal) Finish() error {
	err := j.flushLast()
	if err == nil {
		ctx := context.Background()
		err = j.f.failed("write to", j.f.write(ctx, func(tx *sql.Tx) error {
			sum := j.run.sum(j.id, j.token.String(), 1)
			_, err := tx.ExecContext(ctx, "UPDATE run SET finished = 1, sum = ? WHERE id = ?", sum[:], []byte(j.id))
			return err
		}))
	}
	return errors.Join(err, j.lock.Close())
}

// Close closes the journal, which can be resumed; all entries are then in the file. Closing
// twice is not an error.
func (j *Journal) Close() error {
	return errors.Join(j.flushLast(), j.lock.Close())
}

// flushLast accepts no further entries, and returns when the earlier ones are in the file.
func (j *Journal) flushLast() error {
	j.f.mu.Lock()
	j.closed = true
	j.f.mu.Unlock()
	return j.f.Flush()
}
