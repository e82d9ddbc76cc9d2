package hint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/base/sentinel"
	"github.com/s3fence/s3fence/internal/own/scope"
)

// isJob reports whether the command is a job or an upload, as opposed to an administrator's command.
func (h Command) isJob() bool { return h.Traits.Scope == traits.TakesToken }

// ofWrongScope are the errors that a wrong --scope or --issuer can cause.
var ofWrongScope = []error{
	guard.ErrIssuerRefuses, guard.ErrScopeMismatch, guard.ErrIssuerMismatch, guard.ErrUnfenced, guard.ErrFenceLost,
	guard.ErrRepeatableETag, guard.ErrStoreUnsafe,
}

// mistake returns the evidence that a wrong scope or issuer has caused err, or nil.
func (h Command) mistake(err error) *scope.Mistake {
	if !h.isJob() || h.downloads() || !slices.ContainsFunc(ofWrongScope, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	w := scope.Writer{Scope: h.ScopeName, Configured: h.Site, Site: h.Site}
	url := cmp.Or(h.WrittenFile(), h.workFolder())
	if s := h.scope(); s != nil {
		if s.URL != "" && scopename.Overlap(s.URL, url+"/") && scope.CureSteps(err, false) != nil {
			return nil // the search for the URL's scope has already found the other scopes
		}
		w = s.Writer()
	}
	if url == "" || guard.CheckScope(w.Scope) != nil {
		return nil
	}
	w.Numbered = h.changed("number")
	h.compared.Do(func() { h.mistaken = w.Mistake(context.Background(), url) })
	return h.mistaken
}

// Explain adds to the message of err which scope owns what the command writes, if that is not the command's scope.
// If an object has the token of another counter, it adds which table was asked. If err invites a retry that the
// command's --number would fail, it says so.
func (h Command) Explain(err error) error {
	if m := h.mistake(err); m != nil {
		return fmt.Errorf("%w; %s", err, m.Fact)
	}
	if !h.Claimed.IsZero() && h.invitesRetry(err) {
		return fmt.Errorf("%w; number %s is used up, so a retry needs a higher number, such as the next attempt", err, h.Claimed.Label())
	}
	r, ok := errors.AsType[*guard.Refusal](err)
	if ok && r.Reason == guard.ErrIssuerMismatch && r.Held != nil && !guard.IsOwn(r.URL) && h.Found != nil && h.writer() == byScope {
		if table := h.Found.Site.OpenedTable().String(); table != "" {
			return fmt.Errorf("%w; the token is from %s", err, table)
		}
	}
	return err
}

// invitesRetry reports whether err says that the command may succeed later, and no hint repeats the command with
// its token. Hints for Python never do.
func (h Command) invitesRetry(err error) bool {
	tooEarly := errors.Is(err, guard.ErrLeaseHeld)
	outOfTime := errors.Is(err, context.Canceled) || errors.Is(err, sentinel.ErrCutOff)
	return errors.As(err, new(*guard.WaitError)) || (h.inPython() && (tooEarly || outOfTime))
}

// workFolder returns the prefix that the command or its job writes under, or "" if that is unknown.
func (h Command) workFolder() string {
	if folder := h.Folder(); folder != "" {
		return folder
	}
	if url := h.scopeURL(); url != "" || !h.changed("guard-bucket") {
		return url
	}
	return h.flag("guard-bucket").Value.(pflag.SliceValue).GetSlice()[0]
}

// nearURL returns a URL in the bucket that has the command's scope, or "" if that is unknown.
func (h Command) nearURL() string {
	if s := h.scope(); s != nil {
		return cmp.Or(h.workFolder(), s.Site.Home)
	}
	return h.workFolder()
}

// earlierWriter returns a shared scope that is in use where the command writes, or "".
func (h Command) earlierWriter() string {
	folder := h.folderOf(h.workFolder())
	if folder == "" {
		return ""
	}
	name := h.sharedAt(folder)
	if name == "" || guard.ParentScope(name) != "" || h.scopeAt(folder) != nil || h.wasLeft(name, folder) {
		return ""
	}
	return name
}

// likelyScope returns the step that repeats a job in the scope of [Command.earlierWriter], if cures would
// create another scope.
func (h Command) likelyScope(cures []guard.Cure) []scope.Step {
	if !h.isJob() || !slices.ContainsFunc(cures, func(c guard.Cure) bool { return creates(c.Kind) }) {
		return nil
	}
	name := h.earlierWriter()
	if own, _, _ := h.namedScope(); name == "" || name == own {
		return nil
	}
	return []scope.Step{{Words: likelyWords(name), Args: []string{"--scope", name}}}
}

func likelyWords(name string) string {
	return "objects under that prefix were written in scope " + name + "; if you meant that scope, name it"
}

// checkRoot returns the advice that precedes a store test under a root that the user has set, or "". After that
// test, a job with the wrong root could write without seeing its scope's fence.
func (h Command) checkRoot(c guard.Cure) string {
	if c.Kind != guard.CureProve || !h.Root.Given {
		return ""
	}
	setting := "S3FENCE_ROOT"
	if h.Root.Flag {
		setting = "--root"
	}
	return "check " + setting + " first, because all writers of a scope must use the root that its init used"
}

// creates reports whether a fix belongs to the first use of a named scope.
func creates(kind guard.CureKind) bool {
	return kind == guard.CureMakeScope || kind == guard.CureMakeTable
}

// permanent reports whether a fix can harm a working scope if the refused command was wrong.
func permanent(kind guard.CureKind) bool {
	switch kind {
	case guard.CureReconcile, guard.CureReconcileGone, guard.CureReconcileNew, guard.CureReconcileID, guard.CureReconcileDeleted, CounterBack,
		guard.CureRemoveCounter, guard.CureRebuildFence, guard.CureMakeExclusive, guard.CureOwnPrefix, guard.CureTakeOver:
		return true
	}
	return false
}
