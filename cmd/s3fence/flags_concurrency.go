package main

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/internal/base/pool"
)

// adaptiveConcurrency gives --concurrency its usage in a command that leaves the default to package
// transfer.
func adaptiveConcurrency(f *pflag.FlagSet, usage string) {
	flag := f.Lookup("concurrency")
	flag.Usage = fmt.Sprintf("%s (default: %d, up to %d if they are small, fewer if the store throttles)", usage, pool.Start, pool.Most)
	flag.DefValue = "0" // which the help does not show
}

// givenConcurrency returns the value of --concurrency, or 0 if it was not given.
func (m manyFlags) givenConcurrency(f *pflag.FlagSet) int {
	if f.Changed("concurrency") {
		return m.concurrency
	}
	return 0
}
