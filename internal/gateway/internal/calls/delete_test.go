package calls

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// A deleter answers deletes with errs, and then with success.
type deleter struct {
	keyFixture
	errs  []error
	asked []engine.DeleteOptions
}

func (d *deleter) Delete(_ context.Context, _ engine.Token, _ string, o *engine.DeleteOptions) (engine.Result, error) {
	if d.asked = append(d.asked, *o); len(d.asked) <= len(d.errs) {
		return engine.Result{}, d.errs[len(d.asked)-1]
	}
	return engine.Result{Outcome: engine.Removed}, nil
}

func TestDelete(t *testing.T) {
	tok, err := engine.NewToken(engine.IssuerID{1}, "scope", 7)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		etag    string
		errs    []error
		outcome engine.Outcome
		missing bool
		err     error
	}{
		"an object":     {outcome: engine.Removed},
		"no object":     {errs: []error{engine.ErrNotFound}, outcome: engine.AlreadyApplied, missing: true},
		"a condition":   {etag: "etag", errs: []error{engine.ErrNotFound}, err: engine.ErrNotFound},
		"a lost answer": {errs: []error{errors.Join(errLost, engine.ErrNotFound)}, err: errLost},
		"no bucket":     {errs: []error{errors.Join(engine.ErrNoBucket, engine.ErrNotFound)}, err: engine.ErrNoBucket},
		"deposed":       {errs: []error{errFencedOut}, err: errFencedOut},
	} {
		d := &deleter{errs: c.errs}
		res, missing, err := Delete(t.Context(), d, tok, "k", engine.DeleteOptions{Sequence: 3, WriteID: engine.WriteID{1}, IfETag: c.etag})
		withoutID := []engine.DeleteOptions{{Sequence: 3, IfETag: c.etag}}
		if res.Outcome != c.outcome || missing != c.missing || !errors.Is(err, c.err) || !slices.Equal(d.asked, withoutID) {
			t.Errorf("%s: %q, missing: %v, %v, after asking for %+v", name, res.Outcome, missing, err, d.asked)
		}
	}
}
