package engine

import (
	"cmp"
	"fmt"
	"math"
	"strconv"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A Fence is the full fencing number: the token's number, then the sequence of
// the write under that token.
type Fence struct {
	Number, Sequence int64
}

// Compare orders fences by number, then by sequence: -1, 0 or +1.
func (f Fence) Compare(g Fence) int {
	return cmp.Or(cmp.Compare(f.Number, g.Number), cmp.Compare(f.Sequence, g.Sequence))
}

// String returns a text such as 48, or 48.3 for the third write under token 48.
func (f Fence) String() string {
	if f.Sequence == 1 {
		return strconv.FormatInt(f.Number, 10)
	}
	return fmt.Sprintf("%d.%d", f.Number, f.Sequence)
}

// State says whether an object is live or a tombstone.
type State byte

// The states, as they appear in a fence record.
const (
	Live    State = 'l'
	Deleted State = 'd'
)

// String returns "live" or "deleted".
func (s State) String() string {
	if s == Deleted {
		return "deleted"
	}
	return "live"
}

// A Record is the fence record that the Guard keeps in an object's metadata, so that bytes and
// high-water mark change in one request.
type Record struct {
	Issuer   IssuerID
	Scope    string
	Number   int64
	Sequence int64
	WriteID  WriteID
	State    State
}

// RecordKey is the user metadata key that holds the fence record; on the wire it is the header
// x-amz-meta-fence-token. The record is a single header, because a proxy that drops one of several
// would leave a half-fenced object.
const RecordKey = rules.RecordKey

// RecentKey is the user metadata key of the ledger, x-amz-meta-fence-recent on the wire: the key's recent ETags
// that can recur. The rule is in docs/internals/protocol.md.
const RecentKey = rules.RecentKey

// ParseRecord reads a fence record's text. Any text that is not exactly what String writes
// is [ErrCorruptRecord].
func ParseRecord(s string) (Record, error) {
	r, err := parseRecord(s)
	if err != nil {
		return Record{}, fmt.Errorf("%w: %w", ErrCorruptRecord, err)
	}
	return r, nil
}

func parseRecord(s string) (Record, error) {
	f, err := splitChecked(s, "r1", 8)
	if err != nil {
		return Record{}, err
	}
	var r Record
	if r.Issuer, err = ParseIssuerID(f[1]); err != nil {
		return Record{}, fmt.Errorf("issuer id: %w", err)
	}
	if err := CheckScope(f[2]); err != nil {
		return Record{}, err
	}
	r.Scope = f[2]
	if r.Number, err = parseDigits(f[3], numberDigits); err != nil {
		return Record{}, fmt.Errorf("number: %w", err)
	}
	if r.Sequence, err = parseDigits(f[4], sequenceDigits); err != nil {
		return Record{}, fmt.Errorf("sequence: %w", err)
	}
	if r.WriteID, err = ParseWriteID(f[5]); err != nil {
		return Record{}, fmt.Errorf("write id: %w", err)
	}
	if f[6] != string(Live) && f[6] != string(Deleted) {
		return Record{}, fmt.Errorf("state %q is neither %q nor %q", f[6], Live, Deleted)
	}
	r.State = State(f[6][0])
	return r, nil
}

// String returns the record's text:
//
//	r1:<issuer id>:<scope>:<number, 20 digits>:<sequence, 10 digits>:<write id, 32 hex>:<state>:<check, 8 hex>
func (r Record) String() string {
	return withCheck(fmt.Sprintf("r1:%s:%s:%0*d:%0*d:%s:%c:",
		r.Issuer, r.Scope, numberDigits, r.Number, sequenceDigits, r.Sequence, r.WriteID, r.State))
}

// Fence returns the record's full fencing number.
func (r Record) Fence() Fence { return Fence{r.Number, r.Sequence} }

// sameCounter reports whether the numbers of r and o can be compared.
func (r Record) sameCounter(o Record) bool { return r.Issuer == o.Issuer && r.Scope == o.Scope }

// olderThan reports whether both records are from one counter, and r comes first.
func (r Record) olderThan(o Record) bool { return r.sameCounter(o) && r.Fence().Compare(o.Fence()) < 0 }

// record returns t's number as a record without a write id.
func (t Token) record() Record {
	return Record{Issuer: t.issuer, Scope: t.scope, Number: t.number, Sequence: 1, State: Live}
}

// leftNumber is the claim of a scope that was left. No token is above it.
const leftNumber = math.MaxInt64

// IsLeft reports whether claim, which may be nil, is that of a scope that was ended by
// [Guard.Leave].
func IsLeft(claim *Record) bool { return claim != nil && claim.Number == leftNumber }
