package uploads

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/resolve"
)

// The processes of a run share its sequence.
func TestRunSequence(t *testing.T) {
	name := filepath.Join(t.TempDir(), "sequence")
	if err := os.WriteFile(name, []byte("0000000000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const token = "f1:8c1d0f2ab64e97d3:nightly/report:00000000000000000048:422d5fde"
	inRun := resolve.Input{Token: resolve.Setting{Value: token}, Scope: resolve.Setting{Value: "nightly/report"}, Sequence: name}
	given := func(in resolve.Input) *Uploader {
		return &Uploader{settings: new(cli.Settings), scopes: &cli.Scopes{Choice: resolve.Given(in)}}
	}
	for _, in := range []resolve.Input{
		{Token: resolve.Setting{Value: token, FromFlag: true}, Scope: inRun.Scope, Sequence: name},
		{Token: inRun.Token, Scope: resolve.Setting{Value: "other", FromFlag: true}, Sequence: name},
	} {
		if n, err := openSequence(t.Context(), given(in)); n != 0 || err != nil {
			t.Errorf("%+v: %d, %v", in, n, err)
		}
	}
	const callers, each = 8, 50
	var mu sync.Mutex
	seen := make(map[int64]bool)
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			u := given(inRun)
			last := int64(0)
			for range each {
				n, err := openSequence(t.Context(), u)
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
	if n, err := openSequence(t.Context(), given(inRun)); len(seen) != callers*each || n != callers*each+1 || err != nil {
		t.Errorf("%d sequences, then %d, %v", len(seen), n, err)
	}
	for _, bad := range []string{"", "x\n", "0000000001", "-000000001\n", "9999999999\n", "0000000001\n2"} {
		if err := os.WriteFile(name, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := openSequence(t.Context(), given(inRun)); err == nil || n != 0 {
			t.Errorf("%q: %d", bad, n)
		}
	}
}
