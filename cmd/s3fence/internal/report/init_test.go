package report

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// Only writers on AWS can do without the store test.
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
	j.AddScope(scope.Made{Name: "events", Issuer: engine.IssuerID{1}}, engine.Number{})
	says(false, "scope events exists already, and stays")
}

func TestQuestionBeforeAConversion(t *testing.T) {
	other := engine.Trace{Record: engine.Record{Scope: "old"}, URL: "s3://bucket/in/a"}
	question, otherwise := InitQuestion(scope.Made{
		Name: "uploads", Home: "s3://ops/team/", Owns: []string{"s3://bucket/"}, Workers: true, Converted: true, Others: []engine.Trace{other},
	})
	for _, want := range []string{"s3://ops/team/", "(the whole bucket)", "scope old", other.URL, "run, serve and sync", "--exclusive", "can't be undone"} {
		if !strings.Contains(question, want) || !strings.Contains(otherwise, want) {
			t.Errorf("%q is missing from %q or %q", want, question, otherwise)
		}
	}
}
