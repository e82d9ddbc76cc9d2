package position

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/base/rules"
)

// A Place is the position of an event in the order of its source: a token, and the sequence to
// write with. Together they hold a number from the source that is wider than a token's 63 bits.
// Write with both, or the order is lost.
type Place struct {
	Token    guard.Token
	Sequence int64
}

// maxPlaceBits is the width of the widest number that a [Place] holds: 63 bits of the token's number,
// and 33 of the sequence. Every place of one source is split at the same bit, so that places compare
// like the numbers that they were made from.
const maxPlaceBits = rules.PlaceNumberBits + rules.PlaceSequenceBits

// Sequencer returns the place of an S3 event notification from its sequencer, a hexadecimal
// number. S3 orders the events of one object key by it, but not those of different keys. So
// scope must belong to one object key, and a key that s3fence writes must be written only
// from the events of one object key.
//
// The greater value is the later event, so a shorter sequencer counts as padded with zeros on
// the left. Of its 72 bits, the upper 63 are the token's number, and the lower 9 determine the
// sequence.
//
// A sequencer that is empty, is not hexadecimal, has more than 18 digits after its leading
// zeros, or whose upper 63 bits are zero is [guard.ErrInvalid]: it is never truncated. The same
// error applies to an invalid scope and to a Position that names no source.
func (p Position) Sequencer(scope, sequencer string) (Place, error) {
	n, ok := new(big.Int).SetString(sequencer, 16)
	if !ok || strings.ContainsAny(sequencer, "+-") || n.BitLen() > rules.SequencerBits || n.BitLen() <= rules.SequencerLowBits {
		return Place{}, fmt.Errorf("%w: sequencer %q of scope %q is not a hexadecimal number between 2^%d and 2^%d-1: take the tokens of this source from an issuer",
			guard.ErrInvalid, sequencer, scope, rules.SequencerLowBits, rules.SequencerBits)
	}
	return p.place(scope, "sequencer "+sequencer, n.Lsh(n, rules.SequencerShift))
}

// SequenceNumber returns the place of a message in an SQS FIFO queue from its sequence number,
// which has 20 decimal digits. SQS orders the messages of one message group by it. So scope
// must belong to one group, and a key that s3fence writes must be written only from one group.
//
// The token's number is the sequence number divided by 2^33 and rounded down. The sequence is
// the remainder plus one.
//
// A sequence number that is not a decimal number, is below 2^33, or takes more than
// 96 bits is [guard.ErrInvalid]: it is never truncated. The same error applies to
// an invalid scope and to a Position that names no source.
//
// Kinesis sequence numbers are wider and are refused. Take tokens for Kinesis events from a
// counter.
func (p Position) SequenceNumber(scope, number string) (Place, error) {
	n, ok := new(big.Int).SetString(number, 10)
	if !ok || n.String() != strings.TrimLeft(number, "0") { // refuse signs and underscores
		return Place{}, fmt.Errorf("%w: sequence number %q of scope %q is not a decimal number above 0", guard.ErrInvalid, number, scope)
	}
	return p.place(scope, "sequence number "+number, n)
}

// place splits n in two.
func (p Position) place(scope, what string, n *big.Int) (Place, error) {
	if err := p.check(); err != nil {
		return Place{}, err
	}
	low := new(big.Int).And(n, big.NewInt(1<<rules.PlaceSequenceBits-1))
	high := new(big.Int).Rsh(n, rules.PlaceSequenceBits)
	if high.Sign() <= 0 || !high.IsInt64() {
		return Place{}, fmt.Errorf("%w: %s of scope %q is not between 2^%d and 2^%d-1", guard.ErrInvalid, what, scope, rules.PlaceSequenceBits, maxPlaceBits)
	}
	tok, err := guard.NewToken(p.Issuer, scope, high.Int64())
	return Place{Token: tok, Sequence: low.Int64() + 1}, err
}
