package report

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// A shared scope is made before its bucket is proven, and an exclusive one afterwards. Only writers on
// AWS can do without the store test.
func TestDespiteProof(t *testing.T) {
	j := Init{Scope: "events"}
	says := func(onAWS bool, want string) {
		t.Helper()
		if got := strings.Join(j.DespiteStoreTest("s3://bucket", onAWS), ". "); got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
	const aws = "writers on AWS need no store test, and don't depend on this result"
	says(false, "")
	says(true, aws+"; to create the scope without it, leave out the argument s3://bucket")
	j.AddScope(scope.Made{Name: "events", Issuer: engine.IssuerID{1}, Created: true}, engine.Number{})
	says(true, "scope events was created before the store test, and remains. "+aws)
	j.AddScope(scope.Made{Name: "events", Issuer: engine.IssuerID{1}}, engine.Number{})
	says(false, "scope events exists already, and stays")
}
