// Package position derives tokens from the order of an event source: the offsets of a log, the
// sequencers of S3 notifications, the sequence numbers of SQS FIFO queues. There is no counter,
// so no request is needed.
package position

import (
	"crypto/sha256"
	"fmt"
	"math"

	"github.com/s3fence/s3fence/guard"
)

// A Position derives tokens from places in a log that numbers the records of each partition
// with increasing, durable numbers, such as Kafka's offsets. There is no counter, so no
// request is needed. The same record always has the same token.
//
// If the log is truncated or recreated, its offsets repeat, which can't be detected from
// the offsets. So a topic that was deleted and recreated needs a new id ([New] with its
// creation id). If an unclean leader election or a restored backup removed records from
// the end of a log, and other records got their offsets, these are refused as replayed or
// stale until the offsets are above what was written. Gaps, which compaction, retention
// and transactions leave, are fine.
type Position struct {
	// Issuer names the log. All its readers must use the same id.
	Issuer guard.IssuerID
}

// New returns the Position of a topic, with an issuer id hashed from its names. A copy of the
// topic in another cluster has a different id, and its numbers are never compared with this
// one's.
//
// cluster is Kafka's cluster id, topic the topic's name. creation distinguishes this topic
// from earlier ones of the same name; use the topic id, which Kafka has had since 2.8. It
// may be empty if topics are never deleted.
func New(cluster, topic, creation string) Position {
	var p Position
	// The lengths make the end of each name unambiguous.
	sum := sha256.Sum256(fmt.Appendf(nil, "s3fence position %d:%s %d:%s %d:%s",
		len(cluster), cluster, len(topic), topic, len(creation), creation))
	copy(p.Issuer[:], sum[:])
	return p
}

// Token returns the token of the record at offset: its number is the offset plus one. scope is
// the partition's scope, for example orders/3. Each partition must have its own scope, since
// offsets of different partitions can't be compared. A key is then written from only one
// partition. If partitions are added and keys move, writes to the moved keys are refused as
// [guard.ErrScopeMismatch].
//
// A write made from several records uses the token of the last one.
//
// An offset outside the range 0 to 2^63-2, an invalid scope, and a Position that names no log
// are [guard.ErrInvalid].
func (p Position) Token(scope string, offset int64) (guard.Token, error) {
	if err := p.check(); err != nil {
		return guard.Token{}, err
	}
	if offset < 0 || offset == math.MaxInt64 {
		return guard.Token{}, fmt.Errorf("%w: offset %d of scope %q is not between 0 and %d", guard.ErrInvalid, offset, scope, int64(math.MaxInt64-1))
	}
	return guard.NewToken(p.Issuer, scope, offset+1)
}

// check refuses a Position without an id, since all such Positions would share the zero id.
func (p Position) check() error {
	if p.Issuer == (guard.IssuerID{}) {
		return fmt.Errorf("%w: the Position names no log: create it with position.New", guard.ErrInvalid)
	}
	return nil
}
