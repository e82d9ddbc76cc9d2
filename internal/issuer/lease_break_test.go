package issuer_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/localstack"
)

// A hungJob holds the lease of scope "job" and has claimed it, in fake time.
type hungJob struct {
	*testing.T
	local  *localstack.Local
	leases issuer.ExclusiveIssuer
	guard  *engine.Guard
	lease  *issuer.Lease
}

func withHungJob(t *testing.T, f func(j *hungJob)) {
	for _, name := range []string{"embedded", "S3"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				local, err := localstack.Open(t.TempDir(), nil)
				j := &hungJob{T: t, local: local, leases: local}
				j.is(err, nil)
				defer local.Close()
				if strings.HasSuffix(name, "S3") {
					j.leases = issuer.NewS3(front.Unseal(local.Store("counters")), "")
				}
				j.guard = j.newGuard("ann")
				_, err = issuer.InitExclusive(t.Context(), j.guard, j.leases, "job", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/out/"}})
				j.is(err, nil)
				j.lease = j.acquire(issuer.LeaseOptions{Owner: "ann", Guard: j.guard})
				defer func() { j.is(errors.Join(j.guard.Release(t.Context()), j.lease.Release(t.Context())), nil) }()
				_, err = j.guard.Claim(t.Context(), j.lease.Token(), nil)
				j.is(err, nil)
				f(j)
			})
		})
	}
}

func (j *hungJob) is(err, want error) {
	j.Helper()
	if !errors.Is(err, want) {
		j.Fatalf("got %v, want %v", err, want)
	}
}

func (j *hungJob) newGuard(user string) *engine.Guard {
	return engine.New(front.Unseal(j.local.Store("bucket")), &engine.Options{Root: "team", Owner: engine.Owner{User: user}, NoWait: true})
}

func (j *hungJob) acquire(o issuer.LeaseOptions) *issuer.Lease {
	j.Helper()
	l, err := issuer.Acquire(j.Context(), j.leases, "job", o)
	j.is(err, nil)
	return l
}

func (j *hungJob) record() issuer.LeaseRecord {
	j.Helper()
	r, err := j.leases.Lease(j.Context(), "job")
	j.is(err, nil)
	return r
}

// notices checks that the job gives up its lease within a heartbeat, and says who displaced it.
func (j *hungJob) notices(says string) {
	j.Helper()
	time.Sleep(issuer.DefaultLeaseTTL / 2)
	synctest.Wait()
	if err := context.Cause(j.lease.Context()); !errors.Is(err, issuer.ErrLeaseLost) || !strings.Contains(err.Error(), says) {
		j.Fatalf("the lease ended with %v, want %q", err, says)
	}
}

// onRelease calls do before a lease is released.
type onRelease struct {
	issuer.LeaseStore
	do func()
}

func (s onRelease) SwapLease(ctx context.Context, scope string, over engine.WriteID, next issuer.LeaseRecord, claim engine.Record) (issuer.LeaseRecord, error) {
	if next.Released {
		s.do()
	}
	return s.LeaseStore.SwapLease(ctx, scope, over, next, claim)
}

func TestBreakLeaseFencesFirst(t *testing.T) {
	withHungJob(t, func(j *hungJob) {
		time.Sleep(time.Hour)
		if r := j.record(); j.lease.Context().Err() != nil || r.Root != "s3://bucket/team/" {
			j.Fatalf("before the break: %+v, %v", r, context.Cause(j.lease.Context()))
		}
		leases := onRelease{j.leases, func() {
			_, err := j.newGuard("ann").Put(j.Context(), j.lease.Token(), "out/late", engine.Bytes(nil), nil)
			j.is(err, engine.ErrStale)
		}}
		b, err := issuer.BreakLease(j.Context(), leases, j.lease.Token(), issuer.LeaseOptions{Owner: "bob", Guard: j.newGuard("bob")})
		if j.is(err, nil); b.Token.Number() != j.lease.Token().Number()+1 || !b.Quiet.IsZero() || !j.record().Free() {
			j.Fatalf("%+v, and the lease is %+v", b, j.record())
		}
		j.notices("bob")

		b, err = issuer.BreakLease(j.Context(), j.leases, j.lease.Token(), issuer.LeaseOptions{Owner: "bob"})
		if j.is(err, nil); !b.Token.IsZero() {
			j.Fatalf("a free lease was broken with %v", b.Token)
		}
	})
}

func TestBreakLeaseOfAWriter(t *testing.T) {
	withHungJob(t, func(j *hungJob) {
		_, err := j.guard.Put(j.Context(), j.lease.Token(), "out/k", engine.Bytes(nil), nil)
		j.is(err, nil)
		b, err := issuer.BreakLease(j.Context(), j.leases, j.lease.Token(), issuer.LeaseOptions{Owner: "bob", Guard: j.newGuard("bob")})
		if j.is(err, nil); b.Quiet.IsZero() || !j.record().Free() {
			j.Fatalf("%+v, and the lease is %+v", b, j.record())
		}
	})
}

func TestTakeOverSparesANewerHolder(t *testing.T) {
	withHungJob(t, func(j *hungJob) {
		begun := time.Now()
		newer := j.acquire(issuer.LeaseOptions{Owner: "bob", TakeOver: j.lease.Token()})
		defer func() { j.is(newer.Release(j.Context()), nil) }()
		if time.Since(begun) > 0 {
			j.Errorf("it waited %v", time.Since(begun))
		}
		_, err := issuer.BreakLease(j.Context(), j.leases, j.lease.Token(), issuer.LeaseOptions{Owner: "cy", Guard: j.newGuard("cy")})
		j.is(err, issuer.ErrLeaseHeld)
		_, err = issuer.Acquire(j.Context(), j.leases, "job", issuer.LeaseOptions{Owner: "cy", TakeOver: j.lease.Token()})
		j.is(err, issuer.ErrLeaseHeld)
		j.notices("taken over by bob")
		j.is(newer.Context().Err(), nil)
	})
}

func TestHigherClaimEndsTheLease(t *testing.T) {
	withHungJob(t, func(j *hungJob) {
		tok := j.lease.Token()
		higher, err := engine.NewToken(tok.Issuer(), "job", tok.Number()+1)
		j.is(err, nil)
		higher, err = higher.Exclusive(tok.Home())
		j.is(err, nil)
		_, err = j.newGuard("bob").Claim(j.Context(), higher, nil)
		j.is(err, nil)
		j.notices(fmt.Sprintf("claimed with %d by bob", higher.Number()))
		if j.is(j.lease.Release(j.Context()), nil); !j.record().Free() {
			j.Fatalf("the lease is %+v", j.record())
		}
	})
}

func TestLeavingEndsTheLease(t *testing.T) {
	withHungJob(t, func(j *hungJob) {
		tok := j.lease.Token()
		_, err := j.newGuard("bob").Leave(j.Context(), tok.Home(), "job", tok.Issuer())
		j.is(err, nil)
		j.notices("the scope was left")
		j.is(j.lease.Release(j.Context()), nil)
	})
}

// An operator displaces a job that hangs, but still renews its lease.
func ExampleBreakLease() {
	dir, _ := os.MkdirTemp("", "s3fence-example-*")
	defer os.RemoveAll(dir)
	local, err := localstack.Open(dir, nil)
	if err != nil {
		panic(err)
	}
	defer local.Close()
	ctx := context.Background()
	g := engine.New(front.Unseal(local.Store("bucket")), nil)
	if _, err := issuer.InitExclusive(ctx, g, local, "nightly", issuer.ExclusiveOptions{Owns: []string{"s3://bucket/"}}); err != nil {
		panic(err)
	}

	hung, _ := issuer.Acquire(ctx, local, "nightly", issuer.LeaseOptions{Owner: "web1", Guard: g})
	defer hung.Release(ctx)

	held, _ := local.Lease(ctx, "nightly")
	_, err = issuer.BreakLease(ctx, local, held.Token, issuer.LeaseOptions{Owner: "operator", Guard: g})
	fmt.Println(err)
	_, err = g.Put(ctx, hung.Token(), "late", engine.Bytes(nil), nil)
	fmt.Println(err)
	// Output:
	// <nil>
	// stale token 1 for s3://bucket/late: scope nightly is claimed with 2
}
