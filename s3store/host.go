package s3store

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/s3fence/s3fence/guard"
)

// A host counts how often in a row the store's name was not found. Right after a
// network came up that may pass, so only a request which began after such a failure
// ends for it.
type host struct{ lost atomic.Int64 }

// found says that a connection was made, so the name is good.
func (h *host) found() { h.lost.Store(0) }

// judge gives an error of a connection [guard.ErrUnreachable] where trying again does
// not help, and what does. again says that the host was not found before, either.
func (h *host) judge(err error, again bool) error {
	var dns *net.DNSError
	var c *Cause
	switch {
	case unreachable(err):
		c = Untrusted(err)
	case errors.As(err, &dns) && dns.IsNotFound:
		h.lost.Add(1)
		if !again {
			return err
		}
		c = &Cause{What: "there is no host " + dns.Name, Advice: []string{
			"check the endpoint, the region, and the bucket's name, which may be part of the host's",
		}}
	default:
		return err
	}
	return fmt.Errorf("%w: %w: %w", guard.ErrUnreachable, c, err)
}

// Untrusted returns the cause of a request's error if TLS failed in a way that no retry
// changes, and nil otherwise. It serves the clients of other services too, such as DynamoDB.
func Untrusted(err error) *Cause {
	if !unreachable(err) {
		return nil
	}
	c := &Cause{
		What:   "no trusted connection to the store can be made",
		Advice: []string{"check the endpoint: https or http, the port, and the name in the certificate"},
	}
	if errors.As(err, new(*tls.CertificateVerificationError)) {
		c.Cures = []guard.Cure{{Kind: guard.CureTrust}}
	}
	return c
}
