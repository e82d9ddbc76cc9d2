package issuer

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestS3ExclusiveCounter(t *testing.T) {
	f, s := newScripted()
	if _, err := s.Reconcile(t.Context(), "nightly", ReconcileOptions{Home: testHome}); err != nil {
		t.Fatal(err)
	}
	stored := string(f.body)
	if tok, err := scripted(f).Issue(t.Context(), "nightly"); err != nil || tok.Home() != testHome || !strings.Contains(stored, `"s3fence_counter":2`) {
		t.Fatalf("%v, %v from %s", tok, err, stored)
	}
	f.body = []byte(strings.Replace(stored, testHome, "nowhere", 1))
	if _, err := scripted(f).Issue(t.Context(), "nightly"); !errors.Is(err, guard.ErrIssuerRefuses) || !strings.Contains(err.Error(), "no valid home") {
		t.Errorf("with a damaged home: %v", err)
	}
	f.body = []byte(strings.Replace(stored, `"s3fence_counter":2`, `"s3fence_counter":1`, 1))
	if tok, err := scripted(f).Issue(t.Context(), "nightly"); err != nil || tok.Home() != "" {
		t.Errorf("a home in format 1: %v, %v", tok, err)
	}
}

func TestS3StateKeepsItsFields(t *testing.T) {
	var c counterState
	c.set("colour", json.RawMessage("1"))
	if c.setKind(Counter{Home: testHome}); c.home() != testHome || string(c.rest["colour"]) != "1" {
		t.Errorf("%+v", c)
	}
	for named, bad := range map[string]counterState{"issuer id": {Issuer: "damaged", Scope: "nightly"}, "scope": {Issuer: "00000000deadbeef", Scope: "no spaces"}} {
		if tok, err := bad.token(1); err == nil || !strings.Contains(err.Error(), named) {
			t.Errorf("%+v: %v, %v", bad, tok, err)
		}
	}
}
