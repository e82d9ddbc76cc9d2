package guard_test

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/s3fence/s3fence/guard"
)

// A floor refuses an object that is older than one that the reader has seen.
func ExampleGuard_Get() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, tok, "today.csv", guard.Bytes([]byte("berlin,3")), nil)

	info, body, err := g.Get(ctx, "today.csv", nil)
	if err != nil {
		panic(err)
	}
	defer body.Close()
	text, _ := io.ReadAll(body)
	fmt.Printf("%s, written with %d\n", text, info.Record.Number)

	newer, _ := g.Issue(ctx, local, "report")
	_, _, err = g.Get(ctx, "today.csv", &guard.GetOptions{Floor: newer.Floor()})
	fmt.Println(errors.Is(err, guard.ErrStale))
	// Output:
	// berlin,3, written with 1
	// true
}

func ExampleGuard_Stat() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, tok, "today.csv", guard.Bytes([]byte("berlin,3")), nil)

	info, err := g.Stat(ctx, "today.csv")
	fmt.Println(info.Size, info.Record.Scope, info.Record.Number, err)
	// Output: 8 report 1 <nil>
}

// Walk leaves out  s3fence's own objects.
func ExampleGuard_Walk() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	tok, _ := g.Issue(ctx, local, "report")
	for _, key := range []string{"a.csv", "b.csv", "c.csv"} {
		_, _ = g.Put(ctx, tok, key, guard.Bytes([]byte(key)), nil)
	}
	_, _ = g.Delete(ctx, tok, "b.csv", &guard.DeleteOptions{Sequence: 2})

	for info, err := range g.Walk(ctx, "", nil) {
		fmt.Println(info.Key, err)
	}
	// Output:
	// a.csv <nil>
	// c.csv <nil>
}
