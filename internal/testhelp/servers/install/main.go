// Install finds or builds the named test servers, or all of them, and prints their locations to
// standard error. If the first argument is clients, it does the same for the third-party S3
// clients that the tests run.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"

	"github.com/s3fence/s3fence/internal/testhelp/servers"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	if len(os.Args) > 1 && os.Args[1] == "clients" {
		err = servers.InstallClients(ctx, os.Stderr, os.Args[2:]...)
	} else {
		err = servers.Install(ctx, os.Stderr, os.Args[1:]...)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
