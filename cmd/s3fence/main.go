// Command s3fence writes to object storage under fencing tokens, so that a
// writer that wakes up late can't overwrite a newer owner's work.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// exitInterrupted is the exit code that shells report for a program killed by SIGINT.
const exitInterrupted = 128 + 2

func main() { os.Exit(run()) }

func run() int {
	end := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		end = append(end, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), end...)
	defer stop()
	// Restore the default action, so that a second signal kills.
	context.AfterFunc(ctx, stop)
	// Writing to a closed pipe then returns an error instead of killing the process
	// before it cleans up. Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	a := &app{console: console{stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}, settings: settings{getenv: os.Getenv}}
	code := a.main(ctx, os.Args[1:])
	if code == exitInterrupted && ctx.Err() != nil {
		dieInterrupted()
	}
	return code
}
