package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/awsenv"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/nested"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// noteError tells the surrounding runs of an error that the command reports, if their gateways would
// have counted it as a refusal. The failure of the command's own precondition does not count.
func (a *reporter) noteError(err error) {
	run := a.env.run
	if replaced, ok := errors.AsType[owner.ReplacedError](err); ok {
		run.NoteLate(replaced.Token)
	}
	url := a.destination()
	counts := refused(err) || errors.As(err, new(awsenv.OtherStoreError))
	if run == "" || url == "" || !counts || errors.Is(err, engine.ErrExists) {
		return
	}
	f := newFailure(err)
	note := nested.Refusal{URL: url, Operation: commandName(a.cmd.Command), Code: f.Reason, Error: a.withURLs(f.Error)}
	// An error about a prefix or a fence applies to the whole command. So does every error of a publish,
	// since a retry writes different keys.
	r, ok := errors.AsType[*engine.Refusal](err)
	if ok && a.cmd.traits.Shape != traits.Dataset && s3text.IsURL(r.URL) && !strings.HasSuffix(r.URL, "/") && !engine.IsOwn(r.URL) {
		note.URL = r.URL
	}
	run.NoteRefusal(a.notedStore(), note)
}

// noteEnd tells the surrounding runs how the command has ended.
func (a *reporter) noteEnd(err error) {
	url := a.destination()
	if url != "" {
		a.env.run.NoteAttempt()
	}
	switch {
	case a.env.run == "":
	case err == nil && url != "":
		a.env.run.NoteSuccess(a.notedStore(), commandName(a.cmd.Command), url)
	case err != nil && !isReported(err): // that was noted when it was reported
		a.noteError(err)
	}
}

// hintEndedRun prints a hint after the error of a command that has the variables of a run which seems to
// have ended. A daemon that the run's job has started, such as tmux, passes them on for as long as it
// lives.
func (a *reporter) hintEndedRun(err error) {
	notes := string(a.env.run)
	if notes == "" || onlyClosed(err) {
		return
	}
	_, missing := os.Stat(notes)
	// A run that was killed leaves its directory behind.
	joinedTooLate := errors.Is(err, engine.ErrStale) && !a.choice.Joined.IsZero() && a.cmd.traits.Hosts == traits.Child
	if !errors.Is(missing, fs.ErrNotExist) && !joinedTooLate {
		return
	}
	names := owner.RunVariables
	isGone := func(name string) bool { return strings.HasPrefix(a.env.awsFiles[name], filepath.Dir(notes)) }
	for _, name := range []string{"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"} {
		if isGone(name) {
			names += " " + name
		}
	}
	if isGone("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE") {
		names += " AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE AWS_CONTAINER_AUTHORIZATION_TOKEN AWS_CONTAINER_CREDENTIALS_FULL_URI"
	}
	if names == owner.RunVariables && errors.As(err, new(owner.ReplacedError)) {
		return // its message names them
	}
	a.printHint("this command has the variables of a run that seems to have ended; if it is not part of that job (for example, inside tmux), run: unset " + names)
}
