package scope_test

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/front"
	"github.com/s3fence/s3fence/internal/issuer"
	"github.com/s3fence/s3fence/internal/scope"
)

// stays checks that scope takes writes.
func (f *fixture) stays(scope string) {
	f.Helper()
	if claim, err := f.guard().Claimed(f.Context(), scope); err != nil || engine.IsLeft(claim) {
		f.Fatalf("the claim is %v, %v", claim, err)
	}
}

// stage leaves a staged object of the write at key.
func (f *fixture) stage(key, name string) {
	info, err := f.guard().Stat(f.Context(), key)
	f.is(err, nil)
	_, err = front.Unseal(f.local.Store("data")).Put(f.Context(), ".s3fence/staging/"+name, engine.PutRequest{Condition: engine.IfAbsent(), Body: engine.Bytes(nil), Headers: info.Headers})
	f.is(err, nil)
}

func TestLeaveAnUnconvertedScope(t *testing.T) {
	inFixture(t, func(f *fixture) {
		old := f.writeOld("job", "out/live", "-out/gone", "-out/deep/gone", "-out", "-out-old/gone")
		f.writeOld("other", "out/theirs", "-out/their-tombstone")
		f.stage("out/live", "ours")
		f.stage("out/theirs", "theirs")
		_, err := front.Unseal(f.local.Store("data")).CreateUpload(f.Context(), "out/big", engine.UploadRequest{})
		f.is(err, nil)
		before, err := f.guard().Stat(f.Context(), "out/live")
		f.is(err, nil)

		begun := time.Now()
		for _, dryRun := range []bool{true, false} {
			f.stays("job")
			d, err := f.Leave(f.Context(), "job", "s3://data/out", scope.LeaveOptions{DryRun: dryRun})
			if err != nil || d.Tombstones != 3 || d.Staged != 1 || d.Uploads != 1 || !d.Counter || dryRun != (time.Since(begun) < 285*time.Second) {
				t.Fatalf("dry run %v: %+v, %v after %v", dryRun, d, err, time.Since(begun))
			}
		}
		f.lists(".s3fence/staging/theirs", "out-old/gone", "out/live", "out/their-tombstone", "out/theirs")
		if after, _ := f.guard().Stat(f.Context(), "out/live"); after.ETag != before.ETag {
			t.Error("the live object was rewritten")
		}
		if fence, err := f.guard().ScopeState(f.Context(), "", "job"); err != nil || fence.Issuer != old.Issuer() || !engine.IsLeft(fence.Claim) {
			t.Errorf("the fence is %+v, %v", fence, err)
		}
		_, err = issuer.Acquire(f.Context(), f.Issuer, "job", issuer.LeaseOptions{Owner: "cron", Claimed: f.guard().Claimed})
		if f.is(err, engine.ErrIssuerRefuses); !strings.Contains(err.Error(), "was left") {
			t.Error(err)
		}

		// A further folder needs no wait, no confirmation and no issuer.
		begun, f.Issuer = time.Now(), nil
		d, err := f.Leave(f.Context(), "job", "s3://data/out-old/", scope.LeaveOptions{Confirm: func(context.Context, scope.Departure) error { return errors.New("asked") }})
		if err != nil || d.Tombstones != 1 || time.Since(begun) > 0 {
			t.Errorf("%+v, %v after %v", d, err, time.Since(begun))
		}
	})
}

// A delete that was in flight when the scope was left leaves a tombstone during the wait.
func TestLeaveResumesAndSweepsAfterTheWait(t *testing.T) {
	inFixture(t, func(f *fixture) {
		tok := f.writeOld("job", "out/live")
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		begun := time.Now()
		_, err := f.Leave(ctx, "job", "s3://data/out/", scope.LeaveOptions{})
		if f.is(err, context.DeadlineExceeded); !strings.Contains(err.Error(), "was left, but its tombstones may remain") {
			t.Error(err)
		}
		time.AfterFunc(time.Minute, func() { f.storeOld(tok, "-out/late") })
		d, err := f.Leave(f.Context(), "job", "s3://data/out/", scope.LeaveOptions{})
		if err != nil || d.Tombstones != 1 || time.Since(begun) > 5*time.Minute {
			t.Errorf("%+v, %v after %v", d, err, time.Since(begun))
		}
		f.lists("out/live")
	})
}

// noDelete is a bucket whose policy denies deletes.
type noDelete struct{ engine.Store }

func (noDelete) Delete(context.Context, string) error { return engine.ErrDenied }

func (noDelete) DeleteWithin(context.Context, string, engine.DeleteRequest) (engine.PutResult, error) {
	return engine.PutResult{}, engine.ErrDenied
}

func TestLeaveWithoutPermissionToDelete(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("job", "-out/gone")
		f.wrap = func(s engine.Store) engine.Store { return noDelete{s} }
		_, err := f.Leave(f.Context(), "job", "s3://data/out/", scope.LeaveOptions{})
		if f.is(err, engine.ErrDenied); !strings.Contains(err.Error(), "repeat this in a role that may delete") {
			t.Error(err)
		}
		f.wrap = nil
		_, err = f.Leave(f.Context(), "job", "s3://data/out/", scope.LeaveOptions{})
		f.is(err, nil)
		f.lists()
	})
}

func TestLeaveRefusesMistakes(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.writeOld("job", "out/live", "-out/gone")
		f.writeOld("other", "theirs/live", "-theirs/gone")
		f.claimOld("job")
		f.exclusive("alone", "s3://data/")
		leave := func(name, url string, confirm func(context.Context, scope.Departure) error) error {
			_, err := f.Leave(f.Context(), name, url, scope.LeaveOptions{Confirm: confirm})
			f.stays("job")
			f.stays("alone")
			f.lists("out/gone", "out/live", "theirs/gone", "theirs/live")
			return err
		}
		f.is(leave("job", "s3://data/theirs/", nil), engine.ErrScopeMismatch)
		f.is(leave("job", "s3://data/ou", nil), engine.ErrScopeMismatch)
		f.is(leave("job", "s3://elsewhere", nil), engine.ErrScopeMismatch)
		f.is(leave("alone", "s3://data/out/", nil), engine.ErrScopeMismatch)
		f.is(leave("jbo", "s3://data/out/", nil), engine.ErrIssuerRefuses)
		f.is(leave("job", "s3://data/.s3fence/", nil), engine.ErrInvalid)
		f.is(leave(engine.ProfileScope, "s3://data/", nil), engine.ErrInvalid)
		no := errors.New("no")
		f.is(leave("job", "s3://data/out/", func(context.Context, scope.Departure) error { return no }), no)

		// A job starts while the question is open, and then runs.
		var lease *issuer.Lease
		f.is(leave("job", "s3://data/out/", func(ctx context.Context, _ scope.Departure) (err error) {
			lease, err = issuer.Acquire(ctx, f.Issuer, "job", issuer.LeaseOptions{Owner: "cron"})
			return err
		}), engine.ErrLeaseHeld)
		f.is(leave("job", "s3://data/out/", nil), engine.ErrLeaseHeld)
		f.is(lease.Release(f.Context()), nil)

		f.Issuer = f.folder() // it has no lease of the scope to show
		f.newCounter("job")
		f.is(leave("job", "s3://data/out/", nil), engine.ErrIssuerMismatch)
		f.Issuer = nil
		f.is(leave("job", "s3://data/out/", nil), engine.ErrIssuerRefuses)
	})
}

func TestLeaveAnExclusiveScopeOnceItsWriterHasStopped(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/team/")
		g := f.guard()
		s, err := g.OpenSession(f.Context(), f.Issuer, "job", nil)
		f.is(err, nil)
		_, err = s.Put(f.Context(), "job/live", engine.Bytes(nil), nil)
		f.is(err, nil)
		_, err = f.Leave(f.Context(), "job", "s3://data/job/", scope.LeaveOptions{})
		f.is(err, engine.ErrLeaseHeld)

		f.is(g.Release(f.Context()), nil)
		begun := time.Now()
		if _, err = f.Leave(f.Context(), "job", "s3://data/", scope.LeaveOptions{}); err != nil || time.Since(begun) > 0 {
			t.Fatalf("%v after %v", err, time.Since(begun))
		}
		_, err = s.Delete(f.Context(), "job/live", nil)
		f.is(err, engine.ErrStale)
		f.lists("job/live")
	})
}

func TestLeaveANumberedScopeWithoutAnIssuer(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.Issuer = nil
		tok, err := engine.Number{Run: 41}.Token("site", "")
		f.is(err, nil)
		f.fenceOld(tok)
		f.storeOld(tok, "-www/gone")
		_, err = f.Leave(f.Context(), "site", "s3://data/www/", scope.LeaveOptions{})
		f.is(err, nil)
		f.lists()
		_, _, err = f.guard().ClaimNumber(f.Context(), "site", engine.Number{Run: 42}, nil)
		f.is(err, engine.ErrIssuerRefuses)
	})
}

// The permit of a former owner is no running job, and leaving waits only until it is withdrawn.
func TestLeaveTakesTheHandOverOfAFormerOwner(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/")
		s, err := f.guard().OpenSession(f.Context(), f.Issuer, "job", nil)
		f.is(err, nil)
		_, err = s.Put(f.Context(), "job/live", engine.Bytes(nil), nil)
		f.is(err, nil)
		_, err = engine.New(front.Unseal(f.local.Store("data")), &engine.Options{NoWait: true}).OpenSession(f.Context(), f.Issuer, "job", nil)
		f.is(err, engine.ErrLeaseHeld)

		begun := time.Now()
		_, err = f.Leave(f.Context(), "job", "s3://data/job/", scope.LeaveOptions{})
		if took := time.Since(begun); err != nil || took < time.Second || took > 3*time.Second {
			t.Fatalf("%v after %v", err, took)
		}
		_, err = s.Delete(f.Context(), "job/live", nil)
		f.is(err, engine.ErrStale)
	})
}

// A silentStore answers no write of an object.
type silentStore struct {
	engine.Store
}

func (s silentStore) Put(ctx context.Context, key string, req engine.PutRequest) (engine.PutResult, error) {
	if engine.IsOwn(key) {
		return s.Store.Put(ctx, key, req)
	}
	return engine.PutResult{}, context.DeadlineExceeded
}

// On MinIO, a permit outlasts its job by minutes. The refusal says when leaving works.
func TestLeaveSaysWhenAPermitEnds(t *testing.T) {
	inFixture(t, func(f *fixture) {
		f.exclusive("job", "s3://data/job/")
		store := front.Unseal(f.local.Store("data"))
		g := engine.New(silentStore{store}, &engine.Options{MaxAttempts: 1, Profile: func(context.Context) (engine.Profile, error) {
			return engine.Profile{Pass: true, LimitedWrites: true}, nil
		}})
		s, err := g.OpenSession(f.Context(), f.Issuer, "job", nil)
		f.is(err, nil)
		_, err = s.Put(f.Context(), "job/lost", engine.Bytes(nil), nil)
		f.is(err, engine.ErrOutcomeUnknown)
		f.is(g.Release(f.Context()), nil)

		_, err = f.Leave(f.Context(), "job", "s3://data/job/", scope.LeaveOptions{})
		f.is(err, engine.ErrLeaseHeld)
		after, err := time.Parse(time.RFC3339, regexp.MustCompile(`[0-9-]+T[0-9:]+Z`).FindString(err.Error()))
		f.is(err, nil)
		time.Sleep(time.Until(after))
		_, err = f.Leave(f.Context(), "job", "s3://data/job/", scope.LeaveOptions{})
		f.is(err, nil)
	})
}
