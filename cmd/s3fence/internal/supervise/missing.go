package supervise

import (
	"errors"
	"io/fs"
	"os/exec"
	"regexp"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
)

// name matches a short flag, or else a long flag, a variable's name or a path, which may have a drive.
// Failing those, it matches one character, such as a dash that a word processor has made of --.
var name = regexp.MustCompile(`^(-[^-]|([A-Za-z]:[/\\])?[\pL\pM\pN_./\\~+-]+|\S?)`)

// Name returns the name of the program, the variable or the flag with which an argument of a job begins. It
// replaces the remainder with dots, because that may be secret.
func Name(arg string) string {
	shown := name.FindString(arg)
	if shown != arg {
		shown += "..."
	}
	return shown
}

// cannotRun returns the error for a program that was not found or can't be executed. It shows only the [Name] of
// program, which may be a whole command line.
func cannotRun(program string, cause error) error {
	if e, ok := errors.AsType[*exec.Error](cause); ok {
		cause = e.Err
	}
	if e, ok := errors.AsType[*fs.PathError](cause); ok {
		cause = e.Err
	}
	err := &exec.Error{Name: Name(program), Err: cause}
	switch {
	case errors.Is(cause, fs.ErrPermission): // the file exists
	case strings.ContainsAny(program, " \t\n|;&<>"):
		return engine.WithCures(err, engine.Fix("to run a quoted command line, put bash -o pipefail -c before it"))
	case strings.Contains(program, "="):
		return engine.WithCures(err, engine.Fix("to set a variable for the command, put env before it"))
	}
	return err
}
