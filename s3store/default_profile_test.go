package s3store_test

import (
	"errors"
	"net/http"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

func TestNewGuardRefusesAnUntestedStore(t *testing.T) {
	untested := func(w http.ResponseWriter, r *http.Request, _ func()) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			t.Errorf("%s %s", r.Method, r.URL.Path)
		}
		xmlError(w, r, http.StatusNotFound, "NoSuchKey", "")
	}
	withServer(t, untested, func(t *testing.T, to client) {
		for name, g := range map[string]*guard.Guard{
			"aws":          guard.New(to.aws(t), nil),
			"minio-go":     guard.New(to.minio(t), nil),
			"with options": guard.New(to.aws(t), &guard.Options{Root: "team", RootStore: to.minio(t)}),
			"a wrapper":    guard.New(&countingStore{Store: to.aws(t).(*s3store.Store)}, nil),
		} {
			_, put := g.Put(t.Context(), testToken(t), "k", guard.Bytes(nil), nil)
			_, claim := g.Claim(t.Context(), testToken(t), nil)
			if !errors.Is(put, guard.ErrStoreUnsafe) || !errors.Is(claim, guard.ErrStoreUnsafe) {
				t.Errorf("%s: Put: %v; Claim: %v", name, put, claim)
			}
			contains(t, put, "run init")
		}
	})
}
