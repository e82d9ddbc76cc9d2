package scope_test

import (
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/scope"
)

// Their counters are beside their fences, and the configured issuer must get no twin of one.
func TestScopesOfURLs(t *testing.T) {
	inFixture(t, func(f *fixture) {
		a, b := f.use("a"), f.use("day=1")
		f.shows(inData, a, b)
		f.shows(scope.StatusOptions{URL: "s3://data/day=1"}, b)
		f.repairs(scanData, nil, a+" stays", b+" stays")

		f.wipe("scopes/")
		f.shows(inData, a+" fence-lost", b+" fence-lost")
		f.wipe("")
		f.shows(inData, a+" fence-lost", b+" fence-lost")
		f.repairs(scanData, nil, a+" to 1", b+" to 1")
		f.use("day=1")
		_, err := f.Leave(f.Context(), a, "s3://data/a", scope.LeaveOptions{})
		f.is(err, nil)
		f.shows(inData, a, b)
		for scope := range f.local.Scopes(f.Context()) {
			t.Errorf("the issuer has a counter of %s", scope)
		}
	})
}

// The days were left, and their parent has taken over. After a wipe, only the operator knows that.
func TestLostScopesThatOverlap(t *testing.T) {
	inFixture(t, func(f *fixture) {
		first, second, apart := f.use("days/1"), f.use("days/2"), f.use("other")
		f.wipe("")
		parent, err := scope.Find(f.Context(), f.guard(), "s3://data/days/")
		f.is(err, nil)
		r := engine.Record{Issuer: engine.IssuerID{1}, Scope: parent.Name, Number: 1, Sequence: 1, WriteID: engine.WriteID{1}, State: engine.Live}
		_, err = front.Unseal(f.local.Store("data")).Put(f.Context(), "days/index", engine.PutRequest{
			Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: engine.Headers{Metadata: map[string]string{engine.RecordKey: r.String()}},
		})
		f.is(err, nil)
		want := []string{first + " scope-mismatch", second + " scope-mismatch", parent.Name + " scope-mismatch", apart + " to 1"}
		slices.Sort(want)
		f.repairs(scanData, nil, want...)
		f.repair(parent.Name, scanData)
		f.use("days")
	})
}
