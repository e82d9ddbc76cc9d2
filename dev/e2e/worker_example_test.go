package e2e

import (
	"fmt"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
	"github.com/s3fence/s3fence/localstack"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/worker"
)

// A worker in a named scope stores identical content for any number of events, in a store whose ETags repeat.
func TestEqualMessages(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	local, err := localstack.Open(t.TempDir(), &localstack.Options{MD5ETags: true})
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	w := worker.New(guard.New(local.Store("reports"), &guard.Options{Profile: s3store.AWSProfile("reports")}), local, "reports", nil)
	for n := range 300 {
		job, err := w.Begin(t.Context(), fmt.Sprint("message ", n))
		if err == nil {
			_, err = job.Put(t.Context(), "latest/sales.txt", guard.Bytes([]byte("OK")), nil)
		}
		if err != nil {
			t.Fatalf("message %d has failed: %v", n, err)
		}
	}
}
