package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gofrs/flock"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
)

// A binding ties a credentials file to one token of a scope. The programs that hold the
// credentials outlive a restart of serve, and a fresh token would let them overwrite the work
// of every owner in between.
//
// It is kept in the folder FILE.tokens, in a file named after the scope. That holds one line:
// "b1", a hash of the access key, and the token. Other credentials are not bound.
type binding struct {
	credentials string // the name of their file
	name, key   string
	tok         guard.Token // zero until the credentials are bound
	lock        *flock.Flock
}

const bindingVersion = "b1"

func shortHash(s string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(s))) }

// bindCredentials reads the binding of each scope, and warns if a restart would take a fresh token.
func bindCredentials(ctx context.Context, a *app, owns []*ownership, f serveFlags, key gateway.Key) error {
	if f.attached { // its credentials end with it
		return nil
	}
	const risk = "if serve is restarted, it takes a fresh token, and the programs that are still running can overwrite a newer owner's work"
	for _, o := range owns {
		if f.credentials == "" {
			if !o.given {
				a.log.WarnContext(ctx, risk+": give --credentials-file", "scope", o.scope)
			}
			continue
		}
		dir := f.credentials + ".tokens"
		if err := os.MkdirAll(dir, 0o700); err != nil {
			if !o.given {
				a.log.WarnContext(ctx, risk+": keep --credentials-file in a folder that serve can write to", "scope", o.scope, "error", err)
			}
			continue
		}
		o.binding = &binding{credentials: f.credentials, name: filepath.Join(dir, shortHash(o.scope)), key: shortHash(key.Access)}
		if !o.given { // any number of gateways may share a given token
			if err := o.binding.hold(o.scope); err != nil {
				return err
			}
		}
		if err := o.binding.read(); err != nil {
			return err
		}
	}
	return nil
}

// hold keeps a second serve from resuming the token of one that is running.
func (b *binding) hold(scope string) error {
	b.lock = flock.New(b.name+".lock", flock.SetPermissions(0o600))
	switch held, err := b.lock.TryLock(); {
	case err != nil:
		return fmt.Errorf("--credentials-file: %w", err)
	case !held:
		return fmt.Errorf("%w: another serve of scope %s is using %s: give each owner a --credentials-file of its own", guard.ErrLeaseHeld, scope, b.credentials)
	}
	return nil
}

func (b *binding) close() {
	if b.lock != nil {
		_ = b.lock.Close() // the end of the process unlocks it too
	}
}

func (b *binding) read() error {
	text, err := readSmall(b.name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--credentials-file: %w", err)
	}
	if f := strings.Fields(string(text)); len(f) == 3 && f[0] == bindingVersion {
		if f[1] != b.key {
			return nil
		}
		if b.tok, err = guard.ParseToken(f[2]); err == nil {
			return nil
		}
	}
	return b.startAnew(fmt.Errorf("--credentials-file: %s is damaged, or from a newer s3fence", b.name))
}

// write binds the credentials to tok, unless they are bound.
func (b *binding) write(tok guard.Token) error {
	if !b.tok.IsZero() {
		return nil
	}
	if err := replaceFile(b.name, fmt.Appendf(nil, "%s %s %s\n", bindingVersion, b.key, tok)); err != nil {
		return fmt.Errorf("keep the token beside --credentials-file: %w", err)
	}
	b.tok = tok
	return nil
}

// spent returns the error for credentials whose token can't be used.
func (b *binding) spent(why error) error {
	return b.startAnew(fmt.Errorf("%s belongs to token %s of scope %s: %w", b.credentials, b.tok.Label(), b.tok.Scope(), why))
}

func (b *binding) startAnew(err error) error { return spentError{err, filepath.Dir(b.name)} }

// A spentError means that serve can't write for the programs that hold its credentials.
type spentError struct {
	error
	tokens string // the folder of the bindings
}

func (e spentError) Unwrap() error { return e.error }

// replaceFile gives a private file new contents, in one step.
func replaceFile(name string, b []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), "new-")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return err
}
