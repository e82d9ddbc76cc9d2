package guard

import (
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// A Token is a fencing token: a scope, a number, and the id of the issuer that the number came from. Tokens
// are comparable. The zero Token is no token: every write with it is refused. Its methods include:
//
//	Scope() string     the name of its scope
//	Number() int64     its number, for display
//	Label() string     the same as text: 48, or 41.2 in a numbered scope
//	Issuer() IssuerID  the counter that the number came from
//	Home() string      the URL of the root that holds an exclusive scope's fence, or "" in a shared scope
//	Floor() Floor      the Floor that accepts what was written with the token, or later
//	IsZero() bool
//	String() string    the text that ParseToken reads; also MarshalText and UnmarshalText
type Token = engine.Token

// ParseToken reads a token's text, such as that of S3FENCE_TOKEN. An empty text is [ErrMissingToken]; any text
// that is not exactly what String writes is [ErrMalformedToken]. Neither is ever read as a smaller number.
func ParseToken(s string) (Token, error) { return engine.ParseToken(s) }

// NewToken is for an [Issuer]: it creates the token for a number that the issuer has durably taken from its
// counter, once. Numbers are 1 to 2^63-1.
func NewToken(issuer IssuerID, scope string, number int64) (Token, error) {
	return engine.NewToken(issuer, scope, number)
}

// An IssuerID is an [8]byte that names one counter. It is created at random with the counter, so the numbers of a
// recreated counter are never compared with the old one's. Its method String returns 16 hex digits.
type IssuerID = engine.IssuerID

// A Number is supplied by the owner of a numbered scope. It is the number of a build, a release or a leader's
// term, and of the attempt at it. Numbers are ordered by these fields:
//
//	Run     int64  from 1 to 10^14-1
//	Attempt int64  from 0 to 10^12-1, or to 9,999 if Run is 8,000,000 or more
//
// Its method String returns a text such as 41.2, or 41 if the attempt is 0.
type Number = engine.Number

// ParseNumber parses N or N.A, where N and A are decimal integers, so 41.10 is above 41.9. The error is
// [ErrMissingToken] for an empty text, and [ErrMalformedToken] for any other invalid text.
//
// A timestamp within a day of now is also ErrMalformedToken. A clock would order owners by their start time, so an
// old build that starts late would win.
func ParseNumber(s string, now time.Time) (Number, error) { return engine.ParseNumber(s, now) }

// A Fence is the full fencing number of a write. It has the fields Number, which is the token's, and Sequence, which
// counts the writes under that token. Its methods are:
//
//	Compare(Fence) int  -1, 0 or +1, by number and then by sequence
//	String() string     48, or 48.3 for the third write under token 48
type Fence = engine.Fence

// A WriteID is a [16]byte that is the idempotency key of one logical write. It is random unless the caller gives
// one, so that a repeated write is recognised. It has the methods IsZero and String.
type WriteID = engine.WriteID

// A Record is the fence record that a Guard keeps in an object's metadata, so that the content and the high-water
// mark change in one request. Its fields are:
//
//	Issuer   IssuerID
//	Scope    string
//	Number   int64
//	Sequence int64
//	WriteID  WriteID
//	State    State
//
// Its methods include:
//
//	Fence() Fence    its full fencing number
//	Label() string   the same as text, in a numbered scope too
//	String() string  the text in the metadata
type Record = engine.Record

// State says whether an object is live or a tombstone.
type State = engine.State

// The states.
const (
	Live    State = engine.Live
	Deleted State = engine.Deleted
)
