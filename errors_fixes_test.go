package s3fence_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/store/sdkerr"
)

// An interrupted wait has used up the owner's number, but costs the owner of a counter nothing.
func TestInterruptedWaitSaysHowToTryAgain(t *testing.T) {
	for name, run := range map[string]int64{"a counter": 0, "a number": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := open(t)
				killWriter(t, l, engine.Number{Run: run})
				ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
				defer cancel()
				o := s3fence.Options{Embedded: l, Number: engine.Number{Run: 2 * run}}
				_, err := s3fence.Own(ctx, nil, reports, &o)
				if !errors.As(err, new(*engine.WaitError)) {
					t.Fatal(err)
				}
				if strings.Contains(err.Error(), "higher Options.Number") != (run > 0) {
					t.Error(err)
				}
				if run > 0 {
					if _, err := s3fence.Own(t.Context(), nil, reports, &o); !errors.Is(err, engine.ErrReplayed) {
						t.Errorf("the same number: %v", err)
					}
					o.Number.Attempt = 2
				}
				if err := own(t, o).Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestMissingCounterNamesItsFix(t *testing.T) {
	store := front.Unseal(open(t).Store("bucket"))
	counters := issuer.NewS3(store, "")
	g := engine.New(store, nil)
	_, err := g.Issue(t.Context(), counters, "uploads")
	if !errors.As(err, new(*issuer.Error)) || !strings.Contains(err.Error(), "s3fence init") || !strings.Contains(err.Error(), "Reconcile") {
		t.Fatal(err)
	}
	if brief := sdkerr.Brief(err); !strings.HasSuffix(brief.Error(), "it has no counter") {
		t.Errorf("the command prints %v", brief)
	}
	if _, err := issuer.InitShared(t.Context(), g, counters, "uploads", issuer.SharedOptions{Owns: []string{store.URL("in/")}}); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Issue(t.Context(), counters, "uploads"); err != nil {
		t.Error(err)
	}
}
