package hint

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A writer identifies the source of the command's token.
type writer int

const (
	noToken writer = iota
	byToken
	byScope
	byRun // s3fence run counts the writes of its token
)

// writer returns the source of the command's token.
func (h Command) writer() writer {
	switch {
	case h.Token.Given && !h.Token.Flag && !h.Scope.Flag && h.InRun && !h.changed("sequence"):
		return byRun
	case h.Token.Given && !h.Scope.Flag, !h.Claimed.IsZero():
		return byToken
	case h.Scope.Given:
		return byScope
	}
	return noToken
}

// sequence is the number of the write under its token.
func (h Command) sequence() int64 {
	if f := h.flag("sequence"); f != nil {
		if n, err := strconv.ParseInt(f.Value.String(), 10, 64); err == nil {
			return n
		}
	}
	return 1
}

func (h Command) underFreshToken(c guard.Cure) []string {
	if h.changed("delete") || h.Traits.Deletes {
		return nil // it would delete the newer owner's files
	}
	if h.writer() == byScope {
		return h.rerun(nil)
	}
	return h.rerun(aboutToken, "--scope", c.Scope)
}

func (h Command) nextSequence(c guard.Cure) []string {
	switch h.writer() {
	case byRun, byScope:
		return h.rerun([]string{"write-id"})
	}
	next := max(c.Fence.Sequence, h.sequence()) + 1
	if next > guard.MaxSequence {
		return nil
	}
	return h.with([]string{"sequence", "write-id"}, "--sequence", strconv.FormatInt(next, 10))
}

func (h Command) sameWriteID(c guard.Cure) []string {
	if h.many() || strings.HasSuffix(strings.Join(h.given("write-id"), " "), c.WriteID.String()) { // the id was already given, so the content differs
		return nil
	}
	return h.with([]string{"write-id"}, "--write-id", c.WriteID.String())
}

// runAgain repeats the same write. A write that was one of many gets a separate command.
func (h Command) runAgain(c guard.Cure) []string {
	if h.flag("write-id") == nil && !h.many() {
		return h.rerun(nil)
	}
	tok, err := c.Token()
	if err != nil {
		return nil
	}
	as := []string{"--token", tok.String()}
	if h.flag("sequence") != nil {
		as = append(as, "--sequence", strconv.FormatInt(c.Fence.Sequence, 10))
	}
	as = append(as, "--write-id", c.WriteID.String())
	moved := h.moves() && c.URL == h.target() // only the deletion is left
	if !h.many() && !moved {
		return h.rerun(aboutToken, as...)
	}
	name := h.path()[0]
	switch {
	case h.File != "":
		name = "put"
	case h.mirrors(), moved:
		name = "rm"
		as = append(as, "--if-match", c.ETag)
	}
	as = append(as, h.shared(name)...)
	if h.File != "" {
		as = append(as, h.File)
	}
	return h.other(name, append(as, c.URL)...)
}

// retry is like with, for a command that may have written some of its objects. Under the
// same token and sequence, those would be refused as replays.
func (h Command) retry(drop []string, add ...string) []string {
	if len(add) > 0 && h.with(nil, add...) == nil {
		return nil
	}
	if h.many() && h.writer() == byToken && !h.downloads() {
		drop = append(drop, "sequence")
		add = append(add, "--sequence", strconv.FormatInt(h.sequence()+1, 10))
	}
	return h.rerun(drop, add...)
}

// underOwnScope repeats the command under the scope of the object. A mirror deletes nothing
// then: it would reach that scope's other objects, which the refused command had to keep.
func (h Command) underOwnScope(c guard.Cure) []string {
	if h.InRun {
		return nil // a fresh token would bypass the lease
	}
	return h.rerun(slices.Concat(aboutToken, []string{"delete", "max-delete", "allow-empty-source"}), "--scope", c.Scope)
}

// adopt returns the command that adopts the object, or all objects that this command writes.
// For an upload, those are the objects with a source file. Any other object under the prefix
// must stay as it is, or the next sync --delete would delete it.
func (h Command) adopt(c guard.Cure, flags ...string) []string {
	target := []string{c.URL}
	if h.many() && !h.downloads() {
		source := h.given("source")
		if dir := h.Cobra.Flags().Arg(0); !s3text.IsURL(dir) {
			source = []string{"--source", dir}
		}
		target = slices.Concat([]string{"-r"}, source, h.given(WalkFlags...), []string{h.target()})
	}
	return h.adoption(target, flags...)
}

// putWithAdopt returns the line that repeats a put with --adopt, if err refuses an unfenced object. Otherwise, or if
// an exclusive scope owns any key that the put may write, it returns "".
func (h Command) putWithAdopt(err error, cures []guard.Cure) string {
	adoptable := guard.ReasonOf(err) == guard.ErrUnfenced && slices.ContainsFunc(cures, func(c guard.Cure) bool { return c.Kind == guard.CureAdopt })
	if !adoptable || !h.Traits.Writes || h.flag("adopt") == nil {
		return ""
	}
	h.searched.Do(func() {
		h.owned = h.scopeAt(s3text.Folder(cmp.Or(h.WrittenFile(), h.writtenFolder()))) != nil
	})
	if h.owned {
		return ""
	}
	args := h.retry([]string{"adopt"}, "--adopt")
	return command(h.withNeeds(overwrite, guard.Cure{}, args), args)
}

// Kept returns the hints that let a sync --delete remove the objects of these issuers, which it had to
// keep. A zero id stands for unfenced objects.
func (h Command) Kept(issuers []guard.IssuerID) (lines []string) {
	for _, id := range issuers {
		words := "to delete them, first adopt all unfenced objects there, if nobody else needs them"
		var flags []string
		if id != (guard.IssuerID{}) {
			words = "to delete them, first take over the objects of issuer " + id.String() + " there, if nobody writes with its tokens any more"
			flags = []string{"--from-issuer", id.String()}
		} else if len(issuers) > 1 {
			continue // each of the others adopts those too
		}
		args := h.adoption([]string{"-r", h.target()}, flags...)
		lines = append(lines, command(h.withNeeds(words, guard.Cure{}, args), args))
	}
	if lines != nil {
		args := h.retry(nil)
		lines = append(lines, command(h.withNeeds("then sync again", guard.Cure{}, args), args))
	}
	return lines
}

// adoption returns the command that adopts target under this command's token or scope.
func (h Command) adoption(target []string, flags ...string) []string {
	switch h.writer() {
	case noToken:
		return nil
	case byToken:
		flags = append(flags, h.given("token", "sequence")...)
	case byScope:
		flags = append(flags, h.given("scope", "number")...)
	}
	flags = append(flags, h.given("sse", "sse-kms-key-id", "accept-repeatable-etag", "dryrun")...)
	return h.other("adopt", append(flags, target...)...)
}

// afterAdoption returns the follow-up to an adoption, if repeating the command won't do. The
// adoption uses up the write's sequence. It also makes the objects newer than their files, so
// sync would skip a changed file of the same size.
func (h Command) afterAdoption() (words string, args []string) {
	switch {
	case h.changed("dryrun"):
	case h.mirrors() && !h.downloads() && !h.changed("size-only"):
		return thenCompare, h.retry([]string{"checksum"}, "--checksum")
	case h.writer() == byToken && h.flag("sequence") != nil:
		return thenWords, h.with([]string{"sequence", "write-id"}, "--sequence", strconv.FormatInt(h.sequence()+1, 10))
	}
	return "", nil
}

// asUpload returns the put for a cp or mv from a local path.
func (h Command) asUpload(guard.Cure) []string {
	flags := h.given(aboutToken...)
	if h.fromDirectory() {
		flags = append([]string{"-r"}, h.given("token", "scope", "number", "sequence")...)
	}
	_, owner := h.uploadOwner()
	return h.other("put", slices.Concat(owner, flags, h.shared("put"), h.Cobra.Flags().Args())...)
}

// fromDirectory reports whether the command's first argument is a local directory.
func (h Command) fromDirectory() bool {
	fi, err := os.Stat(h.Cobra.Flags().Arg(0))
	return err == nil && fi.IsDir()
}

// asDownload returns the get for a cp or mv to a local path.
func (h Command) asDownload(guard.Cure) []string {
	if h.changed("if-absent") || h.changed("dryrun") {
		return nil // get would overwrite the file
	}
	args := h.Cobra.Flags().Args()
	flags := h.shared("get")
	if _, key, _ := s3text.ParseURL(args[0]); key == s3text.Folder(key) {
		flags = append(flags, "-r")
	}
	return h.other("get", append(flags, args...)...)
}
