// Package prove tests s3fence's guarantees on your own store. Each guarantee, called a claim here, is
// tested by a short scenario with two writers that uses real requests to try to break it.
package prove

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// A Claim is one guarantee that [Run] can test. It is unrelated to claiming a scope.
type Claim struct {
	// Name identifies the claim on the command line.
	Name string
	// Says states the claim. Shown describes how it is tested.
	Says, Shown string
	run         func(context.Context, *stage) error
}

// Claims returns the claims of shared scopes, in the order of the documentation.
func Claims() []Claim { return slices.Clone(claims) }

// ExclusiveClaims returns the claims that exclusive scopes add.
func ExclusiveClaims() []Claim { return slices.Clone(exclusiveClaims) }

// A Result says whether a claim holds on a store.
type Result struct {
	Claim    Claim
	Duration time.Duration
	// Err is nil if the claim holds, and [ErrBroken] if it does not. Any other error means
	// that it could not be tested.
	Err error
}

// ErrBroken means that a claim does not hold.
var ErrBroken = errors.New("the claim does not hold")

// Target is the store to test the claims on.
type Target struct {
	Store engine.Store
	// Profile is the store's profile, as in [engine.Options]. Default: none, so that an untested store can be tried.
	Profile engine.ProfileSource
	// Prefix is where the test objects are written. Run uses a random prefix below it, and deletes the
	// objects at the end. In a versioned bucket, their versions remain.
	Prefix string
	Logger *slog.Logger
	// Plain runs the scenarios without s3fence, so writes overwrite whatever is there. The failures that
	// s3fence prevents then occur, and the claims break.
	Plain bool
	// Done, if set, is called after each claim.
	Done func(Result)
}

// Run tests the named claims, or all claims if none is named. The error concerns the run as a
// whole: an unknown name or a failed cleanup. The results show whether the claims hold.
func Run(ctx context.Context, t Target, names ...string) (results []Result, err error) {
	chosen, err := choose(names)
	if err != nil {
		return nil, err
	}
	if t.Logger == nil {
		t.Logger = slog.New(slog.DiscardHandler)
	}
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return nil, err
	}
	folder := s3text.Folder(t.Prefix) + "s3fence-prove-" + hex.EncodeToString(random[:]) + "/"
	// An interrupt is always an error, even during the last claim or the cleanup.
	defer func() {
		err = errors.Join(err, CleanUp(ctx, func(ctx context.Context) error { return remove(ctx, t.Store, folder) }), ctx.Err())
	}()
	for _, c := range chosen {
		if ctx.Err() != nil {
			break
		}
		s, serr := newStage(t, folder+c.Name+"/")
		if serr != nil {
			return results, serr
		}
		start := time.Now()
		r := Result{Claim: c, Err: c.run(ctx, s)}
		r.Duration = time.Since(start)
		results = append(results, r)
		if t.Done != nil {
			t.Done(r)
		}
	}
	return results, nil
}

func choose(names []string) ([]Claim, error) {
	all := slices.Concat(claims, exclusiveClaims)
	if len(names) == 0 {
		return all, nil
	}
	var chosen []Claim
	for _, name := range names {
		i := slices.IndexFunc(all, func(c Claim) bool { return c.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("%w: unknown claim %q", engine.ErrInvalid, name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

const (
	// cleanTimeout limits the cleanup, which also runs after an interrupt.
	cleanTimeout = 30 * time.Second
	// settleTime is how long an interrupted request has to reach the store before the second
	// cleanup.
	settleTime = time.Second
)

// CleanUp calls remove with its own timeout, since ctx may have ended. If ctx has ended, remove is
// called again a little later: a request that the interrupt cut off may still reach the store.
func CleanUp(ctx context.Context, remove func(context.Context) error) error {
	interrupted := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer cancel()
	err := remove(ctx)
	if interrupted {
		select {
		case <-time.After(settleTime):
		case <-ctx.Done():
		}
		err = remove(ctx)
	}
	return err
}

// remove deletes all objects and incomplete uploads under a prefix.
func remove(ctx context.Context, store engine.Store, folder string) error {
	var errs []error
	for l, err := range store.List(ctx, engine.ListOptions{Prefix: folder}) {
		if err != nil {
			errs = append(errs, err)
			break
		}
		errs = append(errs, store.Delete(ctx, l.Key))
	}
	for up, err := range store.Uploads(ctx, folder) {
		if err != nil {
			if !errors.Is(err, engine.ErrUnsupported) {
				errs = append(errs, err)
			}
			break
		}
		errs = append(errs, store.AbortUpload(ctx, up))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("objects are left under %s: %w", store.URL(folder), err)
	}
	return nil
}
