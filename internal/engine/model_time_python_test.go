package engine_test

import (
	"flag"
	"os/exec"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

var pythonBounds = flag.String("model.python", "1 0 0", "T, B and S of the model of time-limited replacement in Python")

// TestTimeModelInPython: an independent model of time-limited replacement, which shares no code
// with the guard, holds with the protocol's H, and breaks with one second less, and where the
// ledger is not carried.
func TestTimeModelInPython(t *testing.T) {
	if testing.Short() {
		t.Skip("left out: seven seconds of one core")
	}
	tier.Second(t)
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Fatalf("%v: install Python 3", err)
	}
	t.Parallel()
	args := append([]string{"../../docs/internals/time_model.py"}, strings.Fields(*pythonBounds)...)
	out, err := exec.CommandContext(t.Context(), python, args...).CombinedOutput()
	if err != nil || strings.Count(string(out), "choices of bodies that break it") != 3 {
		t.Errorf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}
