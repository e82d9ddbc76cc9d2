package e2e

import (
	"net/http"
	"testing"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/faultproxy"
	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// If a key is deleted just before rm reads it, a worker that is older than the rm still can't create it again.
func TestRmOfAKeyThatIsDeletedFirst(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		recursive, byWorker bool
		exit                int
	}{
		"-r, by a worker":       {true, true, 0},
		"-r, by another client": {true, false, 0},
		"one key, by a worker":  {false, true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, _ := withWorkersScope(t)
			p.do(0, "", "put", "")
			deleter := p.beginEvent("delete")
			paused := p.beginEvent("put")
			args := []string{"rm", "--scope", p.scope, p.file}
			if tt.recursive {
				args = []string{"rm", "-r", "--scope", p.scope, p.scope}
			}
			held := p.toStore.Add(faultproxy.Rule{Method: http.MethodHead, Key: "out/k", Fault: faultproxy.Fault{Kind: faultproxy.Hold}})
			rm := p.begin(t, args...)
			reached(t, held)
			if tt.byWorker {
				_, err := deleter.Delete(t.Context(), "out/k", nil)
				p.check(err)
			} else {
				p.remove("out/k")
			}
			held.Release()
			rm.end(tt.exit)
			res, err := paused.Put(t.Context(), "out/k", s3fence.Bytes([]byte("old")), nil)
			if got := p.read("out/k"); err != nil || res.Outcome != "superseded" || got != "" {
				t.Errorf("the worker gets %q, %v, and the key holds %q", res.Outcome, err, got)
			}
		})
	}
}

// A mistyped key gets no item, which would never expire.
func TestRmOfAKeyThatNeverExisted(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	p, _ := withWorkersScope(t)
	paused := p.beginEvent("put")
	p.run(t, 1, "not found", "rm", "--scope", p.scope, p.file)
	if res, err := paused.Put(t.Context(), "out/k", s3fence.Bytes([]byte("x")), nil); err != nil || res.Outcome != "created" {
		t.Errorf("the worker gets %q, %v", res.Outcome, err)
	}
}
