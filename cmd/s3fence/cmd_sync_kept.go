package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/transfer"
)

// kept counts the objects that a sync --delete could not delete.
type kept struct {
	n       int64
	first   transfer.Result
	outside bool
	// issuers lists the issuers of the first objects that could be deleted once adopted. The zero id
	// stands for unfenced objects.
	issuers []guard.IssuerID
}

// maxKeptIssuers limits the number of hints, since each issuer gets one.
const maxKeptIssuers = 5

func (k *kept) add(res transfer.Result) {
	if res.Outcome != transfer.Kept {
		return
	}
	k.n++
	if k.n == 1 {
		k.first = res
	}
	var id guard.IssuerID
	switch {
	case errors.Is(res.Why, guard.ErrUnfenced):
	case res.Info.Record != nil:
		id = res.Info.Record.Issuer
	default:
		k.outside = k.outside || errors.Is(res.Why, guard.ErrScopeMismatch)
		return
	}
	if !slices.Contains(k.issuers, id) && len(k.issuers) < maxKeptIssuers {
		k.issuers = append(k.issuers, id)
	}
}

// say reports the kept objects, even under -q: the exit code is 0, and the objects are still there for readers.
func (k *kept) say(a *app, tok guard.Token, folder string, dryRun bool) {
	if k.n == 0 {
		return
	}
	verb := "kept"
	if dryRun {
		verb = "would keep"
	}
	why := k.first.Why.Error()
	if errors.Is(k.first.Why, guard.ErrPreconditionFailed) {
		why = "it changed after it was listed, so run this again"
	}
	fmt.Fprintf(a.stderr, "s3fence: --delete %s %s that the source does not have, such as %s: %s\n",
		verb, report.Count(k.n, "object"), console.Printable(k.first.URL), why)
	if dryRun {
		return
	}
	for _, line := range a.invocation("").Kept(k.issuers) {
		a.printHint(line)
	}
	if k.outside {
		a.hint(&guard.Refusal{Cures: []guard.Cure{{Kind: guard.CureOwnPrefix, Scope: tok.Scope(), URL: folder, Root: tok.Home()}}})
	}
}
