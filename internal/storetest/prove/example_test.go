package prove_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/storetest/prove"
	"github.com/s3fence/s3fence/localstack"
)

// A guarantee holds with s3fence, and breaks without it.
func ExampleRun() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	claim := prove.Claims()[0]

	for _, plain := range []bool{false, true} {
		results, err := prove.Run(ctx, prove.Target{Store: front.Unseal(local.Store("bucket")), Plain: plain}, claim.Name)
		if err != nil {
			panic(err)
		}
		fmt.Printf("without the guard: %t, holds: %t, broken: %t\n", plain, results[0].Err == nil, errors.Is(results[0].Err, prove.ErrBroken))
	}
	// Output:
	// without the guard: false, holds: true, broken: false
	// without the guard: true, holds: false, broken: true
}

// embedded opens the embedded store, which is also an issuer, in a temporary directory. The examples
// omit error handling in their setup code.
func embedded() (local *localstack.Local, remove func()) {
	dir, err := os.MkdirTemp("", "s3fence-example-*")
	if err == nil {
		local, err = localstack.Open(dir, nil)
	}
	if err != nil {
		panic(err)
	}
	return local, func() {
		local.Close()
		os.RemoveAll(dir)
	}
}
