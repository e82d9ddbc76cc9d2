package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

// A tool is another program to compare with.
type tool struct {
	name string
	path string // "" if it is unavailable
	says string // the version that it reports
}

func pinnedTools() []*tool {
	return []*tool{{name: "mc"}, {name: "rclone"}, {name: "s5cmd"}, {name: "aws"}}
}

// find takes the version that the gateway's tests use, and installs it if need be. Failing
// that, it takes the one on PATH.
func (t *tool) find(ctx context.Context, progress io.Writer) error {
	err := servers.InstallClients(ctx, progress, t.name)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		t.path, err = servers.Client(t.name)
	}
	if err != nil {
		path, missing := exec.LookPath(t.name)
		if missing != nil {
			fmt.Fprintf(progress, "%s is left out: %v\n", t.name, errors.Join(err, missing))
			return nil
		}
		fmt.Fprintf(progress, "%s is the one on PATH\n", t.name)
		t.path = path
	}
	args := []string{"--version"}
	if t.name == "s5cmd" || t.name == "rclone" {
		args = []string{"version"}
	}
	out, err := exec.CommandContext(ctx, t.path, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", t.name, args[0], err, out)
	}
	t.says, _, _ = strings.Cut(strings.TrimSpace(string(out)), "\n")
	if t.name == "mc" && strings.Contains(t.says, "Midnight") {
		fmt.Fprintln(progress, "mc is left out: the one on PATH is Midnight Commander")
		t.path = ""
	}
	return nil
}
