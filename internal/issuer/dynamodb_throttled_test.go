package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/base/private"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// failingTable returns a table that responds to each attempt of a call for items with the error code that code returns, or
// else succeeds. quota is that of its client's retries.
func failingTable(t *testing.T, quota uint, code func(first bool) string) engine.WorkerTable {
	o := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".DescribeTable") {
			io.WriteString(w, anyAnswer)
			return
		}
		switch code := code(strings.HasPrefix(r.Header.Get("Amz-Sdk-Request"), "attempt=1;")); code {
		case "":
			io.WriteString(w, "{}")
		case "InternalServerError":
			http.Error(w, `{"__type": "InternalServerError"}`, http.StatusInternalServerError)
		default:
			http.Error(w, fmt.Sprintf(`{"__type": %q}`, code), http.StatusBadRequest)
		}
	}).Options()
	o.Retryer = retry.NewStandard(func(o *retry.StandardOptions) { o.RateLimiter = ratelimit.NewTokenRateLimit(quota) })
	d, err := issuer.OpenDynamoDB(t.Context(), dynamodb.New(o), "fences")
	if err != nil {
		t.Fatal(err)
	}
	return private.Lookup[engine.WorkerTable](d)
}

var someItem = engine.ItemKey{Scope: "nightly", Name: "key#1"}

func swapSomeItem(ctx context.Context, table engine.WorkerTable) error {
	_, err := table.SwapItem(ctx, someItem, engine.ItemChange{Set: engine.ItemAttributes{engine.ItemVersion: "a"}})
	return err
}

func readSomeItem(ctx context.Context, table engine.WorkerTable) error {
	_, err := table.GetItem(ctx, someItem)
	return err
}

func readSomeCounter(ctx context.Context, table engine.WorkerTable) error {
	_, err := table.ReadCounter(ctx, someItem.Scope)
	return err
}

// The first attempt of each call is throttled. The client's retry hides that, unless its quota is used up.
func TestThrottlingNarrowsTheWindow(t *testing.T) {
	type call = func(context.Context, engine.WorkerTable) error
	remove := func(ctx context.Context, table engine.WorkerTable) error { return table.DeleteItem(ctx, someItem) }
	list := func(ctx context.Context, table engine.WorkerTable) (err error) {
		for _, failed := range table.Items(ctx, someItem) {
			err = failed
		}
		return err
	}
	for name, tt := range map[string]struct {
		call  call
		code  string
		quota uint
	}{
		"a read":              {readSomeItem, "ProvisionedThroughputExceededException", 1 << 20},
		"a swap":              {swapSomeItem, "ThrottlingException", 1 << 20},
		"a delete":            {remove, "RequestLimitExceeded", 1 << 20},
		"a listing":           {list, "ThrottlingException", 1 << 20},
		"without any retries": {swapSomeItem, "ProvisionedThroughputExceededException", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				table := failingTable(t, tt.quota, func(first bool) string {
					if first {
						return tt.code
					}
					return ""
				})
				var running atomic.Int64
				do := func(ctx context.Context, nth, _ int) error {
					defer running.Add(-1)
					if n := running.Add(1); nth >= 2*pool.Start && n > pool.Start/2 {
						t.Errorf("%d calls are in progress", n)
					}
					time.Sleep(time.Second)
					return tt.call(ctx, table)
				}
				for err := range pool.Run(t.Context(), 0, pool.Items(slices.Values(make([]int, 3*pool.Start))), func() bool { return true }, do) {
					if (err != nil) != (tt.quota == 0) || (err != nil && !errors.Is(err, engine.ErrThrottled)) {
						t.Error(err)
					}
				}
			})
		})
	}
}

// A swap needs no release only if none of its attempts can have been applied.
func TestThrottledSwapIsNotApplied(t *testing.T) {
	for firstCode, want := range map[string]bool{"ThrottlingException": true, "InternalServerError": false} {
		synctest.Test(t, func(t *testing.T) {
			err := swapSomeItem(t.Context(), failingTable(t, 500, func(first bool) string {
				if first {
					return firstCode
				}
				return "ThrottlingException"
			}))
			if !errors.Is(err, engine.ErrThrottled) || errors.Is(err, engine.ErrNotApplied) != want {
				t.Errorf("after %s: %v", firstCode, err)
			}
		})
	}
}

func TestOnlyTransientErrorsOfReadsAreRetried(t *testing.T) {
	for code, want := range map[string]bool{
		"InternalServerError": true, "ThrottlingException": true,
		"AccessDeniedException": false, "ResourceNotFoundException": false, "UnrecognizedClientException": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			table := failingTable(t, 0, func(bool) string { return code })
			for _, err := range []error{readSomeItem(t.Context(), table), readSomeCounter(t.Context(), table)} {
				if again := engine.New(mems3.New(), nil).Pause(t.Context(), 1, err) == nil; again != want {
					t.Errorf("retried: %t, after %v", again, err)
				}
			}
		})
	}
}
