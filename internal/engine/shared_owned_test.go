package engine_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
)

var workersHook = &engine.WriteHook{Forgets: func(engine.Record) bool { return false }}

// adoptAsWorker replaces the object at key as a job does.
func (e *exclusiveFixture) adoptAsWorker(g *engine.Guard, key string) error {
	o := &engine.PutOptions{Adopt: true, Hook: workersHook, SSE: "aws:kms"}
	return errorOf(g.Put(e.Context(), e.sharedToken(1), key, engine.Bytes([]byte("new")), o))
}

func TestWorkerAdoptsNothingOfAnExclusiveScope(t *testing.T) {
	for _, root := range []string{"", "team"} {
		withExclusiveFixture(t, func(e *exclusiveFixture) {
			e.is(e.makeScope(scopeOfFolder("a/file/"), "a/file/"), nil)
			apart := engine.ExclusiveOptions{Issuer: jobIssuerID, Owns: []string{memHome + "signed/"}}
			e.is(errorOf(e.guard(&engine.Options{Root: "apart"}).MakeExclusive(e.Context(), "apart", apart)), nil)
			g := e.guard(&engine.Options{Root: root})
			for _, key := range []string{"out/k", "out", "a/file", "a/file/deep/k", "signed/k"} {
				e.overwrite(key, "old", nil)
				e.is(e.adoptAsWorker(g, key), engine.ErrScopeMismatch)
				e.is(errorOf(g.Delete(e.Context(), e.sharedToken(1), key, &engine.DeleteOptions{Adopt: true, Hook: workersHook})), engine.ErrScopeMismatch)
				e.holds(key, "old")
			}
			for _, key := range []string{"output", "a", "a/files"} {
				e.overwrite(key, "old", nil)
				e.is(e.adoptAsWorker(g, key), nil)
			}
			e.leave("job")
			e.is(e.adoptAsWorker(g, "out/k"), nil)
		})
	}
}

func TestOnlyAnAdoptionLooksForAnOwner(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		e.store.Before = always("list", engine.ErrRejected)
		e.is(e.adoptAsWorker(e.guard(nil), "new"), nil)
		e.overwrite("k", "old", nil)
		e.is(e.adoptAsWorker(e.guard(nil), "k"), engine.ErrRejected)
		e.store.Before = always("list", engine.ErrDenied)
		e.is(e.adoptAsWorker(e.guard(nil), "k"), nil)
	})
}
