package guard_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// A write can be repeated with its write id, for example after a crash.
func ExampleGuard_Put() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	var id guard.WriteID
	rand.Read(id[:])
	opts := &guard.PutOptions{WriteID: id, Headers: guard.Headers{ContentType: "text/csv"}}

	for range 2 {
		res, err := g.Put(ctx, tok, "today.csv", guard.Bytes([]byte("berlin,3")), opts)
		fmt.Println(res.Outcome, err)
	}
	// Another write to the key needs a higher number or sequence.
	_, err := g.Put(ctx, tok, "today.csv", guard.Bytes([]byte("berlin,4")), nil)
	fmt.Println(errors.Is(err, guard.ErrReplayed))
	// Output:
	// created <nil>
	// already-applied <nil>
	// true
}

func ExampleGuard_PutStream() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "backup")

	res, err := g.PutStream(ctx, tok, "dump.sql", strings.NewReader("of any length"), nil)
	fmt.Println(res.Outcome, res.Bytes, err)
	// Output: created 13 <nil>
}

// In a shared scope, the key's item keeps a stale writer from bringing the object back.
func ExampleGuard_Delete() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	late, _ := g.Issue(ctx, local, "report")
	newer, _ := g.Issue(ctx, local, "report")

	res, err := g.Delete(ctx, newer, "today.csv", &guard.DeleteOptions{Absent: true})
	fmt.Println(res.Outcome, err)
	_, err = g.Put(ctx, late, "today.csv", guard.Bytes([]byte("old")), nil)
	fmt.Println(errors.Is(err, guard.ErrStale))
	// Output:
	// deleted <nil>
	// true
}
