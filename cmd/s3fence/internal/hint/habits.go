package hint

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// This file recognises users who expect cp and rm to work as in other tools.

// wantsRecursiveCopy reports whether err refuses a flag with which other tools copy many files.
func (cmd Command) wantsRecursiveCopy(err error) bool {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	copies := cmd.Traits.Writes && cmd.Traits.Shape == traits.Object
	return ok && copies && slices.Contains([]string{"r", "recursive", "include", "exclude"}, unknown.GetSpecifiedName())
}

// copyAdvice returns the advice for [Command.wantsRecursiveCopy]. The command line has not been parsed.
func (cmd Command) copyAdvice() engine.CureKind {
	if paths := cmd.line().operands(); len(paths) == 2 && s3text.IsURL(paths[0]) && s3text.IsURL(paths[1]) {
		return copyPrefix
	}
	return copyDirectory
}

// wantsRecursiveDelete reports whether the command has failed to delete the one key that is named like a prefix.
func (cmd Command) wantsRecursiveDelete(err error) bool {
	if !cmd.Traits.Deletes || cmd.moves() || cmd.many() || !strings.HasSuffix(cmd.target(), "/") {
		return false
	}
	return errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrMissingToken) || mayBeWrongScope(err)
}
