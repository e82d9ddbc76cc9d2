//go:build unix

package e2e

import (
	"regexp"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/tier"
)

// Whoever tries an example by hand must not shut out the builds that follow.
func TestExamplesUseTheLowestNumber(t *testing.T) {
	t.Parallel()
	texts := helpExamples(t)
	pages := []string{"README.md", "docs/pipelines.md", "docs/reference/deploys.md", "docs/troubleshooting.md", "docs/go.md", "docs/python.md", "action.yml"}
	for _, name := range pages {
		texts[name] = readDocs(t, name)
	}
	for name, text := range texts {
		for _, m := range regexp.MustCompile(`(?:--number[ =]|number=|number: )"?([0-9][0-9.]*)`).FindAllStringSubmatch(text, -1) {
			if m[1] != "1" && m[1] != "0" { // only init takes 0
				t.Errorf("%s has %s", name, m[0])
			}
		}
	}
	r := newRunner(t)
	r.build(7)
	r.shell(0, pipelineRecipe(t, "Guarding a deploy"), "BUILD=1")
	r.deploys(true, 1, workflowRun{run: 1})
}

func TestActionFailsUnlessALaterRunOwns(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	const script = `s3fence sync "$SOURCE" "$DESTINATION"`
	for name, tt := range map[string]struct {
		init, flags string
		with        map[string]string
	}{
		"sync":          {"true", "--scope s3://www/", nil},
		"a script":      {"true", "--scope s3://www/", map[string]string{"args": "", "run": script}},
		"a named scope": {"s3fence init --scope site --numbered --exclusive s3://www/", "--scope site", map[string]string{"scope": "site"}},
		"a store in args": {
			"s3fence init --local other --scope site --numbered --root s3://www/team --exclusive s3://www/site/", "--local other --scope site --root s3://www/team",
			map[string]string{"scope": "site", "destination": "s3://www/site/", "args": "--local other --delete\n--root=s3://www/team"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRunner(t)
			r.shell(0, tt.init)
			w := workflowRun{run: 1, id: 9050, with: tt.with}
			own := func(number, label string) {
				r.shell(0, "echo a >a; s3fence put "+tt.flags+" --number "+number+" a s3://www/site/"+number, "S3FENCE_OWNER="+label)
			}
			own("100.1", "by hand")
			r.isBlocked("100.1", w)
			own("101.1", "https://github.example/team/site/actions/runs/10000")
			r.deploys(false, 1, w)
			own("102.1", "https://github.example/team/site2/actions/runs/9102")
			r.isBlocked("102.1", w)
			own("103.1", "https://github.example/team/site/actions/runs/9049")
			r.isBlocked("103.1", w)
		})
	}
}

func TestActionFailsBelowAnInheritedNumber(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.shell(0, "s3fence claim --number 812 --scope s3://www/old/ && s3fence leave --yes s3://www/old/")
	r.build(1)
	r.action(14, workflowRun{run: 1, with: map[string]string{"args": "", "run": "true"}})
	log, _ := r.action(14, workflowRun{run: 1})
	submatch(t, "hint: .*(#when-the-numbering-restarts)", log)
	r.shell(0, "s3fence init --numbered --scope s3://www/ --number 0 --yes")
	r.deploys(true, 1, workflowRun{run: 1})
}

func TestActionKeepsTheUsersLabel(t *testing.T) {
	tier.Second(t)
	t.Parallel()
	r := newRunner(t)
	r.env = append(r.env, "S3FENCE_OWNER=team blue")
	r.deploys(true, 2, workflowRun{run: 2})
	r.deploys(false, 1, workflowRun{run: 1})
	r.shell(0, "s3fence claim --show --scope s3://www/ | grep 'runs/9002 team blue'")
}
