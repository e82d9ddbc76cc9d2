package guard_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// A Session numbers the writes of one token, so that it can write a key many times.
func ExampleGuard_OpenSession() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	defer g.Release(ctx) // the next run would otherwise wait for minutes
	exclusive(g, local, "report")
	s, err := g.OpenSession(ctx, local, "report", nil)
	if err != nil {
		panic(err)
	}
	for _, status := range []string{"running", "done"} {
		res, err := s.Put(ctx, "status", guard.Bytes([]byte(status)), nil)
		fmt.Println(res.Outcome, res.Record.Fence(), err)
	}
	// Output:
	// created 1 <nil>
	// replaced 1.2 <nil>
}

// A token is text, so that an owner can hand it to another process.
func ExampleGuard_ResumeSession() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	exclusive(g, local, "report")
	owner, _ := g.OpenSession(ctx, local, "report", nil)
	text := owner.Token().String()

	tok, err := guard.ParseToken(text)
	if err != nil {
		panic(err)
	}
	other := guard.New(local.Store("bucket"), nil)
	defer other.Release(ctx)
	helper, _ := other.ResumeSession(ctx, tok, nil)
	res, err := helper.Put(ctx, "part-7.csv", guard.Bytes([]byte("berlin,3")), nil)
	fmt.Println(res.Outcome, res.Record.Number, err)
	// Output: created 1 <nil>
}

// A claim fences out older owners, also at keys that the new one has not written.
func ExampleGuard_Claim() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	exclusive(g, local, "report")
	older, _ := local.Issue(ctx, "report") // Guard.Issue would claim the scope
	newer, _ := local.Issue(ctx, "report")

	if _, err := g.Claim(ctx, newer, nil); err != nil {
		panic(err)
	}
	_, err := g.Put(ctx, older, "any.csv", guard.Bytes(nil), nil)
	fmt.Println(err)
	// Output: stale token 1 for s3://bucket/any.csv: scope report is claimed with 2
}

// An owner of an exclusive scope releases its permit, so that the next one need not wait.
func ExampleGuard_Release() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	_, _ = issuer.InitExclusive(ctx, g, local, "report", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}})
	s, _ := g.OpenSession(ctx, local, "report", nil)
	_, _ = s.Put(ctx, "out/today.csv", guard.Bytes([]byte("berlin,3")), nil)
	fmt.Println(g.Release(ctx))

	next := guard.New(local.Store("bucket"), &guard.Options{NoWait: true})
	defer next.Release(ctx)
	s, err := next.OpenSession(ctx, local, "report", nil)
	fmt.Println(s.Token().Number(), err)
	// Output:
	// <nil>
	// 2 <nil>
}

// A refusal has the facts, and the cures in the order to try them.
func ExampleRefusal() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	g := guard.New(local.Store("bucket"), nil)
	older, _ := g.Issue(ctx, local, "report")
	newer, _ := g.Issue(ctx, local, "report")
	_, _ = g.Put(ctx, newer, "today.csv", guard.Bytes([]byte("new")), nil)

	_, err := g.Put(ctx, older, "today.csv", guard.Bytes([]byte("old")), nil)
	if r, ok := errors.AsType[*guard.Refusal](err); ok {
		fmt.Println(r.Key, "holds", r.Held.Number, "and was offered", r.Offered.Number)
		fmt.Println(r.Cures[0].Kind)
	}
	fmt.Println(errors.Is(err, guard.ErrStale))
	// Output:
	// today.csv holds 2 and was offered 1
	// stop
	// true
}

// printer is an Observer that prints each operation.
type printer struct{}

func (printer) Begin(ctx context.Context, op guard.Operation) (context.Context, func(guard.Completion)) {
	return ctx, func(c guard.Completion) { fmt.Println(op.Op, op.URL, c.Outcome, c.Err) }
}

func ExampleObserver() {
	local, remove := embedded()
	defer remove()
	ctx := context.Background()
	tok, _ := guard.New(local.Store("bucket"), nil).Issue(ctx, local, "report")
	g := guard.New(local.Store("bucket"), &guard.Options{Observer: printer{}, Issuer: local})
	_, _ = g.Put(ctx, tok, "today.csv", guard.Bytes([]byte("berlin,3")), nil)
	// Output: put s3://bucket/today.csv created <nil>
}
