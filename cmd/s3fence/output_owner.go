package main

import (
	"context"
	"errors"
	"os"
	"os/user"
	"strconv"
	"sync"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
)

// ownerJSON says who claimed a scope with a number.
type ownerJSON struct {
	User  string     `json:"user,omitempty"`
	Host  string     `json:"host,omitempty"`
	Start *time.Time `json:"start,omitempty"`
	Label string     `json:"label,omitempty"`
}

func newOwnerJSON(o *guard.Owner) *ownerJSON {
	if o == nil {
		return nil
	}
	return &ownerJSON{User: o.User, Host: o.Host, Start: when(o.Start), Label: o.Label}
}

// newerOwner returns the owner that a stale refusal names, or nil.
func newerOwner(err error) *ownerJSON {
	if r, ok := errors.AsType[*guard.Refusal](err); ok {
		return newOwnerJSON(r.Owner)
	}
	return nil
}

// whoAmI returns the user and the host of this process.
var whoAmI = sync.OnceValue(func() (me guard.Owner) {
	var err error
	if me.Host, err = os.Hostname(); err != nil {
		me.Host = "unknown-host"
	}
	if u, err := user.Current(); err == nil {
		me.User = u.Username
	}
	return me
})

// thisOwner returns what the command's claims record about it.
func thisOwner(a *app) guard.Owner {
	me := whoAmI()
	me.Label, _ = a.setting("owner")
	return me
}

// owner names this process as the holder of a lease.
func owner() string { return leaseHolder("") }

// leaseHolder returns user@host:pid, followed by suffix.
func leaseHolder(suffix string) string {
	who := whoAmI().String() + ":" + strconv.Itoa(os.Getpid()) + suffix
	return who[max(0, len(who)-issuer.MaxLeaseOwner):]
}

// findOwner returns the owner of a record that g has read in bucket, or nil. The list of owners is
// under g's root, unless the scope is exclusive and has its home elsewhere. Since a reader may
// have no issuer, that is asked for the home only if the user has named one.
func findOwner(ctx context.Context, a *app, g *guard.Guard, bucket string, r guard.Record) *guard.Owner {
	if o := g.OwnerOf(ctx, "", r); o != nil {
		return o
	}
	root, _ := a.setting("root")
	if url, _ := a.setting("issuer"); root != "" || url == "" && a.local == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peekTimeout)
	defer cancel()
	if a.followScope(ctx, r.Scope) != nil || a.home() == "" || a.home() == g.Home() {
		return nil
	}
	g, err := a.openGuard(ctx, bucket)
	if err != nil {
		return nil
	}
	return g.OwnerOf(ctx, "", r)
}
