package issuer

import (
	"context"
	"iter"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
)

// S3 issues tokens from one object per scope, which it updates by compare-and-swap. It is for users with an object
// store and no DynamoDB, and is safe for concurrent use.
//
// A token takes one request, or two if another process took one in the meantime. Processes that compete for one scope
// slow each other down: to take tokens many times per second, use [DynamoDB].
//
// The store must honour If-Match and If-None-Match. This type does not check that; s3fence doctor does.
type S3 issuer.S3

// NewS3 returns an issuer whose counters are the objects <prefix>/.s3fence/counters/<scope>.json of store. It makes no request.
func NewS3(store guard.Store, prefix string) *S3 {
	return (*S3)(issuer.NewS3(front.Unseal(store), prefix))
}

func (s *S3) inner() *issuer.S3 { return (*issuer.S3)(s) }

// Issue implements [guard.Issuer].
func (s *S3) Issue(ctx context.Context, scope string) (guard.Token, error) {
	return s.inner().Issue(ctx, scope)
}

// IssueAfter implements [guard.Issuer].
func (s *S3) IssueAfter(ctx context.Context, claim guard.Record) (guard.Token, error) {
	return s.inner().IssueAfter(ctx, claim)
}

// CreateScope creates the scope's counter with a new issuer id. An existing counter is never reset: its id is
// returned, and created is false. A counter alone allows no write: see [InitExclusive], or create a shared scope with the
// command s3fence init --workers.
func (s *S3) CreateScope(ctx context.Context, scope string) (id guard.IssuerID, created bool, err error) {
	return s.inner().CreateScope(ctx, scope)
}

// Peek returns the issuer id of the scope's counter and the last number that it issued, or 0. It takes no number.
func (s *S3) Peek(ctx context.Context, scope string) (guard.IssuerID, int64, error) {
	return s.inner().Peek(ctx, scope)
}

// Home returns the URL of the root that has the fence of an exclusive scope, and "" for any other scope.
func (s *S3) Home(ctx context.Context, scope string) (string, error) {
	return s.inner().Home(ctx, scope)
}

// Scopes yields each scope that has a counter, in no particular order. An error ends it.
func (s *S3) Scopes(ctx context.Context) iter.Seq2[string, error] {
	return s.inner().Scopes(ctx)
}

// Reconcile repairs a counter that was restored, copied or deleted, so that it issues only numbers above o.AtLeast.
// It never lowers a number. A counter that it can't repair is [guard.ErrIssuerRefuses].
func (s *S3) Reconcile(ctx context.Context, scope string, o ReconcileOptions) (Reconciled, error) {
	return s.inner().Reconcile(ctx, scope, o)
}

// Lease implements [LeaseStore].
func (s *S3) Lease(ctx context.Context, scope string) (LeaseRecord, error) {
	return s.inner().Lease(ctx, scope)
}

// SwapLease implements [LeaseStore].
func (s *S3) SwapLease(ctx context.Context, scope string, over guard.WriteID, next LeaseRecord, claim guard.Record) (LeaseRecord, error) {
	return s.inner().SwapLease(ctx, scope, over, next, claim)
}

// unwrap returns the implementation of an *S3, for which leases take extra care, and any other issuer as it is.
func unwrap[T LeaseStore](iss T) T {
	if s, ok := any(iss).(*S3); ok {
		return any(s.inner()).(T)
	}
	return iss
}
