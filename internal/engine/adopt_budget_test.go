package engine_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/base/pool"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

func TestAdoptWaitsForItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		g := newOwner(m)
		defer g.Release(t.Context())
		m.Overwrite("k", "content", map[string]string{"state": "old"})
		o := &engine.AdoptOptions{Budget: pool.NewBudget(0)}
		var last pool.Reservation
		for range pool.Start {
			last, _, _ = o.Budget.Reserve(t.Context(), -1)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := g.Adopt(ctx, ownerToken(t, 5), "k", o)
		if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, engine.ErrOutcomeUnknown) {
			t.Fatalf("with a full budget: %v", err)
		}

		time.AfterFunc(time.Second, func() {
			m.SetMetadata("k", "state", "new")
			last.Release()
		})
		mustAdopt(t, g, 5, "k", o)
		if state := stand(t, m, "k").Metadata["state"]; state != "new" {
			t.Errorf("the adoption has restored the metadata %q", state)
		}
		if _, waited, _ := o.Budget.Reserve(ctx, -1); waited {
			t.Error("the adoption has kept its reservation")
		}
	})
}

// A small object that was uploaded in parts is adopted by a download and a PUT.
func TestAdoptLimitsTheContentInMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mems3.New()
		g := newOwner(m)
		defer g.Release(t.Context())
		content := engine.Bytes(make([]byte, 5<<20))
		const objects = 7
		for i := range objects {
			up, err := m.CreateUpload(t.Context(), fmt.Sprint(i), engine.UploadRequest{})
			if err != nil {
				t.Fatal(err)
			}
			part, err := m.UploadPart(t.Context(), up, 1, content)
			if err == nil {
				_, err = m.CompleteUpload(t.Context(), up, engine.CompleteRequest{Condition: engine.IfAbsent(), Parts: []engine.Part{part}})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var downloads atomic.Int64
		proceed := make(chan struct{})
		m.Before = func(op, _ string) error {
			if op == "get" {
				downloads.Add(1)
				<-proceed
			}
			return nil
		}
		o := &engine.AdoptOptions{Budget: pool.NewBudget(0)}
		var adoptions sync.WaitGroup
		for i := range objects {
			adoptions.Go(func() {
				if _, err := g.Adopt(t.Context(), ownerToken(t, 5), fmt.Sprint(i), o); err != nil {
					t.Error(err)
				}
			})
		}
		time.Sleep(time.Second)
		if n := downloads.Load(); n != 6 {
			t.Errorf("%d concurrent downloads of 5 MiB, want 6", n)
		}
		close(proceed)
		adoptions.Wait()
	})
}
