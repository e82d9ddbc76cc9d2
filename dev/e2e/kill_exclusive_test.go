//go:build unix

package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

// kill -9 during or after a hand-over in an exclusive scope. Build 2 claims while build 1 has a write
// in flight, and both are killed at one of the requests that follow. No build starts while that
// request can change the site. With -run.outwait the next one has the full wait, in all scopes at
// once, and the request arrives after it.
func TestKillExclusive(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(*killSeed, 5))
	fence := engine.ScopeFenceKey("", "site")
	requests := []faultproxy.Rule{
		{Method: http.MethodDelete, Key: "site/asset-1"},
		{Method: http.MethodPut, Key: fence}, // build 1 gives way
		{Method: http.MethodPut, Key: "site/asset-2"},
		{Method: http.MethodPut, Key: fence, Nth: 2}, // build 2 takes its permit
	}
	var kills, handOvers, waits, expired int
	var afterwards []func()
	for round := range *killRounds {
		s := newBusySite(t, fmt.Sprint("kill-exclusive-", round))
		writing := s.proxy.Hold(faultproxy.Rule{Method: http.MethodPut, Key: "site/asset-1"})
		builds := []*running{s.deploy(1)}
		reached(t, writing)
		builds = append(builds, s.deploy(2))
		serverstest.Until(t, "build 2 has claimed", func() bool {
			f, err := engine.New(s.direct, nil).ExclusiveScope(t.Context(), "", "site")
			return err == nil && f.Issuer.Label(f.Number) == "2"
		})
		at := requests[round%len(requests)]
		at.Fault.Kind = []faultproxy.Kind{faultproxy.Hold, faultproxy.Hold, faultproxy.HoldAnswer}[rng.IntN(3)]
		held := s.proxy.Hold(at)
		writing.Release()
		reached(t, held)
		for _, b := range builds {
			_ = b.Process.Kill() // build 1 may have ended
			if code, _ := b.endsWith(); code == -1 {
				kills++
				countKill(t)
			}
		}
		if at.Key != fence {
			handOvers++
		}

		next := s.deploy(3, "--no-wait")
		code, _ := next.endsWith()
		if code != 17 && (code != 0 || at.Key != fence) {
			t.Errorf("round %d: killed at %q, and the next build exited with %d:\n%s", round, at, code, next.stderr())
		}
		if code != 0 && !*outwait {
			continue
		}
		afterwards = append(afterwards, func() {
			build := 3
			if code != 0 {
				build, waits = 4, waits+1
				last := s.deploy(build, "--timeout", "0")
				if err := last.Wait(); err != nil {
					t.Errorf("round %d: %v:\n%s", round, err, last.stderr())
				}
			}
			letArrive(t, s.proxy, held)
			s.is(build)
			if at.Key == fence || at.Fault.Kind != faultproxy.Hold {
				return
			}
			if expired++; !slices.ContainsFunc(s.proxy.Requests(), func(q faultproxy.Request) bool {
				return len(q.Faults) > 0 && q.Key == at.Key && q.Upstream == http.StatusForbidden
			}) {
				t.Errorf("round %d: the store did not refuse %q", round, at)
			}
		})
	}
	for _, check := range afterwards {
		check()
	}
	t.Logf("seed %d: %d killed in %d scopes, in %d of them after a hand-over; %d full waits, and %d late writes refused by the store",
		*killSeed, kills, *killRounds, handOvers, waits, expired)
	if handOvers == 0 {
		t.Error("nobody handed over")
	}
}
