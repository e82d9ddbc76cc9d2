package uploads

import (
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/localio"
	"github.com/s3fence/s3fence/internal/dirsync"
)

// An unsendableError is the first error of a directory that has files, but none that can be uploaded.
type unsendableError struct {
	error
	files iter.Seq2[dirsync.Result, error] // walks the directory again
}

func (e unsendableError) Unwrap() error { return e.error }

// anySendable returns an [unsendableError] or nil. Call it before the claim, which would stop the
// previous owner for nothing.
func anySendable(ctx context.Context, dir string, w dirsync.Walk, prefix string) error {
	var first error
	for _, err := range localio.Rehearse(ctx, dir, withoutWarnings(w), prefix) {
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
	}
	if first == nil {
		return nil
	}
	return unsendableError{first, localio.Rehearse(ctx, dir, w, prefix)}
}

// withoutWarnings returns w for a walk that precedes the upload's own, which warns.
func withoutWarnings(w dirsync.Walk) dirsync.Walk {
	w.LeftOut = nil
	return w
}

// countUnsendable counts each file of an [unsendableError] as its upload would, and reports whether any has failed.
func countUnsendable(ctx context.Context, t *cli.Tally, err error, failFast bool, result func(dirsync.Result, error) cli.Result) bool {
	folder, ok := errors.AsType[unsendableError](err)
	if !ok {
		return false
	}
	for res, err := range folder.files {
		if err == nil { // the directory has just changed
			continue
		}
		if !t.Transferred(ctx, res, err, result(res, err)) || failFast {
			break
		}
	}
	return t.Worst() != nil
}
