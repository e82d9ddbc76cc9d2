// Package nested lets the s3fence commands inside a run notify it of their writes, which its gateway
// does not see. They leave notes in the run's private directory.
package nested

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/rundir"
	"github.com/s3fence/s3fence/internal/base/storefault"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/storecheck"
)

// A Run is the private directory of a run, or "" outside of one. A note for it goes to the runs around it too.
type Run string

// The names of the notes.
const (
	outer  = "outer" // has the directories of the surrounding runs
	wrote  = "wrote"
	synced = "wrote-sync"
	tried  = "claimed" // the name that the commands of earlier builds write
	looked = "looked"
	inner  = "inner" // another run has started inside this one
	// lost is appended to the name from [late] for a write that found the scope's fence missing or behind an object.
	lost = "-lost"
	// changed is appended to that name for a write to a store that has changed since its store test.
	changed = "-changed"
)

func late(tok engine.Token) string {
	return fmt.Sprintf("late-%.8x", sha256.Sum256([]byte(tok.String())))
}

func (r Run) file(name string) string { return filepath.Join(string(r), name) }

// A note is an empty file. One that [Run.Open] prepares holds notYet until the note is set.
var notYet = []byte("not yet\n")

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func (r Run) noted(name string) bool {
	info, err := os.Stat(r.file(name))
	return err == nil && info.Size() == 0
}

// Open prepares the directory before the run's command starts. other is the run whose command has
// started this one, if any. Files that several commands change are created now, since the commands may
// run as different users, and since only what exists now is restored if the directory is cleaned.
func (r Run) Open(other Run, tokens ...engine.Token) error {
	other.note(inner)
	text, _ := json.Marshal(other.withOuter()) // they are strings
	errs := []error{
		os.WriteFile(r.file(outer), text, 0o600), rundir.MakeReadable(r.file(outer)),
		os.Mkdir(r.file(refusalsFolder), 0o700), rundir.Share(r.file(refusalsFolder)),
	}
	notes := []string{wrote, synced, tried, looked}
	counters := []string{allRefusals, unnamed, notesMade, notesSettled, writesEnded, writesInterrupted}
	for _, tok := range tokens {
		notes = append(notes, late(tok), late(tok)+lost, late(tok)+changed)
		counters = append(counters, writing.file(tok), Uploading.file(tok), Connected.file(tok))
	}
	for _, note := range notes {
		errs = append(errs, os.WriteFile(r.file(note), notYet, 0o600), rundir.Share(r.file(note)))
	}
	for _, name := range counters {
		errs = append(errs, os.WriteFile(r.file(name), nil, 0o600), rundir.Share(r.file(name)))
	}
	return errors.Join(errs...)
}

// IsNested reports whether there is a run around r, or has been one inside it.
func (r Run) IsNested() bool { return len(r.withOuter()) > 1 || exists(r.file(inner)) }

// withOuter returns r and the runs around it.
func (r Run) withOuter() []Run {
	if r == "" {
		return nil
	}
	var runs []Run
	if text, err := os.ReadFile(r.file(outer)); err == nil {
		_ = json.Unmarshal(text, &runs) // Open has written it before the command began
	}
	return append(runs, r)
}

func (r Run) note(name string) {
	for _, run := range r.withOuter() {
		_ = os.WriteFile(run.file(name), nil, 0o600) // the run may have ended
	}
}

// Observer returns the observer for the guards of a command in the run, nil outside of one. store returns
// the command's store.
func (r Run) Observer(store func() Store) engine.Observer {
	if r == "" {
		return nil
	}
	return observer{r, r.withOuter(), sync.OnceValue(store), sync.OnceFunc(func() { r.note(wrote) })}
}

type observer struct {
	run   Run
	all   []Run
	store func() Store
	wrote func()
}

// Begin implements engine.Observer.
func (o observer) Begin(ctx context.Context, op engine.Operation) (context.Context, func(engine.Completion)) {
	writes := op.URL != "" && op.Op != engine.OpClaim
	end := func() {}
	if writes {
		end = o.run.BeginWrite(ctx, op.Token)
	}
	return ctx, func(c engine.Completion) {
		defer end()
		switch {
		case c.Err == nil && writes:
			o.wrote()
			for _, run := range o.all {
				run.Forgive(o.store(), op.URL)
				run.noteWriteAt(op.URL)
				if op.Op == engine.OpPut || op.Op == engine.OpDelete {
					run.noteFallback(o.store(), op.URL)
				}
			}
		case errors.Is(c.Err, engine.ErrStale) && c.Held != nil && c.Held.Number > op.Token.Number():
			o.run.NoteLate(op.Token)
		case errors.Is(c.Err, engine.ErrFenceLost) && !engine.OfWorkers(op.Token):
			o.run.note(late(op.Token) + lost)
		case storecheck.IsFault(c.Err):
			o.run.note(late(op.Token) + changed)
		}
	}
}

// NoteLate tells the run with this token that its scope has a newer owner.
func (r Run) NoteLate(tok engine.Token) { r.note(late(tok)) }

// Wrote reports whether a command in the run has made a guarded write.
func (r Run) Wrote() bool { return r.noted(wrote) }

// NoteSync tells the run of a guarded sync, which may have had nothing to write.
func (r Run) NoteSync() { r.note(synced) }

// Synced reports whether a command in the run has called [Run.NoteSync].
func (r Run) Synced() bool { return r.noted(synced) }

// NoteAttempt tells the run of a claim, or of a command that writes, even if it had nothing to write.
func (r Run) NoteAttempt() { r.note(tried) }

// Attempted reports whether a command in the run has called [Run.NoteAttempt].
func (r Run) Attempted() bool { return r.noted(tried) }

// NoteLook tells the run of a command that has read a listing or metadata.
func (r Run) NoteLook() { r.note(looked) }

// Looked reports whether a command in the run has called [Run.NoteLook].
func (r Run) Looked() bool { return r.noted(looked) }

// Late returns [engine.ErrStale] if a newer owner has made a command's write under tok fail,
// [engine.ErrStoreUnsafe] if a change of the store has, and [engine.ErrFenceLost] if the fence of its
// exclusive scope was missing or had a lower number than an object.
func (r Run) Late(tok engine.Token) error {
	if r.noted(late(tok)) {
		return fmt.Errorf("%w %s: a write of the command was refused, because scope %s has a newer owner", engine.ErrStale, tok.Label(), tok.Scope())
	}
	if r.noted(late(tok) + changed) {
		err := fmt.Errorf("%w: a write of the command was refused, because the store no longer honours conditions", engine.ErrStoreUnsafe)
		return engine.WithCures(err, engine.Fix(storefault.Races))
	}
	if r.noted(late(tok) + lost) {
		return fmt.Errorf("%w: a write of the command was refused, because the fence of scope %s is missing or below an object", engine.ErrFenceLost, tok.Scope())
	}
	return nil
}

// AwaitLate returns the first error of [Run.Late], or nil when ctx ends.
func (r Run) AwaitLate(ctx context.Context, tok engine.Token) (err error) {
	const interval = 500 * time.Millisecond
	// A note is reported one poll after it is found, so that a run that has just resumed first notices
	// that its lease is lost.
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
		}
		if err != nil {
			return err
		}
		err = r.Late(tok)
	}
}
