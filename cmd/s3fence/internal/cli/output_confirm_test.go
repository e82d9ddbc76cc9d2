package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/base/usage"
)

// onWrite runs a function once something was written.
type onWrite struct {
	bytes.Buffer
	do func()
}

func (w *onWrite) Write(p []byte) (int, error) {
	defer w.do()
	return w.Buffer.Write(p)
}

// An unanswered prompt ends when the context does.
func TestAskInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	in, silent := io.Pipe()
	defer silent.Close()
	out := &onWrite{do: cancel}
	err := ask(ctx, in, out, "would do this\n")
	if ExitCode(err) != 130 || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("exit code %d, %v", ExitCode(err), err)
	}
	if got := out.String(); got != "would do this\nDo it? [y/N] \n" {
		t.Errorf("asked %q", got)
	}
}

func TestAsk(t *testing.T) {
	for in, want := range map[string]int{"y\n": 0, " YES \n": 0, "y": 0, "n\n": 1, "\n": 1, "yesterday\n": 1, "": 2} {
		if err := ask(t.Context(), strings.NewReader(in), io.Discard, ""); ExitCode(err) != want {
			t.Errorf("%q: exit code %d, want %d: %v", in, ExitCode(err), want, err)
		}
	}
	if err := ask(t.Context(), strings.NewReader("n\n"), io.Discard, ""); errors.Is(err, usage.Err) {
		t.Errorf("a no is no wrong call: %v", err)
	}
}
