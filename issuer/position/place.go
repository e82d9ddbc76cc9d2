package position

import (
	"fmt"
	"math/big"
	"strings"

	"github.com/s3fence/s3fence/guard"
)

// A Place is the position of an event in the order of its source: a token, and the sequence to
// write with. Together they hold a number from the source that is wider than a token's 63 bits.
// Write with both, or the order is lost.
type Place struct {
	Token    guard.Token
	Sequence int64
}

// The widths of a Place. Every place of one source is split at the same bit, so that
// places compare like the numbers that they were made from.
const (
	// placeBits is the width of the lower part, which becomes the sequence. A sequence is at
	// most 9,999,999,999, and 2^33 is the largest power of two below that.
	placeBits = 33
	// MaxPlaceBits is the width of the widest number that a [Place] holds: 63 bits
	// of the token's number, and 33 of the sequence.
	MaxPlaceBits = 63 + placeBits
	// sequencerDigits is MaxPlaceBits in hexadecimal digits.
	sequencerDigits = MaxPlaceBits / 4
)

// Sequencer returns the place of an S3 event notification from its sequencer, a hexadecimal
// number. S3 orders the events of one object key by it, but not those of different keys. So
// scope must belong to one object key, and a key that the guard writes must be written only
// from the events of one object key.
//
// Two sequencers are compared after the shorter one is padded with zeros on the right (AWS's
// documents disagree about the side; see docs/workers.md). Sequencer pads to 24 digits: the
// upper 63 bits are the token's number, and the lower 33 bits plus one are the sequence.
//
// A sequencer that is empty, is not hexadecimal, has more than 24 significant digits, or whose
// upper 63 bits are zero is [guard.ErrInvalid]: it is never truncated. The same error applies
// to an invalid scope and to a Position that names no source.
func (p Position) Sequencer(scope, sequencer string) (Place, error) {
	digits := strings.TrimRight(sequencer, "0") // padding
	if len(digits) > sequencerDigits || strings.ContainsFunc(sequencer, func(r rune) bool { return !strings.ContainsRune("0123456789abcdefABCDEF", r) }) {
		return Place{}, fmt.Errorf("%w: sequencer %q of scope %q is not a hexadecimal number of up to %d digits", guard.ErrInvalid, sequencer, scope, sequencerDigits)
	}
	n, ok := new(big.Int).SetString(digits+strings.Repeat("0", sequencerDigits-len(digits)), 16)
	if !ok {
		return Place{}, fmt.Errorf("%w: sequencer %q of scope %q is not a number", guard.ErrInvalid, sequencer, scope)
	}
	return p.place(scope, "sequencer "+sequencer, n)
}

// SequenceNumber returns the place of a message in an SQS FIFO queue from its sequence number,
// which has 20 decimal digits. SQS orders the messages of one message group by it. So scope
// must belong to one group, and a key that the guard writes must be written only from one
// group.
//
// The token's number is the sequence number divided by 2^33 and rounded down. The sequence is
// the remainder plus one.
//
// A sequence number that is not a decimal number, is below 2^33, or takes more than
// [MaxPlaceBits] bits is [guard.ErrInvalid]: it is never truncated. The same error applies to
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
	low := new(big.Int).And(n, big.NewInt(1<<placeBits-1))
	high := new(big.Int).Rsh(n, placeBits)
	if high.Sign() <= 0 || !high.IsInt64() {
		return Place{}, fmt.Errorf("%w: %s of scope %q is not between 2^%d and 2^%d-1", guard.ErrInvalid, what, scope, placeBits, MaxPlaceBits)
	}
	tok, err := guard.NewToken(p.Issuer, scope, high.Int64())
	return Place{Token: tok, Sequence: low.Int64() + 1}, err
}
