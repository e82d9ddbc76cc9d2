//go:build unix

package engines

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

// With the option that docs/reference/engines.md names, polars and delta-rs reach a second store from inside a run.
func TestSecondStore(t *testing.T) {
	heavy(t)
	s := newSite(t, "dataframes")
	var polars, delta atomic.Bool
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		polars.CompareAndSwap(false, strings.Contains(r.RequestURI, "polars"))
		delta.CompareAndSwap(false, strings.Contains(r.RequestURI, "delta"))
		w.WriteHeader(http.StatusForbidden)
	}))
	defer replica.Close()
	s.run(`s3fence --local store run "$OUT/" -- python second_store.py`, out("second/"), "REPLICA="+replica.URL)
	if !polars.Load() || !delta.Load() {
		t.Errorf("the second store heard from polars: %t, from delta-rs: %t", polars.Load(), delta.Load())
	}
}
