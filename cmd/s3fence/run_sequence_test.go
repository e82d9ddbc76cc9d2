package main

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
)

// The processes of a run share its sequence.
func TestRunSequence(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sequence")
	if err := os.WriteFile(name, []byte("0000000000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const token = "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"
	newApp := func(args ...string) *app {
		a := &app{settings: settings{getenv: func(k string) string {
			return map[string]string{"S3FENCE_SEQUENCE": name, "S3FENCE_TOKEN": token, "S3FENCE_SCOPE": "nightly/report"}[k]
		}}}
		newRootCommand(a)
		if err := a.flags.Parse(args); err != nil {
			t.Fatal(err)
		}
		a.choice = resolve.Given(resolve.Input{Scope: a.given.scope.forResolve(), Token: a.given.token.forResolve(), Sequence: a.env.sequence})
		return a
	}
	for _, args := range [][]string{{"--token", token}, {"--scope", "other"}} {
		if n, err := openSequence(t.Context(), newApp(args...)); n != 0 || err != nil {
			t.Errorf("%v: %d, %v", args, n, err)
		}
	}
	const callers, each = 8, 50
	var mu sync.Mutex
	seen := make(map[int64]bool)
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			a := newApp()
			last := int64(0)
			for range each {
				n, err := openSequence(t.Context(), a)
				if err != nil || n <= last {
					t.Errorf("%d after %d, %v", n, last, err)
				}
				last = n
				mu.Lock()
				seen[n] = true
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if n, err := openSequence(t.Context(), newApp()); len(seen) != callers*each || n != callers*each+1 || err != nil {
		t.Errorf("%d sequences, then %d, %v", len(seen), n, err)
	}
	for _, bad := range []string{"", "x\n", "0000000001", "-000000001\n", "9999999999\n", "0000000001\n2"} {
		if err := os.WriteFile(name, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := openSequence(t.Context(), newApp()); err == nil || n != 0 {
			t.Errorf("%q: %d", bad, n)
		}
	}
}
