package scope

import (
	"context"
	"errors"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/own/site"
)

// otherURL stands for a prefix that the user must name.
const otherURL = "OTHER-URL"

// SecondFolder returns the additional prefix that a job in the scope of url needs in order to write
// to the URL outside.
func SecondFolder(url, outside string) string {
	folder := outside[:strings.LastIndex(outside, "/")+1]
	if strings.Count(folder, "/") <= len("///") || strings.HasPrefix(url, folder) {
		return otherURL // never suggest a whole bucket, or a parent of the scope's own prefix
	}
	return folder
}

// SecondPrefix returns the steps that let a job in the URL scope f also write under a second prefix, which
// comes from [SecondFolder]. If exists is false, f only describes the scope that would be created.
func SecondPrefix(ctx context.Context, at site.Site, f *guard.ExclusiveScope, exists bool, folder string) []Step {
	url := f.Owns[0]
	when := "only if the job must write under both " + url + " and " + folder
	switch other, err := occupant(ctx, at, folder); {
	case errors.Is(err, guard.ErrNoBucket):
		return []Step{{Words: "correct a mistyped URL: there is no bucket " + bucketOf(folder)}}
	case other != nil:
		return []Step{Taken(other)}
	case err != nil || folder == otherURL:
		when += ", and no other scope owns a part of " + folder
	}
	var steps []Step
	if exists {
		steps = append(steps, Step{"end the scope of " + url + ", whose jobs are refused until the next step", []string{"leave", url}})
	}
	create := Step{
		"choose a NAME for one scope that owns both, and that the job's URL then stands for",
		[]string{"init", "--scope", "NAME", "--exclusive", url, "--exclusive", folder},
	}
	if f.Issuer.Numbered() {
		create.Args = append(create.Args, "--numbered")
	} else if at.IssuerIsImplicit { // the user has named no issuer, and so may have no table
		create.Args = append(create.Args, "--issuer", "s3://"+bucketOf(url))
	}
	steps = append(steps, create)
	steps[0].Words = when + ", " + steps[0].Words
	for i := 1; i < len(steps); i++ {
		steps[i].Words = "then " + steps[i].Words
	}
	return steps
}

// Taken returns the only fix for a write under a prefix of which another scope, f, owns a part.
func Taken(f *guard.ExclusiveScope) Step {
	return Step{Words: "correct the URL or the scope; this scope can't own that prefix too, because it overlaps " + title(f)}
}

// occupant returns a scope that owns a part of a prefix, or nil.
func occupant(ctx context.Context, at site.Site, folder string) (*guard.ExclusiveScope, error) {
	if folder == otherURL {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	store, err := at.Store(ctx, scopename.Top(folder))
	if err != nil {
		return nil, err
	}
	for f, err := range guard.New(store, &guard.Options{Logger: at.Options.Logger, OpenBucket: at.Store}).Overlapping(ctx, folder) {
		if err != nil || !guard.IsLeft(f.Claim()) {
			return f, err
		}
	}
	return nil, nil
}
