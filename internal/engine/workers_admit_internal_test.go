package engine

import (
	"strings"
	"testing"
)

// The offered token has the number 5.
func TestWhyAFenceRefusesAWorker(t *testing.T) {
	own, other := IssuerID{1}, IssuerID{2}
	for name, tt := range map[string]struct {
		fence  ExclusiveScope
		reason Reason
		says   string // "" for no detail
	}{
		"left":                              {ExclusiveScope{Issuer: own, Workers: true, Number: leftNumber}, ErrStale, ""},
		"left under another counter":        {ExclusiveScope{Issuer: other, Workers: true, Number: leftNumber}, ErrStale, ""},
		"exclusive":                         {ExclusiveScope{Issuer: own, Number: 1}, ErrMalformedToken, "is exclusive"},
		"converted":                         {ExclusiveScope{Issuer: own, Workers: true, Number: 6, carried: 6}, ErrStale, "before the scope's conversion"},
		"converted, and then repaired":      {ExclusiveScope{Issuer: own, Workers: true, Number: 7, carried: 6}, ErrStale, "before a repair"},
		"converted under another counter":   {ExclusiveScope{Issuer: other, Workers: true, Number: 6, carried: 6}, ErrIssuerMismatch, ""},
		"being created":                     {ExclusiveScope{Issuer: own, Workers: true}, ErrIssuerRefuses, "not complete"},
		"converted with the token's number": {ExclusiveScope{Issuer: own, Workers: true, Number: 5, carried: 5}, "", ""},
	} {
		tt.fence.Scope, tt.fence.Owns = "s", []string{"s3://b/"}
		var got Refusal
		if r := tt.fence.refuseWorker(Record{Issuer: own, Scope: "s", Number: 5, Sequence: 1, State: Live}, "s3://b/k"); r != nil {
			got = *r
		} else if tt.reason == "" {
			continue
		}
		if tt.reason == "" || got.Reason != tt.reason || !strings.Contains(got.Detail, tt.says) || (got.Detail == "") != (tt.says == "") {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
