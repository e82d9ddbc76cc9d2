package cli

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/base/usage"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// NoteError tells the surrounding runs of an error that the command reports, if their gateways would
// have counted it as a refusal. The failure of the command's own precondition does not count.
func (rep *Reporter) NoteError(err error) {
	run := rep.settings.Env.Run
	if replaced, ok := errors.AsType[owner.ReplacedError](err); ok {
		run.NoteLate(replaced.Token)
	}
	url := rep.proc.destination()
	counts := IsRefusal(err) || errors.As(err, new(awsenv.OtherStoreError))
	if run == "" || url == "" || !counts || errors.Is(err, engine.ErrExists) {
		return
	}
	f := NewFailure(err)
	note := nested.Refusal{URL: url, Operation: CommandName(rep.proc.Cmd.Command), Code: f.Reason, Error: rep.out.withURLs(f.Error)}
	// An error about a prefix or a fence applies to the whole command. So does every error of a publish,
	// since a retry writes different keys.
	r, ok := errors.AsType[*engine.Refusal](err)
	if ok && rep.proc.Cmd.Traits.Shape != traits.Dataset && s3text.IsURL(r.URL) && !strings.HasSuffix(r.URL, "/") && !engine.IsOwn(r.URL) {
		note.URL = r.URL
	}
	run.NoteRefusal(rep.stores.NotedStore(), note)
}

// NoteLook tells the surrounding runs that the command reads a listing or metadata.
func (rep *Reporter) NoteLook() { rep.settings.Env.Run.NoteLook() }

// NoteEnd tells the surrounding runs how the command has ended.
func (rep *Reporter) NoteEnd(err error) {
	url := rep.proc.destination()
	if url != "" {
		rep.settings.Env.Run.NoteAttempt()
	}
	switch {
	case rep.settings.Env.Run == "":
	case err == nil && url != "":
		rep.settings.Env.Run.NoteSuccess(rep.stores.NotedStore(), CommandName(rep.proc.Cmd.Command), url)
	case err != nil && !IsReported(err): // that was noted when it was reported
		rep.NoteError(err)
	}
}

// HintEndedRun prints a hint after the error of a command that has the variables of a run which seems to
// have ended. A daemon that the run's job has started, such as tmux, passes them on for as long as it
// lives.
func (rep *Reporter) HintEndedRun(err error) []string {
	notes := string(rep.settings.Env.Run)
	if notes == "" || onlyClosed(err) || errors.Is(err, usage.Err) {
		return nil
	}
	_, missing := os.Stat(notes)
	// A run that was killed leaves its directory behind.
	joinedTooLate := errors.Is(err, engine.ErrStale) && !rep.scopes.Choice.Joined.IsZero() && rep.proc.Cmd.Traits.Hosts == traits.Child
	if !errors.Is(missing, fs.ErrNotExist) && !joinedTooLate {
		return nil
	}
	names := owner.RunVariables
	isGone := func(name string) bool { return strings.HasPrefix(rep.settings.Env.awsFiles[name], filepath.Dir(notes)) }
	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if isGone(name) {
			names += " " + name
		}
	}
	if isGone("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
		names += " AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE AWS_CONTAINER_AUTHORIZATION_TOKEN AWS_CONTAINER_CREDENTIALS_FULL_URI"
	}
	if names == owner.RunVariables && errors.As(err, new(owner.ReplacedError)) {
		return nil // its message names them
	}
	return rep.PrintHints("this command has the variables of a run that seems to have ended; " +
		"if it is not part of that job (for example, inside tmux), run: unset " + names)
}
