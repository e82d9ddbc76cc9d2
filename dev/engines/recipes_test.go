//go:build unix

package engines

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// recipeModules stand in for Airflow, and for the user's module. The report takes until the file go exists.
var recipeModules = map[string]string{
	"airflow/sdk.py": `import types
def dag(**_): return lambda f: f
def task(f): return lambda: f(types.SimpleNamespace(log_url="log"))
`,
	"nightly.py": `import os, time
def build_report():
    print("computing", flush=True)
    while not os.path.exists("go"): time.sleep(0.05)
    return b"report"
`,
}

// The task of Airflow's recipe outlasts an outage, although it can't be suspended.
func TestAirflowRecipeInAnOutage(t *testing.T) {
	heavy(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/recipes/README.md")
	n := newNight(t, trial{client: "boto3"})
	n.check(err)
	recipe := regexp.MustCompile("(?s)\n## Airflow\n.*?```python\n(.*?)```").FindSubmatch(page)[1]
	dir := t.TempDir()
	n.check(os.CopyFS(dir, os.DirFS("../../python/src")))
	n.check(os.Mkdir(filepath.Join(dir, "airflow"), 0o700))
	n.check(os.WriteFile(filepath.Join(dir, "recipe.py"), regexp.MustCompile(`\bbucket\b`).ReplaceAll(recipe, []byte(bucket)), 0o600))
	for name, text := range recipeModules {
		n.check(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	n.job = n.start(`python "$DAGS/recipe.py"`, "DAGS="+dir, "S3FENCE_NO_PROOF=1")
	n.job.says("(computing)")
	n.down()
	n.tell("go")
	n.job.exits(0)
	if _, got := n.get("reports/result"); string(got) != "report" {
		t.Errorf("the result is %q", got)
	}
}

// backupRecipe returns the only file in testdata/backups that contains text. An earlier manual printed these
// samples, and programs that have copied them must keep working.
func (s *site) backupRecipe(text string) string {
	s.Helper()
	names, err := filepath.Glob("testdata/backups/*")
	s.check(err)
	var found []string
	for _, name := range names {
		block, err := os.ReadFile(name)
		s.check(err)
		if strings.Contains(string(block), text) {
			found = append(found, string(block))
		}
	}
	if len(found) != 1 {
		s.Fatalf("%d blocks of the recipe contain %q", len(found), text)
	}
	return found[0]
}
