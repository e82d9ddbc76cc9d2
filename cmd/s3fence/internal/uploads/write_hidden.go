package uploads

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/dirsync"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/miniolist"
)

// checkHidesNothing refuses a new object that would hide a prefix: one that has objects, or that the user has
// given as the scope.
func (u *Uploader) checkHidesNothing(ctx context.Context, g *engine.Guard, at cli.Location) error {
	if !u.stores.StoreMayHide(ctx, at.Bucket) {
		return nil
	}
	if prefix := g.Store().URL(at.Key + "/"); u.scopes.MeantAsPrefix(u.scopes.Current.Name, prefix) && !u.scopes.Choice.MayBeFile(u.scopes.Current.Name, prefix) {
		if owns, _ := u.scopes.Current.Owns(ctx, g); slices.Contains(owns, prefix) { // taking the token reports an error
			return miniolist.CheckNew(ctx, g, at.Key)
		}
	}
	return u.scopes.Current.PrefetchDuring(ctx, g, at.Bucket, func() error {
		_, err := u.hiding(ctx, g, at).wait()
		return err
	})
}

// checkDestination is [Uploader.checkHidesNothing] for a command that also accepts a prefix as its destination.
func (u *Uploader) checkDestination(ctx context.Context, g *engine.Guard, at cli.Location) error {
	err := u.checkHidesNothing(ctx, g, at)
	if errors.Is(err, miniolist.ErrHides) {
		url := at.Folder().URL
		err = engine.WithCures(err, engine.Fix("to write into that prefix, add a slash: "+url+" or "+url+"NAME"))
	}
	return err
}

// checkTreeHidesNothing refuses a directory if the object of one of its files would hide a prefix. vacant
// reports whether the check has found nothing under at.
func (u *Uploader) checkTreeHidesNothing(ctx context.Context, g *engine.Guard, dir string, w dirsync.Walk, at cli.Location) (vacant bool, err error) {
	if !u.stores.StoreMayHide(ctx, at.Bucket) {
		return false, nil
	}
	startedEarly := u.early.vacancy.at == at
	vacancy := u.vacancy(ctx, g, at)
	checking, cancel := context.WithCancel(ctx)
	defer cancel()
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if vacant, _ = vacancy.wait(); vacant {
			cancel()
		}
	})
	if startedEarly { // a command with a token has no lookup, so waiting first would cost it a round trip
		waiting.Wait()
	}
	keys := func(yield func(string) bool) {
		for f, err := range dirsync.Dir(dir).Files(checking, withoutWarnings(w)) {
			key := at.Key + f.Name
			if cmp.Or(err, f.Err, engine.CheckKey(key)) == nil && !yield(key) { // the upload reports errors
				return
			}
		}
	}
	err = u.scopes.Current.PrefetchDuring(ctx, g, at.Bucket, func() error { return miniolist.CheckWrites(checking, g, keys) })
	waiting.Wait()
	if vacant && !errors.Is(err, miniolist.ErrHides) {
		return true, nil
	}
	return false, err
}
