package issuer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/engine"
)

var _ LeaseStore = (*S3)(nil)

// leaseField is the lease in a counter's JSON.
const leaseField = "lease"

// Lease implements [LeaseStore] with one request.
func (s *S3) Lease(ctx context.Context, scope string) (LeaseRecord, error) {
	if err := engine.CheckScope(scope); err != nil {
		return LeaseRecord{}, err
	}
	failures := 0
	at, err := s.readState(ctx, scope, &failures)
	if err != nil {
		return LeaseRecord{}, err
	}
	if err := s.checkIntact(scope, at); err != nil {
		return LeaseRecord{}, err
	}
	r, err := s.lease(at.state)
	// The lease is at least as old as its object, which other changes of the counter also write.
	r.noteDates(at.modified, at.date)
	return r, err
}

// readFree returns the lease of scope if it was free when [S3.Home] read the counter, and this process
// has not tried to change the counter since. It makes no request.
func (s *S3) readFree(ctx context.Context, scope string) (LeaseRecord, bool) {
	c := s.scopeState(scope)
	if c.lock(ctx) != nil {
		return LeaseRecord{}, false
	}
	defer c.unlock()
	r, err := s.lease(c.last.state)
	wasRead := !c.last.date.IsZero() // what this process wrote itself has no date
	return r, wasRead && err == nil && r.Free()
}

// A tidier is embedded in an [S3], so that the public type and its wrappers have the method tidy too.
type tidier struct{ of *S3 }

// tidy implements costlyHeartbeats. If the bucket keeps versions, it removes the version that was
// this process's latest at the previous call. Nothing reads it, since only the newest version
// is the counter. If the store rejects the delete, the versions stay, and this issuer does
// not try again.
func (t tidier) tidy(ctx context.Context, scope string) {
	s := t.of
	c := s.scopeState(scope)
	if s.keeps.Load() || c.lock(ctx) != nil {
		return
	}
	old := c.kept
	newer := c.last.version
	if newer != "" {
		c.kept = newer
	}
	c.unlock()
	// While versioning is suspended, every write has the version "null", including the newest.
	if old == "" || old == "null" || newer == "" || newer == old {
		return
	}
	engine.CountRequest(ctx)
	err := s.store.DeleteVersion(ctx, s.key(scope), old)
	if errors.Is(err, guard.ErrDenied) || errors.Is(err, engine.ErrRejected) || errors.Is(err, guard.ErrUnsupported) {
		s.keeps.Store(true)
	}
}

// drain waits for lease writes that are still in flight after their callers have
// returned: see [engine.Store.Drain].
func drain(ctx context.Context, leases LeaseStore) {
	if s, ok := leases.(*S3); ok {
		s.store.Drain(ctx)
	}
}

// SwapLease implements [LeaseStore] with one conditional write, and one read if another process
// changed the counter since this one wrote it. It refuses in the same cases as [S3.Issue] and,
// if it takes a number, [S3.IssueAfter].
func (s *S3) SwapLease(ctx context.Context, scope string, over guard.WriteID, next LeaseRecord, claim guard.Record) (LeaseRecord, error) {
	if err := engine.CheckScope(scope); err != nil {
		return LeaseRecord{}, err
	}
	take := next.Token.IsZero()
	if !take {
		claim = guard.Record{}
	}
	c := s.scopeState(scope)
	if err := c.lock(ctx); err != nil {
		return LeaseRecord{}, err
	}
	// The cached state from our last write may no longer be current, so nothing may be
	// refused because of it.
	if r, err := s.lease(c.last.state); err != nil || r.Version != over || s.checkNotBehind(c.last.state, claim) != nil {
		c.last = counterReading{}
	}
	c.unlock()

	st, err := s.update(ctx, scope, func(st *counterState) error {
		if err := s.checkNotBehind(*st, claim); err != nil {
			return err
		}
		r, err := s.lease(*st)
		if err != nil {
			return err
		}
		if r.Version != over {
			return errUnchanged
		}
		r = next
		if take {
			if st.Number == math.MaxInt64 {
				return s.refuse(scope, nil, "the counter has issued the last possible number", OtherScope)
			}
			st.Number++
			if r.Token, err = st.token(st.Number); err != nil {
				return err
			}
		}
		b, err := json.Marshal(r)
		if err != nil {
			return err
		}
		st.set(leaseField, b)
		return nil
	})
	if err != nil {
		return LeaseRecord{}, fmt.Errorf("write the lease of scope %s: %w", scope, err)
	}
	return s.lease(st)
}

// checkLeaseFree returns errLeased if st is the counter of an exclusive scope whose lease is not free.
func (s *S3) checkLeaseFree(st counterState) error {
	if st.Format != exclusiveFormat {
		return nil
	}
	r, err := s.lease(st)
	if err == nil && !r.Free() {
		return errLeased
	}
	return err
}

// lease reads the lease of a counter.
func (s *S3) lease(st counterState) (r LeaseRecord, err error) {
	text, ok := st.rest[leaseField]
	if !ok {
		return r, nil
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return LeaseRecord{}, s.refuse(st.Scope, err, "its lease is damaged", dropLeaseCure(st.Scope))
	}
	return r, nil
}
