//go:build unix

package e2e

import (
	"regexp"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// An organisation may demand that every action is pinned, even one that another action uses.
func TestActionPinsItsActions(t *testing.T) {
	t.Parallel()
	used := regexp.MustCompile(`uses: (\S+)`).FindAllStringSubmatch(readDocs(t, "action.yml"), -1)
	for _, m := range used {
		if !regexp.MustCompile(`@[0-9a-f]{40}$`).MatchString(m[1]) {
			t.Errorf("%s is not pinned to a commit", m[1])
		}
	}
	if len(used) == 0 {
		t.Error("it uses no action")
	}
}

// A script is superseded in the place that args lead to.
func TestActionFindsAScriptsScopeByArgs(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	supersedes := func(t *testing.T, r runner, with map[string]string) {
		with["run"] = "true"
		for _, step := range []struct {
			run      int
			deployed string
		}{{2, "true"}, {1, "false"}} {
			if log, deployed := r.action(0, workflowRun{run: step.run, with: with}); deployed != step.deployed {
				t.Errorf("run %d: deployed=%s\n%s", step.run, deployed, log)
			}
		}
	}
	t.Run("root", func(t *testing.T) {
		t.Parallel()
		r := newRunner(t)
		r.shell(0, "s3fence init --local other --scope site --numbered --root s3://www/team --exclusive s3://www/site/")
		supersedes(t, r, map[string]string{"scope": "site", "destination": "s3://www/site/", "args": "--local other --root s3://www/team"})
	})
	t.Run("no proof", func(t *testing.T) {
		t.Parallel()
		u := aNewUser(t)
		r := newRunner(t)
		for name, value := range u.with("S3FENCE_NO_PROOF", "", "S3FENCE_LOCAL", "").env {
			r.env = append(r.env, name+"="+value)
		}
		supersedes(t, r, map[string]string{"destination": u.url + "site/", "args": "--no-proof --endpoint-url " + u.minio.URL})
	})
}
