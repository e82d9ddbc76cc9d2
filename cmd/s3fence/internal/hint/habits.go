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

// The advice for those who expect cp and rm to work as in other tools.
const (
	copiesOneObject = "to upload a directory, use put -r or sync; to download a prefix, use get -r or sync"
	copiesOneURL    = "cp and mv take one object; to copy a prefix, use get -r and then put -r"
	removesMarker   = "this URL names only a folder marker; to delete all objects under it, pass -r, at first with --dryrun"
)

// wantsRecursiveCopy reports whether err refuses a flag with which other tools copy many files.
func (cmd Command) wantsRecursiveCopy(err error) bool {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	copies := cmd.Traits.Writes && cmd.Traits.Shape == traits.Object
	return ok && copies && slices.Contains([]string{"r", "recursive", "include", "exclude"}, unknown.GetSpecifiedName())
}

// copyAdvice returns the advice for [Command.wantsRecursiveCopy]. The command line has not been parsed.
func (cmd Command) copyAdvice() string {
	if paths := cmd.line().operands(); len(paths) == 2 && s3text.IsURL(paths[0]) && s3text.IsURL(paths[1]) {
		return copiesOneURL
	}
	return copiesOneObject
}

// wantsRecursiveDelete reports whether the command has failed to delete the one key that is named like a prefix.
func (cmd Command) wantsRecursiveDelete(err error) bool {
	if !cmd.Traits.Deletes || cmd.moves() || cmd.many() || !strings.HasSuffix(cmd.target(), "/") {
		return false
	}
	return errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrMissingToken) || mayBeWrongScope(err)
}
