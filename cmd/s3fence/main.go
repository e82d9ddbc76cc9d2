// Command s3fence writes to object storage under fencing tokens, so that a writer that resumes after a
// pause can't overwrite a newer owner's work.
package main

import (
	"context"
	"os"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/supervise"
	"github.com/s3fence/s3fence/internal/store/linger"
)

// exitInterrupted is the exit code that shells report for a program killed by SIGINT.
const exitInterrupted = 128 + 2

func main() { os.Exit(run()) }

func run() int {
	ctx, stop := supervise.Interruptible(context.Background())
	defer stop()
	a := &app{streams: streams{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}, settings: settings{getenv: os.Getenv}}
	code := a.main(ctx, os.Args[1:])
	linger.Exit()
	if code == exitInterrupted && ctx.Err() != nil {
		supervise.DieInterrupted()
	}
	return code
}
