package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// hintEndedRun prints a hint after the error of a command that has the variables of a run which seems to
// have ended. A daemon that the run's job has started, such as tmux, passes them on for as long as it
// lives.
func (a *app) hintEndedRun(err error) {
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
