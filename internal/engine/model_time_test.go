package engine

// An exhaustive model of time-limited replacement of one key. The decisions are those of
// the real decide and the real ledger, text and all; around them is a store that does, in
// every order and at every time, what the time bounds allow. model_doc_test.go says more.

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// A timeUnit is the model's step. It equals the ledger's unit, so that rounding changes
// nothing here.
const timeUnit = ledgerUnit * time.Second

// timeTerms are one unit each.
var timeTerms = rules.TimeBounds{T: timeUnit, B: timeUnit, S: timeUnit}

type timeBug int

const (
	noTimeBug         timeBug = iota
	bugDropsLedger            // a write carries only what it replaces itself
	bugTombstoneDrops         // a tombstone carries no ledger
	bugMissingIsEmpty         // a ledger that is not there is read as an empty one
	bugClientClock            // the limit begins when the request is made
	bugNoLimit                // a request is taken at any time: unlimited, or signed again
	bugStampDrops             // a stamped write carries no ledger
	bugStampNoLimit           // a stamped write has no limit
	bugStampIsUnique          // the ETag of a stamped write counts as one that can't come back
	bugStampStaysNew          // stamped bytes count as new after they were sent to another key
	bugStampSkipsBase         // for such bytes, only the ledger's entries count
	bugStampOneClock          // the date before they were sent is taken for that of every clock
)

// A timeObject is what a write left. Equal ones are one object.
type timeObject struct {
	number int
	etag   string
	recent string
}

type timePhase uint16

const (
	timeIdle timePhase = iota
	timeRead           // the store read the object, and has not stamped the answer yet
	timeSeen           // the writer has the answer, with its date
	timeIn             // the request was accepted, and is not committed yet
	timeDone
)

// A timeWriter makes one write.
type timeWriter struct {
	phase timePhase
	saw   int16 // the object
	at    int8  // when it was read, or the request accepted
	date  int8
	makes int16 // the object that the request would make
}

type timeState struct {
	// No padding between the fields, here and in timeWriter, so that a map hashes them in one go.
	writers [4]timeWriter
	object  int16
	now     int8
	// sent is a date from before the bytes "s" were first sent, plus 1. Nobody else has them until then.
	sent int8
}

// A timeModel explores one choice of bodies.
type timeModel struct {
	// bodies has one letter for each writer. T is a tombstone, and N has a stamp of its own. S and E write
	// the bytes "s" with their stamp, E after it has sent them to another key. A writer of s has copied them.
	bodies string
	// room is the length that a ledger may have. twice lets each request arrive again and again.
	room    int
	twice   bool
	terms   rules.TimeBounds // used by decide; the store follows timeTerms
	bug     timeBug
	horizon int8
	objects []timeObject
	known   map[timeObject]int16
	decided map[[5]int16]timeVerdict
	queue   []timeState
	seen    map[timeState]bool
}

type timeVerdict struct {
	writes bool
	makes  int16
	limit  Limit
}

func timeAt(unit int8) time.Time {
	return time.Unix(1_800_000_000, 0).UTC().Add(time.Duration(unit) * timeUnit)
}

func (m *timeModel) intern(o timeObject) int16 {
	i, ok := m.known[o]
	if !ok {
		i = int16(len(m.objects))
		m.known[o], m.objects = i, append(m.objects, o)
	}
	return i
}

func timeRecord(number int) Record {
	return Record{Issuer: IssuerID{1}, Scope: "s", Number: int64(number), Sequence: 1, WriteID: WriteID{byte(number)}, State: Live}
}

// decide is writer i's decision, given the object and date that it saw and the time it sends.
func (m *timeModel) decide(i int, saw int16, date, now, sent int8) timeVerdict {
	if m.bug != bugClientClock {
		now = 0
	}
	at := [5]int16{int16(i), saw, int16(date), int16(now), int16(sent)}
	if v, ok := m.decided[at]; ok {
		return v
	}
	o := m.objects[saw]
	r := timeRecord(i + 2)
	body := m.bodies[i : i+1]
	want := proposal{record: r, repeatableETag: body != "T", bounds: &m.terms, candidateETags: repeatableETags(md5.Sum([]byte(m.bytes(i))))}
	want.newBytes = body == "N" || body == "S" || (body == "E" && m.bug == bugStampStaysNew)
	if body == "E" {
		want.bytesSince = timeAt(sent - 1).Add(-m.terms.S)
	}
	if body == "E" && m.bug == bugStampOneClock {
		want.bytesSince = timeAt(sent - 1)
	}
	s := observation{exists: true, etag: o.etag, record: timeRecord(o.number).String(), date: timeAt(date), ledgerText: o.recent}
	s.firstSeenAt = s.date
	if m.bug == bugMissingIsEmpty && s.ledgerText == "" {
		s.ledgerText, _ = ledger{}.text(timeRecord(o.number), MaxMetadata)
	}
	if l, err := parseLedger(o.recent, timeRecord(o.number)); err == nil && body == "E" && m.bug == bugStampSkipsBase {
		s.cachedLedger = &ledger{entries: l.entries}
	}
	d := decideShared(want, s)
	var v timeVerdict
	if d.action == replace {
		v.writes, v.limit = true, d.timeLimit
		if m.bug == bugClientClock {
			v.limit.From = timeAt(now).Add(-limitLeadTime)
		}
		if m.bug == bugDropsLedger || m.bug == bugTombstoneDrops && body == "T" {
			d.ledger.entries = d.ledger.entries[len(d.ledger.entries)-1:]
			if body == "T" {
				d.ledger.entries = nil
			}
		}
		if m.bug == bugStampDrops && body == "N" {
			d.ledger = &ledger{}
		}
		if m.bug == bugStampIsUnique && o.number > 1 && m.bodies[o.number-2] == 'S' {
			d.ledger.entries = d.ledger.entries[:len(d.ledger.entries)-1]
		}
		text, _ := d.ledger.text(r, cmp.Or(m.room, MaxMetadata))
		if m.bug == bugMissingIsEmpty {
			text = ""
		}
		etag := d.writes
		if body == "T" {
			etag = fmt.Sprintf("unique-%d", i)
		}
		v.makes = m.intern(timeObject{i + 2, etag, text})
	}
	m.decided[at] = v
	return v
}

// bytes returns what writer i writes.
func (m *timeModel) bytes(i int) string {
	switch m.bodies[i] {
	case 'N':
		return fmt.Sprint("stamp ", i)
	case 'S', 'E':
		return "s"
	}
	return m.bodies[i : i+1]
}

// run returns a state in which an older write has overwritten a newer one, nil if there is none.
func (m *timeModel) run() *timeState {
	m.known, m.decided, m.seen = make(map[timeObject]int16), make(map[[5]int16]timeVerdict), make(map[timeState]bool)
	empty, _ := ledger{}.text(timeRecord(1), MaxMetadata)
	first := timeState{object: m.intern(timeObject{1, repeatableETags(md5.Sum([]byte("a")))[plainForm], empty})}
	for i := len(m.bodies); i < len(first.writers); i++ {
		first.writers[i].phase = timeDone
	}
	m.add(first)
	for len(m.queue) > 0 {
		s := m.queue[len(m.queue)-1]
		m.queue = m.queue[:len(m.queue)-1]
		if m.step(s) {
			return &s
		}
	}
	return nil
}

func (m *timeModel) add(s timeState) {
	if !m.seen[s] {
		m.seen[s] = true
		m.queue = append(m.queue, s)
	}
}

// step adds all that can follow s, and reports whether that breaks the promise.
func (m *timeModel) step(s timeState) bool {
	units := func(d time.Duration) int8 { return int8(d / timeUnit) }
	passes := s.now < m.horizon
	for _, w := range s.writers {
		// Time does not advance past a deadline that the store has yet to meet.
		if (w.phase == timeRead || w.phase == timeIn) && s.now >= w.at+units(timeTerms.B) {
			passes = false
		}
	}
	if passes {
		next := s
		next.now++
		m.add(next)
	}
	if s.sent == 0 && strings.Contains(m.bodies, "E") {
		for skew := int8(0); skew <= units(timeTerms.S); skew++ {
			next := s
			next.sent = s.now + skew + 1
			m.add(next)
		}
	}
	for i, w := range s.writers {
		with := func(w timeWriter) timeState {
			next := s
			next.writers[i] = w
			return next
		}
		switch w.phase {
		case timeIdle:
			needsSent := m.bodies[i] == 's' || m.bodies[i] == 'E'
			if m.objects[s.object].number < i+2 && (s.sent != 0 || !needsSent) {
				m.add(with(timeWriter{phase: timeRead, saw: s.object, at: s.now}))
			}
		case timeRead:
			for skew := int8(0); skew <= units(timeTerms.S); skew++ {
				m.add(with(timeWriter{phase: timeSeen, saw: w.saw, date: s.now + skew}))
			}
		case timeSeen:
			v := m.decide(i, w.saw, w.date, s.now, s.sent)
			unlimited := m.bug == bugNoLimit || (m.bug == bugStampNoLimit && m.bodies[i] == 'N')
			late := v.limit.Check(timeAt(s.now)) != nil && !unlimited
			if !v.writes || late {
				m.add(with(timeWriter{phase: timeDone}))
				continue
			}
			in := timeWriter{phase: timeIn, saw: w.saw, at: s.now, makes: v.makes}
			if m.twice {
				in.date = w.date
			}
			next := with(in)
			if m.bodies[i] == 'S' {
				next.sent = 1 // no writer asks for the date
			}
			m.add(next)
		case timeIn:
			after := timeWriter{phase: timeDone}
			if m.twice {
				after = timeWriter{phase: timeSeen, saw: w.saw, date: w.date}
			}
			next := with(after)
			if m.objects[s.object].etag == m.objects[w.saw].etag {
				if m.objects[s.object].number >= i+2 {
					return true
				}
				next.object = w.makes
			}
			m.add(next)
			m.add(with(after))
		}
	}
	return false
}

// TestTimeModel: with the time bounds of the protocol, in units of one, nothing is broken by any
// choice of three bodies of two; with a mistake in each part of the rule, something is.
func TestTimeModel(t *testing.T) {
	all := []string{"baa", "aba"} // shortening H by one unit breaks one but not the other
	short := int8(2)
	switch modelLevel() {
	case 0:
		all, short = all[:1], 1
	case 2:
		all, short = append(all, "aab", "bab", "aaa", "abb", "bba", "bbb"), 4
	}
	std := timeTerms
	units := func(d time.Duration) int8 { return int8(d / timeUnit) }
	long := units(std.Quarantine()+std.RequestLifetime()) + 2
	for _, tt := range []struct {
		name    string
		bodies  []string
		bug     timeBug
		shorter time.Duration // than H
		horizon int8
		room    int
		twice   bool
		broken  bool
	}{
		{name: "the rule", bodies: all, horizon: long},
		{name: "the rule, four writers, a tombstone among them", bodies: []string{"cbTa", "cTba"}, horizon: short},
		{name: "H less by a unit", bodies: all, shorter: timeUnit, horizon: long, broken: true},
		{name: "the ledger is not carried", bodies: []string{"cbda"}, bug: bugDropsLedger, horizon: 2, broken: true},
		{name: "a tombstone drops the ledger", bodies: []string{"cbTa"}, bug: bugTombstoneDrops, horizon: 2, broken: true},
		{name: "a missing ledger is an empty one", bodies: []string{"cbda"}, bug: bugMissingIsEmpty, horizon: 2, broken: true},
		{name: "limits from the client's clock", bodies: all, bug: bugClientClock, horizon: long, broken: true},
		{name: "requests without a limit, or signed again", bodies: all, bug: bugNoLimit, horizon: long, broken: true},
		{name: "stamps, and requests that arrive twice", bodies: []string{"Nba", "bNa", "Sbs", "sNE"}, horizon: short, twice: true},
		{name: "stamps, until the ledger forgets", bodies: []string{"NNa"}, horizon: long},
		{name: "stamps, four writers", bodies: []string{"cbNa", "SbTs", "sNNE"}, horizon: 1},
		{name: "stamps, and a ledger without room for entries", bodies: []string{"NNNa", "sNNE"}, horizon: 1, room: minLedger},
		{name: "a stamped write drops the ledger", bodies: []string{"cbNa"}, bug: bugStampDrops, horizon: 1, broken: true},
		{name: "a stamped write has no limit", bodies: []string{"NNa"}, bug: bugStampNoLimit, horizon: long, broken: true},
		{name: "a stamped ETag is unique", bodies: []string{"SbTs"}, bug: bugStampIsUnique, horizon: 1, broken: true},
		{name: "copied bytes are new", bodies: []string{"sNE"}, bug: bugStampStaysNew, horizon: 1, broken: true},
		{name: "copied bytes skip the base", bodies: []string{"sNNE"}, bug: bugStampSkipsBase, horizon: 1, room: minLedger, broken: true},
		{name: "copied bytes trust one clock", bodies: []string{"sNNE"}, bug: bugStampOneClock, horizon: 1, broken: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			states, broken := 0, 0
			for _, bodies := range tt.bodies {
				m := &timeModel{bodies: bodies, terms: std, bug: tt.bug, horizon: tt.horizon, room: tt.room, twice: tt.twice}
				m.terms.S -= tt.shorter / 2 // which decide knows only as 2S in H
				if s := m.run(); s != nil {
					if broken++; !tt.broken {
						t.Errorf("%s: %+v over %+v", bodies, *s, m.objects)
					}
					t.Logf("%s breaks it", bodies)
				}
				states += len(m.seen)
				if broken > 0 && !*modelLong {
					break
				}
			}
			t.Logf("%d states; %d of %d choices of bodies break it", states, broken, len(tt.bodies))
			if tt.broken && broken == 0 {
				t.Error("the mistake was not found")
			}
		})
	}
}
