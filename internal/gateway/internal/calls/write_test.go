package calls

import (
	"context"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

// The retry of a lost write has its id, even if the failure came without a result.
func TestLostWriteWithoutAResultKeepsItsID(t *testing.T) {
	var w keyFixture
	r := w.request(Request{Number: 1})
	r.Do = func(context.Context, int64, engine.WriteID) (engine.Result, error) { return engine.Result{}, errLost }
	if _, err := w.table.Write(t.Context(), &w, r); !InDoubt(err) {
		t.Fatal(err)
	}
	if _, err := w.table.Write(t.Context(), &w, w.request(Request{Number: 2})); err != nil || !slices.Equal(w.sent, []string{"1/1"}) {
		t.Errorf("%v, after sending %v", err, w.sent)
	}
}

// Another write's object can't undo a request that has succeeded.
func TestExistingObjectDoesNotDisproveASuccess(t *testing.T) {
	var w keyFixture
	if _, err := w.table.Write(t.Context(), &w, w.request(Request{Number: 1})); err != nil {
		t.Fatal(err)
	}
	overwritten(&w)
	if _, err := w.table.Write(t.Context(), &w, w.request(Request{Number: 2}, answer{err: errExists})); !InDoubt(err) {
		t.Errorf("%v says that nothing has changed", err)
	}
}
