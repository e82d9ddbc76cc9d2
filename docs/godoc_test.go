package docs

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// The compiler does not check comments, so a rename can leave an internal name in a sample that users copy.
func TestGodocNamesNoInternalPackage(t *testing.T) {
	inComment := regexp.MustCompile(`(?m)^(    |\t+//|[A-Z]).*\b(engine|front|dirsync)\.[A-Z].*`)
	for _, l := range goList(t, "./...") {
		dir := strings.TrimPrefix(l.ImportPath, module)
		if len(l.GoFiles) == 0 || regexp.MustCompile(`/(internal|cmd|dev|examples)(/|$)`).MatchString(dir) {
			continue
		}
		text, err := exec.CommandContext(t.Context(), "go", "doc", "-all", l.Dir).Output()
		if err != nil {
			t.Fatalf("go doc %s: %v", l.ImportPath, err)
		}
		if lines := inComment.FindAll(text, -1); lines != nil {
			t.Errorf("the godoc of %s has internal names:\n%s", l.ImportPath, bytes.Join(lines, []byte("\n")))
		}
	}
}
