// Package placebits has the bit layout with which issuer/position splits a wide number from an event source
// into a token's number and a sequence. Stored fence records depend on the layout, so it never changes.
package placebits

const (
	// Number is the width of the upper part, which becomes the token's number.
	Number = 63
	// Sequence is the width of the lower part. The sequence is that part plus one. A sequence is at most
	// 9,999,999,999, and 2^33 is the largest power of two below that.
	Sequence = 33

	// HexDigit is the width of one digit of an S3 sequencer.
	HexDigit = 4
	// Sequencer is the width of a sequencer of 18 digits, the usual length on AWS.
	Sequencer = 18 * HexDigit
	// SequencerShift is how far a sequencer is shifted left before it is split, so that it fills the upper bits.
	SequencerShift = Number + Sequence - Sequencer
	// SequencerLow is how many of a sequencer's lowest bits do not fit into the number, and go into the sequence.
	SequencerLow = Sequencer - Number
)
