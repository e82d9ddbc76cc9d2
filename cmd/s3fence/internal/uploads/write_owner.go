package uploads

import (
	"context"
	"errors"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// openWriter is [cli.Scopes.Guard] for a command that writes: it first finds the scope.
func (u *Uploader) openWriter(ctx context.Context, bucket string) (*engine.Guard, error) {
	if err := u.scopes.FollowChoice(ctx, bucket); err != nil {
		return nil, err
	}
	if u.scopes.Current == nil {
		return u.scopes.Guard(ctx, bucket)
	}
	return u.scopes.Current.Guard(ctx, bucket)
}

// A heldToken is the token that a command writes with.
type heldToken struct {
	tok   engine.Token
	fresh bool // the command took it itself
}

// owner returns the token for a command that writes at an object, or under a prefix with its slash. In
// an exclusive scope it also claims the scope and waits for the previous owner: read or list only
// after owner returns. check is called with the scope's name before anything is taken.
func (u *Uploader) owner(ctx context.Context, g *engine.Guard, at cli.Location, dryRun bool, check func(scope string) error) (heldToken, error) {
	o, err := u.takeFor(ctx, g, at, dryRun, check)
	if err == nil {
		err = u.claim(ctx, o)
	}
	return heldToken{o.Token, o.Fresh}, err
}

// claim claims the scope of o, and waits for the previous owner.
func (u *Uploader) claim(ctx context.Context, o *owner.Owner) error {
	// A retried write finds out itself whether it was applied before the newer owner took over. A delete can't.
	repeated := !o.Fresh && !u.proc.Cmd.WriteID.IsZero() && (u.proc.Cmd.Traits.Writes || !u.proc.Cmd.Traits.Deletes)
	if err := o.Claim(ctx); !errors.Is(err, engine.ErrStale) || !repeated {
		return err
	}
	return nil
}

// takeFor is [Uploader.owner] without the claim, which a write makes by itself.
func (u *Uploader) takeFor(ctx context.Context, g *engine.Guard, at cli.Location, dryRun bool, check func(scope string) error) (*owner.Owner, error) {
	if err := u.scopes.Choice.NeedToken(); err != nil {
		return &owner.Owner{}, err
	}
	if err := check(u.scopes.Current.Name); err != nil {
		return &owner.Owner{}, callError{err}
	}
	o, err := u.scopes.Take(ctx, u.scopes.Current, g, owner.Options{Writes: g.Store().URL(at.Key), Claim: engine.ClaimOptions{DryRun: dryRun}})
	if errors.As(err, new(owner.OutsideError)) {
		err = callError{err}
	}
	return o, err
}

// A callError means that a command's arguments are invalid with any token.
type callError struct{ error }

func (e callError) Unwrap() error { return e.error }
