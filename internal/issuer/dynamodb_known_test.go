package issuer

import (
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestCreatedCounterIsUpdatedInItsLayout(t *testing.T) {
	f := newRegionalTable()
	f.item = nil
	d := f.open(t, "fences")
	if _, created, err := d.CreateScope(t.Context(), "nightly"); err != nil || !created {
		t.Fatalf("created %t, %v", created, err)
	}
	if got := f.firstUpdate(t, d); got != "fences counter number" {
		t.Errorf("it updates %q", got)
	}
}

func TestReadOfARecreatedCounterAtTheSameNumberKeepsTheKnownID(t *testing.T) {
	f := newFakeTable()
	d := open(t, f)
	if _, err := d.Issue(t.Context(), "nightly"); err != nil {
		t.Fatal(err)
	}
	recreated := guard.Record{Issuer: guard.IssuerID{7}, Scope: "nightly", Number: 48}
	f.item[attrIssuer] = str(recreated.Issuer.String())
	if last, err := (workerTable{d}).LastIssued(t.Context(), recreated); err != nil || last != 48 {
		t.Fatalf("%d, %v", last, err)
	}
	_, err := d.Issue(t.Context(), "nightly")
	wantRefused(t, err, "the counter was recreated")
}
