package issuer

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

func TestTableRecordsTheVersionOfAnAbandonedLease(t *testing.T) {
	f, d := newExclusiveTable(t)
	f.lease()
	next, err := d.Lease(t.Context(), "nightly")
	if err != nil {
		t.Fatal(err)
	}
	next.Version, next.Released, next.Abandoned = guard.WriteID{2}, true, true
	if _, err := d.SwapLease(t.Context(), "nightly", guard.WriteID{1}, next, guard.Record{}); err != nil {
		t.Fatal(err)
	}
	in := f.updates[0]
	if got := expand(*in.UpdateExpression, in.ExpressionAttributeNames, in.ExpressionAttributeValues); !strings.Contains(got, `, lease_abandoned = "`+next.Version.String()+`"`) {
		t.Errorf("the update is %s", got)
	}
}

func TestLeaseInATableIsAbandonedOnlyAtTheRecordedVersion(t *testing.T) {
	for _, c := range []struct {
		released string
		recorded guard.WriteID
		want     bool
	}{{"1", guard.WriteID{1}, true}, {"1", guard.WriteID{2}, false}, {"0", guard.WriteID{1}, false}} {
		f, d := newExclusiveTable(t)
		f.lease()
		f.item[attrLeaseReleased], f.item[attrLeaseAbandoned] = num(c.released), str(c.recorded.String())
		if r, err := d.Lease(t.Context(), "nightly"); err != nil || r.Abandoned != c.want {
			t.Errorf("%+v: abandoned %t, %v", c, r.Abandoned, err)
		}
	}
}
