//go:build unix

package e2e

import (
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// A near miss in the input args fails the step, and leaves the run's number unused.
func TestActionRefusesANearMiss(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.build(1)
	r.shell(0, "mkdir dist/uploads; echo photo >dist/uploads/a")
	r.action(0, workflowRun{run: 1})
	r.shell(0, "rm -r dist/uploads")
	for _, args := range []string{"--delete\n--exclude=*/uploads/*", "--delete --exclude 'www/uploads/*'", "--delete\n--exclude="} {
		r.action(2, workflowRun{run: 2, with: map[string]string{"args": args}})
	}
	r.deploys(true, 2, workflowRun{run: 2, with: map[string]string{"args": "--delete\n--exclude=/uploads"}})
	r.shell(0, "s3fence stat s3://www/uploads/a")
}
