package engine

import "testing"

func TestObjectWithoutValidRecordCausesNoLookup(t *testing.T) {
	g := New(storeOfNameOnly{}, nil)
	tok := partialToken(IssuerID{1}, "job", 1, g.Home())
	for _, metadata := range []map[string]string{nil, {RecordKey: "damaged"}} {
		orphan, err := g.isOrphan(t.Context(), writer{tok: tok}, "out/k", Object{Headers: Headers{Metadata: metadata}})
		if lookups := g.otherScopes.byScope.Len(); orphan || err != nil || lookups != 0 {
			t.Errorf("metadata %q: got %v, %v after %d lookups", metadata, orphan, err, lookups)
		}
	}
}
