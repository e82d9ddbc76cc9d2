// Command s3fence writes to object storage under fencing tokens, so that a writer that resumes after a
// pause can't overwrite a newer owner's work.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/store/linger"
)

func main() { os.Exit(run()) }

func run() int {
	if os.Getpid() == 1 && startsJob(os.Args[1:]) {
		return reap()
	}
	ctx, stop := supervise.Interruptible(context.Background())
	defer stop()
	a := newApp(os.Stdin, os.Stdout, os.Stderr, os.Getenv)
	code := a.main(ctx, os.Args[1:])
	linger.Exit()
	if code == cli.ExitInterrupted && ctx.Err() != nil {
		supervise.DieInterrupted()
	}
	return code
}

// startsJob reports whether args select a command that runs a job.
func startsJob(args []string) bool {
	a := newApp(nil, nil, nil, nil)
	c, _, _ := newRootCommand(a).Find(args) // after an error, the nearest command
	return a.proc.TraitsOf(c).Hosts == traits.Child
}

// reap is all that a container's first process does for such a command. A second process does the rest.
func reap() int {
	code, err := supervise.Reap(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "s3fence:", err)
		return cli.ExitCode(err)
	}
	return code
}
