package engine

import (
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/codec"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// storeAndParse returns the body that stores f, and what a reader makes of it.
func storeAndParse(t *testing.T, f ExclusiveScope) (string, *ExclusiveScope, error) {
	t.Helper()
	req := f.request(Limit{}, WriteID{})
	body, err := io.ReadAll(req.Body.Reader())
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := parseExclusive(f.Scope, Object{Headers: req.Headers}, body, rules.StandardBounds())
	return string(body), parsed, err
}

func TestStoredNumbersOfAFence(t *testing.T) {
	ofURL := scopename.Of("s3://b/out/")
	for want, f := range map[string]ExclusiveScope{
		`"token":5`: {Scope: "job", Number: 5},
		`"token":9223372036854775806,"workers":5`:                 {Scope: ofURL, Workers: true, Number: 5},
		`"token":9223372036854775806,"floor":5`:                   {Scope: "many", Workers: true, Number: 5},
		`"token":9223372036854775806,"floor":0,"carried":3`:       {Scope: "many", Workers: true, carried: 3},
		`"token":9223372036854775807,"floor":9223372036854775807`: {Scope: "many", Workers: true, Number: leftNumber},
	} {
		f.Issuer, f.Owns = IssuerID{1}, []string{"s3://b/out/"}
		body, got, err := storeAndParse(t, f)
		if !strings.Contains(body, `,`+want+`,"owns":`) || !strings.HasSuffix(body, "}\n") {
			t.Errorf("%q lacks %s, or its newline", body, want)
		}
		if err != nil || got.Workers != f.Workers || got.Number != f.Number || got.carried != f.carried {
			t.Errorf("%s is read as %+v, %v", body, got, err)
		}
	}
}

func TestOnlyASharedFenceNeedsAPrefix(t *testing.T) {
	for _, workers := range []bool{false, true} {
		if body, _, err := storeAndParse(t, ExclusiveScope{Scope: "s", Issuer: IssuerID{1}, Workers: workers}); (err != nil) != workers {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestKindAndTitleOfAScope(t *testing.T) {
	ofURL, owns := scopename.Of("s3://b/out/"), []string{"s3://b/out/"}
	for _, c := range []struct {
		fence       ExclusiveScope
		kind, title string
	}{
		{ExclusiveScope{Scope: "job", Owns: owns}, "exclusive", "scope job"},
		{ExclusiveScope{Scope: ofURL, Owns: owns, Workers: true}, "shared", "s3://b/out/"},
		{ExclusiveScope{Scope: ofURL}, "exclusive", "scope " + ofURL},
	} {
		if kind, title := c.fence.Kind(), c.fence.title(); kind != c.kind || title != c.title {
			t.Errorf("got %q and %q, want %q and %q", kind, title, c.kind, c.title)
		}
	}
}

func TestStagesOfASharedFence(t *testing.T) {
	for name, c := range map[string]struct {
		fence             ExclusiveScope
		created, repaired bool
	}{
		"new":                {ExclusiveScope{Workers: true}, true, false},
		"complete":           {ExclusiveScope{Workers: true, Number: 1}, false, false},
		"in a conversion":    {ExclusiveScope{Workers: true, carried: 1}, false, false},
		"in a repair":        {ExclusiveScope{Workers: true, WaitsFor: beforeRebuild}, false, true},
		"exclusive":          {ExclusiveScope{}, false, false},
		"exclusive, rebuilt": {ExclusiveScope{Number: 1, WaitsFor: beforeRebuild}, false, false},
	} {
		if created, repaired := c.fence.isBeingCreated(), c.fence.inRepair(); created != c.created || repaired != c.repaired {
			t.Errorf("%s: being created: %t, in repair: %t", name, created, repaired)
		}
	}
}

// A release that does not know the floor sets only the token when it leaves a scope.
func TestLastTokenOutranksTheFloor(t *testing.T) {
	body := `{"s3fence_scope":2,"scope":"s","issuer":"0100000000000000","token":9223372036854775807,"floor":5,"owns":["s3://b/"]}`
	obj := Object{Headers: Headers{Metadata: map[string]string{exclusiveKey: codec.CheckDigits(body)}}}
	obj.LastModified = permitDate(0) // long after its request expired, but this fence is final
	if f, err := parseExclusive("s", obj, []byte(body), rules.StandardBounds()); err != nil || !IsLeft(f.Claim()) {
		t.Errorf("got %+v, %v", f, err)
	}
}
