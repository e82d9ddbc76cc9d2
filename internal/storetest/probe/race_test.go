package probe_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/storetest/probe"
)

// A timingOut store closes the connection of a write that has waited for ten seconds.
type timingOut struct{ queueing }

func (s timingOut) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	begin := time.Now()
	res, err := s.queueing.Put(ctx, key, req)
	if time.Since(begin) > 10*time.Second {
		return engine.PutResult{}, io.ErrUnexpectedEOF
	}
	return res, err
}

func TestRacesGrowWhileTheStoreKeepsUp(t *testing.T) {
	bubble(t, "slow", func(t *testing.T) {
		l := newLiar(lies{})
		s := timingOut{queueing{l, make(chan struct{}, 1)}}
		r, err := probe.Run(t.Context(), probe.Target{Store: s, Remove: l.remove}, &probe.Options{Quick: true})
		if c := got(r, "create-race"); err != nil || !strings.HasSuffix(c.Got, "rounds of 4 writers") {
			t.Errorf("%+v: %v", c, err)
		}
	})
	bubble(t, "fast", func(t *testing.T) {
		l := newLiar(lies{})
		r, err := probe.Run(t.Context(), probe.Target{Store: l, Remove: l.remove}, nil)
		if c := got(r, "create-race"); err != nil || !strings.HasSuffix(c.Got, "22 rounds of 4 to 16 writers") {
			t.Errorf("%+v: %v", c, err)
		}
	})
}
