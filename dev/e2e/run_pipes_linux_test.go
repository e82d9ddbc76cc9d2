package e2e

import (
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// The caller's shell runs the rest of a line outside the run. A run that succeeds without any write says so,
// even if its check has found nothing, and the form that it names guards the whole line.
func TestRestOfTheLineIsOutside(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const upload = `$JOB upload s3://demo/out/dump`
	for name, tt := range map[string]struct {
		line    string
		outside bool
	}{
		"a pipe":                 {`s3fence run --guard-s3 -- echo rows | cat`, true},
		"a pipe and a check":     {`s3fence run --guard-s3 --check-bypass -- echo rows | cat`, true},
		"a list":                 {`s3fence run --guard-s3 -- true && echo rows`, true},
		"a dump that fails":      {`s3fence run --guard-s3 -- false | cat`, false},
		"a crash":                {`! s3fence run --guard-s3 -- bash -o pipefail -c 'kill -KILL $$'`, false},
		"a quiet run":            {`s3fence run --guard-s3 -q -- echo rows | cat`, false},
		"the whole line":         {`s3fence run --guard-s3 --require-guarded -- bash -o pipefail -c 'echo rows | cat | ` + upload + `'`, false},
		"a write of s3fence put": {`s3fence run --guard-s3 -- bash -o pipefail -c 'echo rows | s3fence put - s3://demo/out/dump'`, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := machine{&story{t: t, env: exclusiveEnv(t)}, t.TempDir()}.start("sh", "-c", tt.line)
			r.end(0)
			said := r.stderr()
			if strings.Contains(said, "commands after | or && are outside the run") != tt.outside {
				t.Errorf("it said:\n%s", said)
			}
		})
	}
}
