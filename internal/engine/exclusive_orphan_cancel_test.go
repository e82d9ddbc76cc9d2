package engine

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The cached result for a parent says nothing until the derived name is known to have no fence.
func TestInterruptedLookupFindsNoOrphan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(storeOfNameOnly{}, nil)
		by := sharedWriter(IssuerID{1}, "s", g.Home())
		g.otherScopes.entry(otherScope{name: "many", by: by.tok}).last.at = time.Now()
		r := Record{Issuer: IssuerID{2}, Scope: "many/s3-" + strings.Repeat("0", 32), Number: 1, Sequence: 1, State: Live}
		obj := Object{Headers: Headers{Metadata: map[string]string{RecordKey: r.String()}}}

		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for range 32 { // an ended context may or may not get a free gate
			if orphan, err := g.isOrphan(ended, by, "out/k", obj); orphan || !errors.Is(err, context.Canceled) {
				t.Fatalf("got %t, %v", orphan, err)
			}
		}
	})
}
