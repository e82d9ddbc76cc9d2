package calls

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// A deleter answers deletes with errs, and then with success.
type deleter struct {
	keyFixture
	errs  []error
	asked []guard.DeleteOptions
}

func (d *deleter) Delete(_ context.Context, _ guard.Token, _ string, o *guard.DeleteOptions) (guard.Result, error) {
	if d.asked = append(d.asked, *o); len(d.asked) <= len(d.errs) {
		return guard.Result{}, d.errs[len(d.asked)-1]
	}
	return guard.Result{Outcome: guard.Removed}, nil
}

func TestDelete(t *testing.T) {
	shared, err := guard.NewToken(guard.IssuerID{1}, "scope", 7)
	if err != nil {
		t.Fatal(err)
	}
	exclusive, err := shared.Exclusive("s3://bucket/")
	if err != nil {
		t.Fatal(err)
	}
	type options = []guard.DeleteOptions
	plain, bare := guard.DeleteOptions{Sequence: 3, WriteID: guard.WriteID{1}}, guard.DeleteOptions{Sequence: 3}
	raising, matching := plain, plain
	raising.Absent, matching.IfETag = true, "etag"
	gone, older := []error{guard.ErrNotFound}, &guard.Record{Number: 6}
	for name, c := range map[string]struct {
		tok     guard.Token
		etag    string
		held    *guard.Record
		noStat  error
		errs    []error
		asked   options
		outcome guard.Outcome
		missing bool
		err     error
	}{
		"an object":               {tok: shared, asked: options{plain}, outcome: guard.Removed},
		"no object":               {tok: shared, errs: gone, noStat: guard.ErrNotFound, asked: options{plain}, outcome: guard.AlreadyApplied, missing: true},
		"an unfenced one since":   {tok: shared, errs: gone, asked: options{plain}, outcome: guard.AlreadyApplied, missing: true},
		"its own tombstone":       {tok: shared, errs: gone, held: &guard.Record{Number: 7}, asked: options{plain}, outcome: guard.AlreadyApplied, missing: true},
		"a newer tombstone since": {tok: shared, errs: gone, held: &guard.Record{Number: 8}, asked: options{plain}, outcome: guard.AlreadyApplied, missing: true},
		"an older tombstone":      {tok: shared, errs: gone, held: older, asked: options{plain, raising}, outcome: guard.Removed, missing: true},
		"deposed meanwhile":       {tok: shared, errs: []error{guard.ErrNotFound, errFencedOut}, held: older, asked: options{plain, raising}, missing: true, err: errFencedOut},
		"an unreadable key":       {tok: shared, errs: gone, held: older, noStat: guard.ErrDenied, asked: options{plain}, missing: true, err: guard.ErrDenied},
		"a condition":             {tok: shared, etag: "etag", errs: gone, asked: options{matching}, err: guard.ErrNotFound},
		"a lost answer":           {tok: shared, errs: []error{errors.Join(errLost, guard.ErrNotFound)}, asked: options{plain}, err: errLost},
		"no bucket":               {tok: shared, errs: []error{errors.Join(guard.ErrNoBucket, guard.ErrNotFound)}, asked: options{plain}, err: guard.ErrNoBucket},
		"exclusive, an object":    {tok: exclusive, asked: options{bare}, outcome: guard.Removed},
		"exclusive, no object":    {tok: exclusive, errs: gone, held: older, asked: options{bare}, outcome: guard.AlreadyApplied, missing: true},
		"exclusive, deposed":      {tok: exclusive, errs: []error{errFencedOut}, asked: options{bare}, err: errFencedOut},
	} {
		d, o := &deleter{keyFixture: keyFixture{held: c.held, noStat: c.noStat}, errs: c.errs}, plain
		o.IfETag = c.etag
		res, missing, err := Delete(t.Context(), d, c.tok, "k", o)
		if res.Outcome != c.outcome || missing != c.missing || !errors.Is(err, c.err) || !slices.Equal(d.asked, c.asked) {
			t.Errorf("%s: %q, missing: %v, %v, after asking for %+v", name, res.Outcome, missing, err, d.asked)
		}
	}
}
