package position_test

import (
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer/position"
)

func TestSequencer(t *testing.T) {
	p := position.New("s3", "bucket", "")
	for _, tt := range []struct {
		sequencer        string
		number, sequence int64 // a number of 0: refused
	}{
		{"0055AED6DCD90281E5", 0x0055AED6DCD90281E5 >> 9, 0x1E5<<24 + 1}, // 72 bits, padded to 96
		{"0055aed6dcd90281e5", 0x0055AED6DCD90281E5 >> 9, 0x1E5<<24 + 1},
		{"55AED6DCD90281E5", 0x0055AED6DCD90281E5 >> 9, 0x1E5<<24 + 1},
		{"000000000055AED6DCD90281E5", 0x0055AED6DCD90281E5 >> 9, 0x1E5<<24 + 1},
		{"617f08299329d189", 0x617f08299329d189 >> 9, 0x189<<24 + 1},
		{"ffffffffffffffffff", 1<<63 - 1, 0x1ff<<24 + 1},
		{"200", 1, 1},
		{"1ff", 0, 0}, // nothing in the number
		{"1000000000000000000", 0, 0},
		{"+55AED6DCD90281E5", 0, 0},
		{"0", 0, 0},
		{"", 0, 0},
		{"-1", 0, 0},
		{"0x55", 0, 0},
		{"0055AED6 DCD90281E5", 0, 0},
		{"5_5", 0, 0},
	} {
		place, err := p.Sequencer("in/key", tt.sequencer)
		check(t, tt.sequencer, place, err, tt.number, tt.sequence)
	}
}

func TestSequenceNumber(t *testing.T) {
	p := position.New("sqs", "queue.fifo", "")
	for _, tt := range []struct {
		number    string
		high, low int64
	}{
		{"18849496460467696128", 2194370196, 6193476097},
		{"08849496460467696128", 1030216978, 3879793153}, // always 20 digits
		{"99999999999999999999", 11641532182, 5956960256},
		{"8589934592", 1, 1},
		{"8589934591", 0, 0},
		{"49590338271490256608559692538361571095921575989136588898", 0, 0}, // Kinesis
		{"", 0, 0},
		{"0", 0, 0},
		{"+18849496460467696128", 0, 0},
		{"-18849496460467696128", 0, 0},
		{"1884949646046769612x", 0, 0},
		{"18849_496460467696128", 0, 0},
	} {
		place, err := p.SequenceNumber("group", tt.number)
		check(t, tt.number, place, err, tt.high, tt.low)
	}
}

func check(t *testing.T, text string, got position.Place, err error, number, sequence int64) {
	t.Helper()
	if number == 0 {
		if !errors.Is(err, guard.ErrInvalid) || got != (position.Place{}) {
			t.Errorf("%q: got %+v, %v, want it refused", text, got, err)
		}
		return
	}
	if err != nil || got.Token.Number() != number || got.Sequence != sequence {
		t.Errorf("%q: got %d and %d, %v, want %d and %d", text, got.Token.Number(), got.Sequence, err, number, sequence)
	}
}

// A place without a source or with an invalid scope is refused.
func TestPlaceInvalid(t *testing.T) {
	for _, p := range []position.Position{{}, position.New("s3", "bucket", "")} {
		scope := "in/key"
		if p != (position.Position{}) {
			scope = "in key"
		}
		if place, err := p.Sequencer(scope, "0055AED6DCD90281E5"); !errors.Is(err, guard.ErrInvalid) {
			t.Errorf("got %+v, %v", place, err)
		}
		if place, err := p.SequenceNumber(scope, "18849496460467696128"); !errors.Is(err, guard.ErrInvalid) {
			t.Errorf("got %+v, %v", place, err)
		}
	}
}

// The order of the source is the order of (number, sequence), and distinct source numbers get
// distinct places.
func TestPlaceOrder(t *testing.T) {
	p := position.New("s3", "bucket", "")
	rnd := rand.New(rand.NewPCG(1, 2))
	var hex, dec []string
	for range 2000 {
		// Many neighbours, of every length.
		h := fmt.Sprintf("00%010X%06X", 0x55AED6DCD9+rnd.Int64N(3), rnd.Int64N(4))
		hex = append(hex, h, h[:5+rnd.IntN(13)])
		dec = append(dec, fmt.Sprintf("%020d", new(big.Int).Add(new(big.Int).Lsh(big.NewInt(2194354185+rnd.Int64N(3)), 33), big.NewInt(rnd.Int64N(4)))))
	}
	pad := func(s string) string { return strings.Repeat("0", 24-len(s)) + s }
	for name, source := range map[string]struct {
		texts []string
		key   func(string) string
		place func(string, string) (position.Place, error)
	}{
		"sequencer":       {hex, pad, p.Sequencer},
		"sequence number": {dec, func(s string) string { return s }, p.SequenceNumber},
	} {
		slices.SortFunc(source.texts, func(a, b string) int { return strings.Compare(source.key(a), source.key(b)) })
		var last position.Place
		lastKey, n := "", 0
		for _, text := range source.texts {
			place, err := source.place("scope", text)
			if err != nil {
				t.Fatal(err)
			}
			n++
			key := source.key(text)
			after := place.Token.Number() > last.Token.Number() ||
				place.Token.Number() == last.Token.Number() && place.Sequence > last.Sequence
			if same := place == last; same != (key == lastKey) || !same && !after {
				t.Fatalf("%s: %s is %+v after %s, which is %+v", name, key, place, lastKey, last)
			}
			last, lastKey = place, key
		}
		if n < 1000 {
			t.Errorf("%s: only %d places were compared", name, n)
		}
	}
}
