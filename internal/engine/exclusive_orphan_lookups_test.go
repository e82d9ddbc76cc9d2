package engine

import (
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/internal/base/scopename"
)

// A storeOfNameOnly takes no requests.
type storeOfNameOnly struct{ stub }

func (storeOfNameOnly) URL(key string) string { return "s3://mem/" + key }

// A gateway lives long, and may meet the records of ever more scopes.
func TestLooksAtOtherScopesAreBounded(t *testing.T) {
	g := New(storeOfNameOnly{}, nil)
	tok := partialToken(IssuerID{1}, "job", 1, g.Home())
	for i := range maxLookups - 1 {
		g.otherScopes.entry(otherScope{name: fmt.Sprint(i)})
	}
	for i := range 2 {
		r := Record{Issuer: IssuerID{2}, Scope: fmt.Sprint(scopename.Reserved, "far/", i), Number: 1, Sequence: 1, State: Live}
		obj := Object{Headers: Headers{Metadata: map[string]string{RecordKey: r.String()}}}
		if orphan, err := g.isOrphan(t.Context(), writer{tok: tok}, "out/k", obj); orphan || err != nil {
			t.Fatalf("a scope whose fence is out of reach: got %v, %v", orphan, err)
		}
		if got := g.otherScopes.byScope.Len(); got != maxLookups {
			t.Errorf("%d looks are kept, want %d", got, maxLookups)
		}
	}
}
