package position_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer/position"
	"github.com/s3fence/s3fence/localstack"
)

// A consumer that has fallen behind can't overwrite what a later record of its partition wrote.
func ExamplePosition_Token() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	orders := position.New("cluster-1", "orders", "")

	for _, offset := range []int64{41, 40} {
		tok, _ := orders.Token("orders/3", offset)
		_, err := g.Put(ctx, tok, "customers/7.json", guard.Bytes(fmt.Append(nil, offset)), nil)
		fmt.Println(offset, "stale:", errors.Is(err, guard.ErrStale))
	}
	// Output:
	// 41 stale: false
	// 40 stale: true
}

// The notifications of one S3 object arrive out of order.
func ExamplePosition_Sequencer() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	uploads := position.New("s3", "uploads", "")

	for _, sequencer := range []string{"0055AED6DCD90281E6", "0055AED6DCD90281E5"} {
		at, _ := uploads.Sequencer("thumbnails/cat.jpg", sequencer)
		_, err := g.Put(ctx, at.Token, "cat.png", guard.Bytes([]byte(sequencer)), &guard.PutOptions{Sequence: at.Sequence})
		fmt.Println("stale:", errors.Is(err, guard.ErrStale))
	}
	// Output:
	// stale: false
	// stale: true
}

func ExamplePosition_SequenceNumber() {
	at, err := position.New("sqs", "orders.fifo", "").SequenceNumber("orders/group-7", "00000000017179869189")
	fmt.Println(at.Token.Number(), at.Sequence, err)
	// Output: 2 6 <nil>
}

// embedded opens the embedded store, which is an issuer too, in a temporary folder. The examples
// leave out the errors of their preparation.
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
