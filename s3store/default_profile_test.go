package s3store_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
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
		for name, c := range map[string]struct {
			engine.Store
			engine.Options
		}{
			"aws":          {Store: to.aws(t)},
			"minio-go":     {Store: to.minio(t)},
			"with options": {to.aws(t), engine.Options{Root: "team", RootStore: to.minio(t)}},
			"a wrapper":    {Store: struct{ *s3store.AWSAdapter }{to.aws(t).(*s3store.AWSAdapter)}},
		} {
			g := engine.New(c.Store, inScope(t, c.Store, c.Options))
			_, put := g.Put(t.Context(), testToken(t), "k", engine.Bytes(nil), nil)
			_, claim := g.Claim(t.Context(), jobToken(t, g), nil)
			if !errors.Is(put, engine.ErrStoreUnsafe) || !errors.Is(claim, engine.ErrStoreUnsafe) {
				t.Errorf("%s: Put: %v; Claim: %v", name, put, claim)
			}
			command := "s3fence doctor --save "
			if c.Root != "" {
				command += "--root " + c.URL(c.Root) + " "
			}
			contains(t, put, command+strings.TrimSuffix(c.URL(""), "/")+";")
			contains(t, put, "fencetest.Bucket(t, client)")
		}
	})
}
