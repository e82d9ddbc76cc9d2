package rules

// The bit layout with which issuer/position splits a wide number from an event source into a token's number and a
// sequence. Stored fence records depend on the layout, so it never changes.
const (
	// PlaceNumberBits is the width of the upper part, which becomes the token's number.
	PlaceNumberBits = 63
	// PlaceSequenceBits is the width of the lower part. The sequence is that part plus one. A sequence is at most
	// 9,999,999,999, and 2^33 is the largest power of two below that.
	PlaceSequenceBits = 33

	// HexDigitBits is the width of one digit of an S3 sequencer.
	HexDigitBits = 4
	// SequencerBits is the width of a sequencer of 18 digits, the usual length on AWS.
	SequencerBits = 18 * HexDigitBits
	// SequencerShift is how far a sequencer is shifted left before it is split, so that it fills the upper bits.
	SequencerShift = PlaceNumberBits + PlaceSequenceBits - SequencerBits
	// SequencerLowBits is how many of a sequencer's lowest bits do not fit into the number, and go into the sequence.
	SequencerLowBits = SequencerBits - PlaceNumberBits
)
