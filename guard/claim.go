package guard

import (
	"context"
)

// An Issuer is the source of tokens for its scopes, such as those of package issuer. Each scope's numbers must
// come from a single durable counter, never from a clock or from process memory.
//
// A wrapper should embed the concrete issuer, such as *issuer.DynamoDB, and so keep its other methods. If it overrides
// Issue, it must override IssueAfter too, which a Guard calls once the scope has been claimed. It must never cache or
// repeat a token. A lease that is taken through any wrapper of *issuer.S3 does not wait for its cancelled writes.
// A URL scope in a table bypasses a wrapper, so wrap the table's client instead. A shared scope keeps an item for
// each key beside its counter, so it needs one of s3fence's issuers, or such a wrapper.
type Issuer interface {
	// Issue takes the next number of scope: higher than every number that the scope ever issued to
	// anyone, whatever crashed in between. A lost response or a retry leaves a gap in the numbers, but
	// never repeats one.
	//
	// If the scope has no counter, or its counter can't be trusted (rolled back, recreated, counted in
	// two regions), the error is ErrIssuerRefuses. Any other error is a failure to reach the counter;
	// any token that was taken is never used.
	Issue(ctx context.Context, scope string) (Token, error)

	// IssueAfter is Issue for claim's scope, whose counter issued claim's number. It takes no number from a counter
	// that has claim's issuer id and is below that number. Such a counter was rolled back, and the error is
	// ErrIssuerRefuses. Repeated requests therefore can't advance it past the claim, and issue a number twice.
	IssueAfter(ctx context.Context, claim Record) (Token, error)
}

// An EventIssuer is an Issuer for workers that get events at least once.
type EventIssuer interface {
	Issuer
	// IssueFor returns the token of an event: a fresh one when the event is first seen, and
	// the same one on every redelivery, to any worker. A fresh number for an old event would
	// let its old output overwrite what newer events have written.
	IssueFor(ctx context.Context, scope, event string) (Token, error)
}

// Issue takes a token from iss for a scope, which is a name or the URL of a prefix, such as s3://bucket/out/. Create the scope
// once with s3fence init. In a shared scope, take a new token before you read each input: on each key the highest token wins.
//
// The error is [ErrIssuerRefuses] if the scope does not exist or its counter was rolled back, [ErrIssuerMismatch] if iss has
// another counter than the scope's, and [ErrMissingToken] if the scope is numbered. Other errors come from the issuer or from
// reading the scope fence.
//
// In an exclusive scope, Issue also claims the scope, with the wait and the errors of [Guard.Claim]. So no previous
// owner can change an object that the program reads afterwards. Call [Guard.Release] after the last write, or the
// next owner waits for minutes. In a shared scope, Issue fences out nobody.
func (g *Guard) Issue(ctx context.Context, iss Issuer, scope string) (Token, error) {
	return g.driver().Issue(ctx, iss, scope)
}

// ClaimOptions configure a Claim.
type ClaimOptions struct {
	// DryRun reports what would happen, without writing.
	DryRun bool
}

// Claim makes tok the owner of its exclusive scope: from then on a guarded write with a lower number is refused as
// [ErrStale], even at keys that the new owner never touched. A claim with a lower number than the owner's is refused, with the
// errors of [Guard.Put]. So is a claim on a store that failed the store test. A shared scope has no owner, so the claim of its
// token is refused with [ErrScopeMismatch]. opts may be nil.
//
// Claim returns only when no request of a previous owner can be
// applied any more (see [Options.Waiting]). [Guard.Issue] makes that claim itself. With a token from anywhere else,
// call Claim before reading or listing. A previous owner that is still running hands over in about a second. A
// claim with the current owner's number joins that owner, with the outcome [AlreadyApplied].
func (g *Guard) Claim(ctx context.Context, tok Token, opts *ClaimOptions) (Result, error) {
	return g.driver().Claim(ctx, tok, opts)
}

// Claimed returns the scope fence's record, or nil if the scope was never claimed. It always reads from the store.
func (g *Guard) Claimed(ctx context.Context, scope string) (*Record, error) {
	return g.driver().Claimed(ctx, scope)
}
