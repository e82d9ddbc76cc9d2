package engine

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// NumberedIssuer returns the issuer id of every numbered scope: one that has no counter, because its
// owners supply their own numbers. See [Guard.ClaimNumber].
func NumberedIssuer() IssuerID { return IssuerID([]byte("numbered")) }

// Numbered reports whether id is [NumberedIssuer].
func (id IssuerID) Numbered() bool { return id == NumberedIssuer() }

// unclaimed is the number in the fence of a new shared scope that is numbered. A record can't
// hold 0, and this is below every [Number].
const unclaimed = 1

// A Number is supplied by the owner of a numbered scope. It is the number of a build, a release or a
// leader's term, and of the attempt at it. Numbers are ordered by Run, then by Attempt.
type Number struct {
	// Run is from 1 to 10^14-1.
	Run int64
	// Attempt is from 0 to 10^12-1, which has room for a job's id. If Run is 8,000,000 or more,
	// it is at most 9,999.
	Attempt int64
}

// A token encodes a Number as one integer that sorts the same way and is readable in decimal. Either
// part may be long, but not both, so high runs have a separate range above the others.
const (
	lowRuns, lowAttempts   = 8e6, 1e12
	highRuns, highAttempts = 1e14, 1e4
	highBase               = lowRuns * lowAttempts
)

// stored returns the integer that tokens and records hold for n.
func (n Number) stored() (int64, error) {
	switch {
	case n.Run < 1:
		return 0, errors.New("numbers start at 1: add 1 to a count that starts at 0")
	case n.Run >= highRuns:
		return 0, errors.New("it has more than 14 digits before the dot")
	case n.Attempt < 0 || n.Attempt >= lowAttempts:
		return 0, errors.New("the attempt is negative, or has more than 12 digits; of a longer id, take the last 12")
	case n.Run < lowRuns:
		return n.Run*lowAttempts + n.Attempt, nil
	case n.Attempt >= highAttempts:
		return 0, errors.New("from 8000000 on, the attempt has at most 4 digits")
	}
	return highBase + n.Run*highAttempts + n.Attempt, nil
}

// numberOf is the inverse of stored. It returns the zero Number for an integer below all runs,
// which the fence of a new scope holds.
func numberOf(stored int64) Number {
	switch {
	case stored < lowAttempts:
		return Number{}
	case stored < highBase:
		return Number{stored / lowAttempts, stored % lowAttempts}
	}
	return Number{(stored - highBase) / highAttempts, stored % highAttempts}
}

// String returns a text such as 41.2, or 41 if the attempt is 0.
func (n Number) String() string {
	if n.Attempt == 0 {
		return strconv.FormatInt(n.Run, 10)
	}
	return fmt.Sprintf("%d.%d", n.Run, n.Attempt)
}

// ParseNumber parses N or N.A, where N and A are decimal integers, so 41.10 is above 41.9. The error
// is [ErrMissingToken] for an empty text, and [ErrMalformedToken] for any other invalid text.
//
// A timestamp within a day of now is also [ErrMalformedToken], whether it is a Unix time in seconds or
// a finer unit, or YYYYMMDDhhmm[ss]. A clock would order owners by their start time, so an old build
// that starts late would win.
func ParseNumber(s string, now time.Time) (Number, error) {
	if s == "" {
		return Number{}, fmt.Errorf("%w: the number is empty: is its variable set?", ErrMissingToken)
	}
	run, attempt, dotted := strings.Cut(s, ".")
	if !dotted {
		attempt = "0"
	}
	var n Number
	var err error
	// An integer that is too large is read as the largest, which stored refuses.
	n.Run, _ = strconv.ParseInt(run, 10, 64)
	n.Attempt, _ = strconv.ParseInt(attempt, 10, 64)
	switch {
	case run == "" || attempt == "":
		err = errors.New("a part is empty: is its variable set?")
	case strings.Trim(run+attempt, "0123456789") != "":
		err = errors.New("write N or N.A with digits only, such as 41 or 41.2")
	case isUnixTime(n.Run, now):
		err = errors.New("it is today's Unix time, and clocks are not tokens: an old build that starts late would win; use the build's own number")
	case isTimestamp(run, now):
		err = errors.New("it is today's date and time, and clocks are not tokens: an old build that starts late would win; use the build's own number")
	default:
		_, err = n.stored()
	}
	if err != nil {
		return Number{}, fmt.Errorf("%w: number %.40q: %w", ErrMalformedToken, s, err)
	}
	return n, nil
}

// isUnixTime allows a day for time zones and wrong clocks, and no more: ids have ten digits too.
func isUnixTime(n int64, now time.Time) bool {
	const day = 24 * 60 * 60
	for perSecond := int64(1); perSecond <= 1e9; perSecond *= 1000 {
		if off := n/perSecond - now.Unix(); -day <= off && off <= day {
			return true
		}
	}
	return false
}

// isTimestamp reports whether digits are a time within a day of now, as date +%Y%m%d%H%M writes it.
func isTimestamp(digits string, now time.Time) bool {
	return slices.ContainsFunc([]string{"200601021504", "20060102150405"}, func(layout string) bool {
		t, err := time.Parse(layout, digits)
		return err == nil && t.Sub(now).Abs() <= 24*time.Hour
	})
}

// Label formats a fencing number of this issuer for display: 48 for a counter, and the [Number] that
// the owner supplied, such as 41.2, in a numbered scope.
func (id IssuerID) Label(number int64) string {
	if n := numberOf(number); id.Numbered() && n.Run < highRuns {
		return n.String()
	}
	return strconv.FormatInt(number, 10)
}

// Label formats the token's number for display, as [IssuerID.Label] does.
func (t Token) Label() string { return t.issuer.Label(t.number) }

// Label formats the record's number and sequence for display, as [Fence.String] does. In a numbered
// scope the dot already separates the attempt, so the third write of 41.2 is 41.2#3.
func (r Record) Label() string {
	switch {
	case !r.Issuer.Numbered():
		return r.Fence().String()
	case r.Sequence <= 1:
		return r.Issuer.Label(r.Number)
	}
	return fmt.Sprintf("%s#%d", r.Issuer.Label(r.Number), r.Sequence)
}
