package engine

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/internal/base/redact"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// Widths of the text forms. Fixed, so that texts of one scope sort by number.
const (
	numberDigits   = 20
	sequenceDigits = 10
	// MaxScope is the longest scope, in bytes.
	MaxScope = 128
	// MaxSequence is the highest sequence of one token: the largest ten-digit number.
	MaxSequence = 9_999_999_999
)

// An IssuerID names one counter: 64 random bits, created once with the counter. A recreated
// counter gets a different id, so its numbers are never compared with the old one's.
type IssuerID [8]byte

// NewIssuerID reads a fresh id from rand (crypto/rand.Reader outside tests).
func NewIssuerID(rand io.Reader) (IssuerID, error) {
	var id IssuerID
	_, err := io.ReadFull(rand, id[:])
	return id, err
}

// ParseIssuerID reads the 16 lower-case hex digits that String writes.
func ParseIssuerID(s string) (IssuerID, error) {
	var id IssuerID
	err := parseHex(id[:], s)
	return id, err
}

// String returns 16 lower-case hex digits.
func (id IssuerID) String() string { return hex.EncodeToString(id[:]) }

// A WriteID is the idempotency key of one logical write: 128 bits, random unless the caller gives one
// so that a repeated write is recognised.
type WriteID [16]byte

// NewWriteID reads a fresh id from rand.
func NewWriteID(rand io.Reader) (WriteID, error) {
	var id WriteID
	_, err := io.ReadFull(rand, id[:])
	return id, err
}

// ParseWriteID reads the 32 lower-case hex digits that String writes.
func ParseWriteID(s string) (WriteID, error) {
	var id WriteID
	err := parseHex(id[:], s)
	return id, err
}

// String returns 32 lower-case hex digits.
func (id WriteID) String() string { return hex.EncodeToString(id[:]) }

// IsZero reports whether id was never set.
func (id WriteID) IsZero() bool { return id == WriteID{} }

func parseHex(dst []byte, s string) error {
	if len(s) != 2*len(dst) || s != strings.ToLower(s) {
		return fmt.Errorf("want %d lower-case hex digits, got %d characters", 2*len(dst), len(s))
	}
	_, err := hex.Decode(dst, []byte(s))
	return err
}

// CheckScope returns an error if s is not a valid scope: 1 to 128 characters of A-Z a-z 0-9
// . _ / and -. The error wraps [ErrInvalid].
func CheckScope(s string) error {
	if s == "" || len(s) > MaxScope {
		return invalid("a scope is 1 to %d characters long, but this one has %d", MaxScope, len(s))
	}
	for i := range len(s) {
		c := s[i]
		ok := ('A' <= c && c <= 'Z') || ('a' <= c && c <= 'z') || ('0' <= c && c <= '9') || strings.IndexByte("._/-", c) >= 0
		if !ok {
			return invalid("scope %q: character %q at byte %d is not one of A-Z a-z 0-9 . _ / -", redact.URL(s), c, i)
		}
	}
	return nil
}

// A Token is a fencing token: a scope, a number, and the id of the issuer that the number came from.
// The zero Token is no token: every write with it is refused.
type Token struct {
	issuer IssuerID
	scope  string
	number int64
	home   string
}

// NewToken is for issuers: it creates the token for a number that they have durably taken from
// their counter, once. All others get tokens from an issuer or from [ParseToken]. Numbers are
// 1 to 2^63-1.
func NewToken(issuer IssuerID, scope string, number int64) (Token, error) {
	if err := CheckScope(scope); err != nil {
		return Token{}, err
	}
	if issuer == (IssuerID{}) {
		return Token{}, invalid("a token's issuer id must not be all zero: no counter has that id")
	}
	if number < 1 {
		return Token{}, invalid("a token's number is 1 to %d, not %d", int64(math.MaxInt64), number)
	}
	return Token{issuer: issuer, scope: scope, number: number}, nil
}

// ParseToken reads a token's text. An empty text is [ErrMissingToken]; any text that is not
// exactly what String writes is [ErrMalformedToken]. Neither is ever read as a smaller
// number.
func ParseToken(s string) (Token, error) {
	if s == "" {
		return Token{}, ErrMissingToken
	}
	t, err := parseToken(s)
	if err != nil {
		return Token{}, fmt.Errorf("%w: %w", ErrMalformedToken, err)
	}
	return t, nil
}

func parseToken(s string) (Token, error) {
	kind := "f1"
	fields := 5
	exclusive := strings.HasPrefix(s, "x1:")
	if exclusive {
		kind = "x1"
		fields = 6
	} else if !strings.HasPrefix(s, "f1:") {
		return Token{}, errors.New(`a token begins with "f1:" or "x1:"`)
	}
	f, err := splitChecked(s, kind, fields)
	if err != nil {
		return Token{}, err
	}
	var t Token
	if t.issuer, err = ParseIssuerID(f[1]); err != nil {
		return Token{}, fmt.Errorf("issuer id: %w", err)
	}
	if t.issuer == (IssuerID{}) {
		return Token{}, errors.New("issuer id: all digits are zero, which no counter has")
	}
	if err := CheckScope(f[2]); err != nil {
		return Token{}, err
	}
	t.scope = f[2]
	if t.number, err = parseDigits(f[3], numberDigits); err != nil {
		return Token{}, fmt.Errorf("number: %w", err)
	}
	if exclusive {
		home, err := base64.RawURLEncoding.DecodeString(f[4])
		if t.home = string(home); err != nil || !isHome(t.home) || t.String() != s {
			return Token{}, errors.New("home: not the URL of a root")
		}
	}
	return t, nil
}

// Exclusive is for issuers: it returns t as the token of an exclusive scope whose fence is under
// home, a [Guard.Home]. An empty home leaves t as it is.
func (t Token) Exclusive(home string) (Token, error) {
	if home == "" {
		return t, nil
	}
	if !isHome(home) {
		return Token{}, invalid("the home of a scope is a URL that ends in a slash, such as s3://bucket/, not %q", redact.URL(home))
	}
	t.home = home
	return t, nil
}

func isHome(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	return len(rest) > 1 && rest[0] != '/' && strings.HasSuffix(rest, "/") && len(url) <= 2048
}

// Home returns the URL of the root that holds the fence of t's scope, if the scope is exclusive.
// It is "" for the token of a shared scope.
func (t Token) Home() string { return t.home }

// String returns the token's text:
//
//	f1:<issuer id, 16 hex>:<scope>:<number, 20 digits>:<check, 8 hex>
//
// or, in an exclusive scope,
//
//	x1:<issuer id, 16 hex>:<scope>:<number, 20 digits>:<home, base64url>:<check, 8 hex>
//
// The check is the CRC-32C of everything before it, the last colon included.
func (t Token) String() string {
	if t.IsZero() {
		return ""
	}
	if t.home != "" {
		return withCheck(fmt.Sprintf("x1:%s:%s:%0*d:%s:", t.issuer, t.scope, numberDigits, t.number, base64.RawURLEncoding.EncodeToString([]byte(t.home))))
	}
	return withCheck(fmt.Sprintf("f1:%s:%s:%0*d:", t.issuer, t.scope, numberDigits, t.number))
}

// IsZero reports whether t is the zero Token.
func (t Token) IsZero() bool { return t.number == 0 }

// Issuer returns the id of the counter that the number came from.
func (t Token) Issuer() IssuerID { return t.issuer }

// Scope returns the name of the token's scope.
func (t Token) Scope() string { return t.scope }

// Number returns the number, for display. Writes take the Token, never a bare number.
func (t Token) Number() int64 { return t.number }

// MarshalText implements encoding.TextMarshaler with String's form.
func (t Token) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler with ParseToken's errors.
func (t *Token) UnmarshalText(b []byte) (err error) {
	*t, err = ParseToken(string(b))
	return err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func withCheck(s string) string {
	return s + checkDigits(s)
}

func checkDigits(s string) string {
	return hex.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.Checksum([]byte(s), castagnoli)))
}

// splitChecked verifies the checksum before anything is read from the fields: a truncated 48 is still
// a number, but not one with a valid checksum.
func splitChecked(s, kind string, fields int) ([]string, error) {
	f := strings.Split(s, ":")
	if f[0] != kind {
		return nil, fmt.Errorf("does not begin with %q", kind+":")
	}
	if len(f) != fields {
		return nil, fmt.Errorf("has %d fields, not %d", len(f), fields)
	}
	check := f[fields-1]
	if checkDigits(s[:len(s)-len(check)]) != check {
		return nil, fmt.Errorf("check %q does not match: truncated or edited", check)
	}
	return f, nil
}

// parseDigits reads exactly width decimal digits as a number from 1 up.
func parseDigits(s string, width int) (int64, error) {
	if len(s) != width {
		return 0, fmt.Errorf("want %d digits, got %d characters", width, len(s))
	}
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, fmt.Errorf("%q is not a digit", s[i])
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err == nil && n == 0 {
		err = errors.New("zero is not a fencing number")
	}
	return n, err
}

// OfWorkers reports whether t is the token of a scope for workers. No other URL scope has tokens without a home.
func OfWorkers(t Token) bool { return t.home == "" && t.fenceHome() != "" }

// fenceHome returns the root that has the fence of t's scope, if that has the exclusive format. It is empty for a
// named, shared scope.
func (t Token) fenceHome() string {
	if bucket, ofURL := scopename.Bucket(t.scope); ofURL && t.home == "" {
		return "s3://" + bucket + "/"
	}
	return t.home
}
