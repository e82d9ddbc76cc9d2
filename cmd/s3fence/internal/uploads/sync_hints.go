package uploads

import (
	"errors"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/hint"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
)

// kept describes the objects that a sync --delete could not delete.
type kept struct {
	outside bool // one is outside the prefixes of the exclusive scope
	// issuers lists the issuers of the first objects that could be deleted once adopted. The zero id
	// stands for unfenced objects.
	issuers []engine.IssuerID
}

// maxKeptIssuers limits the number of hints, since each issuer gets one.
const maxKeptIssuers = 5

func (k *kept) add(res dirsync.Result) {
	if res.Outcome != dirsync.Kept {
		return
	}
	var id engine.IssuerID
	switch {
	case errors.Is(res.Why, engine.ErrUnfenced):
	case res.Info.Record != nil:
		id = res.Info.Record.Issuer
	default:
		k.outside = k.outside || errors.Is(res.Why, engine.ErrScopeMismatch)
		return
	}
	if !slices.Contains(k.issuers, id) && len(k.issuers) < maxKeptIssuers {
		k.issuers = append(k.issuers, id)
	}
}

// hintSync prints the hints for an upward sync with tok that has ended with err.
func (u *Uploader) hintSync(err error, k *kept, tok engine.Token, folder string) {
	if errors.Is(err, dirsync.ErrNotClaimed) {
		for _, line := range u.reporter.Invocation("").NotClaimed() {
			u.out.PrintHint(line)
		}
	}
	failed := errors.Is(err, engine.ErrUnfenced) || errors.Is(err, engine.ErrScopeMismatch)
	if !failed || (k.issuers == nil && !k.outside) {
		return
	}
	u.out.PrintHint(hint.Words(hint.ExcludeKept))
	for _, line := range u.reporter.Invocation("").Kept(k.issuers) {
		u.out.PrintHint(line)
	}
	if k.outside {
		u.reporter.Hint(&engine.Refusal{Cures: []engine.Cure{{Kind: engine.CureOwnPrefix, Scope: tok.Scope(), URL: folder, Root: tok.Home()}}})
	}
}
