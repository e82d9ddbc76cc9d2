package engine

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/s3fence/s3fence/internal/base/bounded"
)

// An Owner says who claimed a scope with a number. It grants no right to write. Its
// texts are whatever the claimant stored, so escape them for display.
type Owner struct {
	Issuer IssuerID
	Number int64
	// User and Host name the claimant's account and machine. A numbered scope does not record them.
	User, Host string
	// Label is any text that identifies the work, such as a CI job's URL.
	Label string
	// Start is when the claim was recorded, by the store's clock.
	Start time.Time
}

// MaxOwnerLabel is the number of bytes that are kept of an Owner's Label.
const MaxOwnerLabel = 512

// maxOwnerName is the number of bytes that are kept of a user or a host.
const maxOwnerName = 255

// String returns user@host, the start and the label, as far as they are known.
func (o Owner) String() string {
	s := cmp.Or(strings.Trim(o.User+"@"+o.Host, "@"), "an owner")
	if !o.Start.IsZero() {
		s += " since " + o.Start.UTC().Format(time.RFC3339)
	}
	if o.Label != "" {
		s += " (" + o.Label + ")"
	}
	return s
}

// bounded cuts o's texts to their limits.
func (o Owner) bounded() Owner {
	cut := func(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }
	o.User = cut(o.User, maxOwnerName)
	o.Host = cut(o.Host, maxOwnerName)
	o.Label = cut(o.Label, MaxOwnerLabel)
	return o
}

// knownOwners caches the lists of owners that a Guard has read, by home and scope. They appear only
// in messages, so an outdated list does no harm.
type knownOwners struct {
	mu    sync.Mutex // held during a read, so that concurrent refusals share it
	lists bounded.Map[[2]string, ownersReading]
}

type ownersReading struct {
	owners []Owner
	at     time.Time
}
