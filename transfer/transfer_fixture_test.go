package transfer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// An embedded store with an issuer.
func local(t *testing.T) *localstack.Local {
	t.Helper()
	l, err := localstack.Open(filepath.Join(t.TempDir(), "store"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
	return l
}

func issue(t *testing.T, l *localstack.Local, scope string) guard.Token {
	t.Helper()
	tok, err := l.Issue(t.Context(), scope)
	if err != nil {
		t.Fatal(err)
	}
	return tok
}

// tree creates a folder with files of the given texts, an hour old.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		write(t, filepath.Join(dir, name), text)
		age(t, filepath.Join(dir, name), time.Hour)
	}
	return dir
}

func write(t *testing.T, path, text string) {
	t.Helper()
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = os.WriteFile(path, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// summary collects results: "name outcome", or "name: error".
type summary struct {
	results []Result
	lines   []string
	err     error // the error that ended the sequence
}

func collect(seq func(func(Result, error) bool)) (s summary) {
	for r, err := range seq {
		switch {
		case err != nil && r.Key == "" && r.File == "":
			s.err = err
			continue
		case err != nil:
			s.lines = append(s.lines, fmt.Sprintf("%s: %v", r.Name, err))
		default:
			s.lines = append(s.lines, fmt.Sprintf("%s %s", r.Name, r.Outcome))
		}
		s.results = append(s.results, r)
	}
	return s
}

// count returns how many lines end in a text, or contain it.
func (s summary) count(text string) (n int) {
	for _, l := range s.lines {
		if strings.Contains(l, text) {
			n++
		}
	}
	return n
}
