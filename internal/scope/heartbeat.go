package scope

import (
	"time"

	"github.com/s3fence/s3fence/internal/issuer"
)

// Expired reports whether a lease that was just read is known to have gone without a heartbeat for its whole
// TTL. It relies on the store's dates or on this process's own observation, never on a writer's clock.
func Expired(r issuer.LeaseRecord) bool { return !r.Free() && time.Until(r.Expiry()) <= 0 }

// Overdue reports whether a held lease's last heartbeat seems older than its TTL. That compares two clocks,
// so the result is used only for messages and alerts.
func Overdue(r issuer.LeaseRecord) bool { return !r.Released && time.Since(r.Beat) > r.TTL }

// Stopped reports whether a lease is held, and its heartbeat is [Expired] or [Overdue].
func Stopped(r issuer.LeaseRecord) bool { return !r.Free() && (Expired(r) || Overdue(r)) }
