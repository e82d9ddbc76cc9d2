package uploads

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/base/fspath"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
	"github.com/s3fence/s3fence/localstack"
)

// stateFlags name the files that keep a command's state from run to run.
type stateFlags struct {
	state, resume string
}

func (s *stateFlags) addStateFlags(f *pflag.FlagSet) {
	f.StringVar(&s.state, "state", "",
		"cache the objects' ETags in `FILE`; in a shared scope with unique ETags, the next run then needs only one request for each write")
	f.StringVar(&s.resume, "resume", "", "with -r: resume the unfinished upload recorded in `FILE`, if there is one; can be the same file as --state")
}

// openState opens the files and returns the one with the journal, or nil. They are
// closed when the command ends. A dry run does without a file that it would have to create.
func (u *Uploader) openState(l stateFlags, dryRun bool) (*state.File, error) {
	open := func(path string, closed func(*state.File, error) error) (*state.File, error) {
		if err := cli.NotURL(path); err != nil {
			return nil, err
		}
		if _, err := os.Stat(path); dryRun && errors.Is(err, fs.ErrNotExist) && cli.IsDir(filepath.Dir(fspath.Resolve(path))) {
			return nil, nil
		}
		f, err := state.Open(path)
		if err == nil {
			u.proc.AtExit(func() error { return closed(f, f.Close()) })
		}
		return f, err
	}
	journal := func(_ *state.File, err error) error {
		if errors.Is(err, state.ErrGivenUp) {
			return nil // already reported at the end of the run
		}
		return err
	}
	memory := func(f *state.File, err error) error {
		// It is only a cache: the writes themselves may have succeeded.
		if err != nil && !f.Reported() {
			u.out.Log.Warn("the state file was not updated, so the next run takes more requests", "error", err)
		}
		return nil
	}
	var err error
	same := l.resume != "" && l.state != "" && samePath(l.resume, l.state)
	if l.state != "" {
		if same {
			memory = journal
		}
		if u.stores.Remembered, err = open(l.state, memory); err != nil {
			return nil, err
		}
	}
	switch {
	case l.resume == "":
		return nil, nil
	case same:
		return u.stores.Remembered, nil
	}
	return open(l.resume, journal)
}

// ownPaths returns the paths that are excluded from every tree: the embedded store, the
// files that the flags name, and their companion files while they are open.
func (u *Uploader) ownPaths(l stateFlags) (all []string, err error) {
	dir, err := u.settings.LocalDir()
	if err != nil {
		return nil, err
	}
	if dir != "" {
		all = localstack.Paths(dir)
	}
	for _, name := range []string{l.state, l.resume} {
		if name == "" {
			continue
		}
		abs, err := fspath.Abs(name)
		if err != nil {
			return nil, err
		}
		for _, suffix := range []string{"", "-wal", "-shm", "-journal", ".lock"} {
			all = append(all, abs+suffix)
		}
	}
	return all, nil
}

func samePath(a, b string) bool { return fspath.Real(a) == fspath.Real(b) }

// begin opens the journal of a run in file (--resume), and returns the token to write
// with: the unfinished run's token, or the one that take returns. Without a file there is
// no journal.
func (u *Uploader) begin(
	ctx context.Context, file *state.File, p putFlags, run state.Run, take func() (heldToken, error),
) (who heldToken, j *state.Journal, err error) {
	if s := u.scopes.Current; file != nil && s != nil && s.ForWorkers() {
		u.out.Log.WarnContext(ctx, "a scope for workers needs a new token for each run, so all files are written again", "file", p.resume)
		file = nil
	}
	if file == nil {
		who, err = take()
		return who, nil, err
	}
	b := dirsync.BeginOptions{
		File: file, Run: run, DryRun: p.DryRun,
		Counter: func(ctx context.Context) (dirsync.Counter, error) { return u.scopes.Site().ProvenIssuer(ctx) },
		Take: func(context.Context) (_ engine.Token, err error) {
			who, err = take()
			return who.tok, err
		},
	}
	switch c := u.scopes.Choice; {
	case c.HasToken():
		b.Token, err = c.Token()
	case c.Scope != "" && c.BringsNumber(c.Scope): // only the run of this number continues
		b.Token, err = c.Number.Token(c.Scope, u.scopes.Site().Home)
	default:
		b.Scope = c.Scope
	}
	if err != nil {
		return who, nil, err
	}
	tok, j, why, err := dirsync.Begin(ctx, b)
	who.tok = tok
	if why != "" {
		u.out.Log.WarnContext(ctx, why+", so all files are written again", "file", p.resume)
	}
	return who, j, err
}

// endJournal closes the journal of a run, if there is one.
func (u *Uploader) endJournal(ctx context.Context, j *state.Journal, t *cli.Tally, file string) error {
	e := dirsync.EndOptions{Err: errors.Join(t.Reasons(), ctx.Err()), DryRun: t.DryRun, TokenGiven: u.scopes.Choice.HasToken()}
	abandoned, err := dirsync.End(j, e)
	if abandoned {
		u.out.Log.WarnContext(ctx, "the token was refused, so the next run takes a fresh one and writes all files again", "file", file, "token", j.Token().Number())
	}
	return err
}
