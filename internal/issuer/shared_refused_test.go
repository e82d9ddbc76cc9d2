package issuer_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// The counter is lost, and with it the mark of a delete. A process that has seen the loss no longer writes with its earlier tokens.
func TestRefusedCounterStopsEarlierTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // a bubble must end empty
		w := newWorld(t, "S3", nil)
		w.mustInit("uploads", out)
		g, iss := engine.New(w.store(one), nil), w.open()
		older, err := g.Issue(w.Context(), iss, "uploads")
		w.must(err)
		w.deletes(w.issue("uploads"), one, "out/key")

		for _, key := range w.keys(true) {
			if strings.Contains(key, "/counters/") || strings.Contains(key, "/items/") {
				w.must(w.store(one).Delete(w.Context(), key))
			}
		}
		if _, err := g.Issue(w.Context(), iss, "uploads"); !errors.Is(err, engine.ErrIssuerRefuses) {
			t.Fatalf("a token from the lost counter: %v", err)
		}
		if _, err := g.Put(w.Context(), older, "out/key", engine.Bytes([]byte("old")), nil); !errors.Is(err, engine.ErrIssuerRefuses) {
			t.Errorf("the older token: %v", err)
		}
		w.has()
	})
}
