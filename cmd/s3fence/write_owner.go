package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/transfer"
)

// holders are the guards of a command, each of which may hold permits in exclusive scopes.
type holders struct {
	mu     sync.Mutex
	guards []*guard.Guard
}

// newGuard returns a guard that shows its waits for a former owner, or refuses them if the
// command has --no-wait. Its permits are released when the command ends.
func (a *app) newGuard(store guard.Store, o guard.Options) *guard.Guard {
	host, _ := os.Hostname() // it is only for messages
	o.Holder, o.Waiting = fmt.Sprintf("%s pid %d", host, os.Getpid()), a.waiting
	o.Owner, o.Observer = thisOwner(a), reportWrites(a.getenv(runVariable))
	if a.cmd != nil {
		o.NoWait, _ = a.cmd.Flags().GetBool("no-wait") // false without the flag
	}
	g := guard.New(store, &o)
	a.holders.mu.Lock()
	defer a.holders.mu.Unlock()
	a.holders.guards = append(a.holders.guards, g)
	return g
}

// release gives up all permits, so that the next owner need not wait. A failure costs only that
// wait, so it does not change the exit code.
func (a *app) release(ctx context.Context) {
	a.holders.mu.Lock()
	defer a.holders.mu.Unlock()
	for _, g := range a.holders.guards {
		if err := g.Release(ctx); err != nil {
			a.log.WarnContext(ctx, "the next owner waits up to 165 seconds", "error", err)
		}
	}
}

// openWriter is [app.openGuard] for a command that writes: it first finds the root of an
// exclusive scope.
func (a *app) openWriter(ctx context.Context, bucket string) (*guard.Guard, error) {
	if err := a.findHome(ctx); err != nil {
		return nil, err
	}
	return a.openGuard(ctx, bucket)
}

// A heldToken is the token that a command writes with.
type heldToken struct {
	tok   guard.Token
	fresh bool // the command took it itself
}

// owner is [app.token] for a command that writes at an object, or under a prefix with its slash. In
// an exclusive scope it also claims the scope and waits for the former owner: read or list only
// after it. A location that the scope doesn't own takes no number and deposes nobody.
func (a *app) owner(ctx context.Context, g *guard.Guard, at location, dryRun bool, check func(scope string) error) (heldToken, error) {
	tok, fresh, err := a.token(ctx, g, dryRun, func(scope string) error {
		if err := check(scope); err != nil {
			return err
		}
		return a.owned(ctx, g, scope, g.Store().URL(at.key))
	})
	if err == nil && tok.Home() != "" {
		_, err = g.Claim(ctx, tok, &guard.ClaimOptions{DryRun: dryRun})
	}
	return heldToken{tok, fresh}, err
}

// owned refuses a url outside of the command's exclusive scope.
func (a *app) owned(ctx context.Context, g *guard.Guard, scope, url string) error {
	if a.issuing.home == "" {
		return nil
	}
	_, err := transfer.Owned(ctx, g, a.issuing.home, scope, url)
	return err
}

// waitFlags limit the waits of a command.
type waitFlags struct {
	noWait  bool
	timeout time.Duration
}

func (w *waitFlags) add(f *pflag.FlagSet) {
	f.BoolVar(&w.noWait, "no-wait", false, "if older requests may still arrive, refuse and print when the write is possible instead of waiting")
	f.DurationVar(&w.timeout, "timeout", 0, "stop after this long, waiting included, as Ctrl-C would (default: no limit)")
}

// start starts the clock of --timeout.
func (w *waitFlags) start(a *app) error {
	if w.timeout < 0 {
		return usagef("--timeout %s is negative", w.timeout)
	}
	if w.timeout > 0 {
		time.AfterFunc(w.timeout, func() {
			a.log.Warn("--timeout has expired", "timeout", w.timeout)
			a.interrupt()
		})
	}
	return nil
}

// suggestExclusive warns, once in a command, that a shared scope has caused a tombstone or a wait.
func (a *app) suggestExclusive(ctx context.Context, what string) {
	a.suggested.Do(func() {
		a.log.WarnContext(ctx, what+"; an exclusive scope has real deletes and no such waits: see s3fence help init")
	})
}

// The things that suggestExclusive warns about.
const (
	leftTombstone = "a delete in a shared scope leaves a tombstone, which readers without s3fence see as data"
	hadToWait     = "a write in a shared scope waits if its key has just had the same bytes"
)
