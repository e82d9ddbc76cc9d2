package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/internal/base/usage"
)

// Confirm shows what would be done and asks for confirmation. otherwise says how to proceed without a terminal.
func (out *Output) Confirm(ctx context.Context, text, otherwise string) error {
	in, ok := out.Stdin.(*os.File)
	if !ok || !console.IsTerminal(in) {
		return usage.Errorf("there is no terminal to ask on, so nothing was changed: %s", otherwise)
	}
	return ask(ctx, in, out.Stderr, text)
}

// ask shows text and returns nil after a yes. It stops waiting when ctx ends.
func ask(ctx context.Context, in io.Reader, out io.Writer, text string) error {
	fmt.Fprintf(out, "%sDo it? [y/N] ", text)
	type reading struct {
		line string
		err  error
	}
	read := make(chan reading, 1)
	go func() { // a read from a terminal can't be cancelled
		line, err := bufio.NewReader(in).ReadString('\n')
		read <- reading{line, err}
	}()
	var r reading
	select {
	case r = <-read:
	case <-ctx.Done():
		fmt.Fprintln(out) // end the line of the question
		return fmt.Errorf("interrupted, so nothing was changed: %w", ctx.Err())
	}
	switch answer := strings.ToLower(strings.TrimSpace(r.line)); {
	case answer == "y" || answer == "yes":
		return nil
	case r.err != nil:
		return usage.Errorf("there was no answer, so nothing was changed: pass --yes to do it without asking")
	}
	return errors.New("not confirmed, so nothing was changed")
}
