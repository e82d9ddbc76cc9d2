package issuer_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// A waiting owner does the work that a crashed holder has left, even if another process ends the lease first.
func TestAcquireAfterAnotherProcessEndsADeadLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local, err := localstack.Open(t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer local.Close()
		ctx := t.Context()
		crashed := issuer.LeaseRecord{Owner: "crashed", Version: guard.WriteID{2}, TTL: time.Minute}
		if _, err := local.SwapLease(ctx, "dead", guard.WriteID{}, crashed, guard.Record{}); err != nil {
			t.Fatal(err)
		}
		expired := make(chan error, 1)
		go func() { expired <- issuer.ExpireLease(ctx, local, "dead") }()
		time.Sleep(30 * time.Second)
		lease, err := issuer.Acquire(ctx, local, "dead", issuer.LeaseOptions{Owner: "waiting"})
		if err != nil {
			t.Fatal(err)
		}
		if err := lease.Release(ctx); err != nil {
			t.Error(err)
		}
		if err := <-expired; err != nil {
			t.Error(err)
		}
	})
}
