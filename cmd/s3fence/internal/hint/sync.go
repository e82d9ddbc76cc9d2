package hint

import (
	"slices"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// onlySync are the flags of sync that put lacks.
var onlySync = []string{"delete", "max-delete", "allow-empty-source", "checksum", "size-only", "exact-timestamps", "only-show-errors"}

// NotClaimed returns the hints for a sync in a shared scope that its token has not claimed. None of them claims
// the scope, because that would fence out all of its other writers.
func (cmd Command) NotClaimed() []string {
	put := cmd.line()
	put.arguments[slices.IndexFunc(put.arguments, func(arg argument) bool { return arg.path })].texts = []string{"put"}
	args := put.edited(onlySync, "-r")
	lines := []string{cmd.render(cmd.withNeeds(Words(uploadOnly), engine.Cure{}, args), args)}
	if url := ownableFolder(s3text.Folder(cmd.target())); url != "" && cmd.mayChangeScope() {
		lines = append(lines, cmd.render(wordsOf(engine.Cure{Kind: syncNewScope, URL: url}), cmd.rerun(aboutToken, "--scope", url)))
	}
	return append(lines, Words(scope.CureSeeConversion))
}
