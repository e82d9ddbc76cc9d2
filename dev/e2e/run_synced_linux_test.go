package e2e

import (
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A sync without changes shows that the command was the job, so the daemon that it leaves is only an agent.
func TestDaemonAfterASyncWithoutChanges(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const daemon = `mkfifo $TMPDIR/begun; setsid sh -c 'echo >$TMPDIR/begun; exec sleep 600' >/dev/null & read begun <$TMPDIR/begun`
	for flags, reported := range map[string]bool{"--quiet": false, "--dryrun": true} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			script := `mkdir $TMPDIR/empty && s3fence sync ` + flags + ` $TMPDIR/empty s3://demo/out/ || exit; ` + daemon
			r := begin(t, nil, exclusiveEnv(t), "run", "-q", "--guard-s3", "--ttl", "1h", "--grace", "10ms", "--", "sh", "-c", script)
			defer sweep(r.Cmd)
			r.end(0)
			if leftBehind.MatchString(r.stderr()) != reported {
				t.Errorf("it said:\n%s", r.stderr())
			}
		})
	}
}
