// Install finds or builds the named test servers, or all of them, and prints their locations to
// standard error. If the first argument is clients, it does the same for the third-party S3
// clients that the tests run.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/s3fence/s3fence/localstack/servers"
)

// clientsTime is how long building the clients may take, if none is named.
const clientsTime = 5 * time.Minute

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	var err error
	switch {
	case len(os.Args) == 1 || os.Args[1] != "clients":
		err = servers.Install(ctx, os.Stderr, os.Args[1:]...)
	case len(os.Args) > 2:
		err = servers.InstallClients(ctx, os.Stderr, os.Args[2:]...)
	default:
		// The tests skip any client that takes longer to install. Go's cache keeps the packages
		// compiled so far, so the next build is faster.
		ctx, cancel := context.WithTimeout(ctx, clientsTime)
		err = servers.InstallClients(ctx, os.Stderr)
		cancel()
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
