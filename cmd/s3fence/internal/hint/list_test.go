package hint

import (
	"slices"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store"
)

func TestLostLeaseHasTheAdviceOfItsCause(t *testing.T) {
	lost := &issuer.LeaseError{Reason: guard.ErrLeaseLost, Cures: []guard.Cure{{Kind: guard.CureNewLease}}, Err: &s3store.Cause{Advice: []string{"raise the quota"}}}
	var l List
	l.AddError(Command{}, lost)
	if lines := l.Lines(Command{}, false); !slices.Contains(lines, "hint: raise the quota") {
		t.Errorf("%q", lines)
	}
}
