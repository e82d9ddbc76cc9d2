package engine

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

func TestDecide(t *testing.T) {
	id, other := IssuerID{1}, IssuerID{2}
	rec := func(n, seq int64, w byte) Record {
		return Record{Issuer: id, Scope: "s", Number: n, Sequence: seq, WriteID: WriteID{w}, State: Live}
	}
	with := func(r Record, f func(*Record)) Record { f(&r); return r }
	at := func(r Record) observation { return observation{exists: true, etag: "e", record: r.String()} }
	mine := rec(5, 2, 9)
	dead := func(n int64) Record { return with(rec(n, 1, 1), func(r *Record) { r.State = Deleted }) }
	gone := with(mine, func(r *Record) { r.State = Deleted })
	four, six := rec(4, 1, 1), rec(6, 1, 1)
	foreign := with(rec(9, 1, 1), func(r *Record) { r.Issuer = other })
	for _, tt := range []struct {
		name   string
		offer  proposal
		seen   observation
		action action
		reason Reason
	}{
		{"nothing there", proposal{record: mine}, observation{}, create, ""},
		{"nothing there, create only", proposal{record: mine, createOnly: true}, observation{}, create, ""},
		{"no record", proposal{record: mine}, observation{exists: true, etag: "e"}, replace, ""},
		{"no record, create only", proposal{record: mine, createOnly: true}, observation{exists: true, etag: "e"}, refuse, ErrExists},
		{"no record, delete", proposal{record: gone, intent: intentDelete}, observation{exists: true, etag: "e"}, replace, ""},
		{"same write, create only", proposal{record: mine, createOnly: true}, at(mine), alreadyApplied, ""},
		{"cut record", proposal{record: mine}, observation{exists: true, etag: "e", record: mine.String()[:60]}, refuse, ErrCorruptRecord},
		{"other scope", proposal{record: mine}, at(with(rec(1, 1, 1), func(r *Record) { r.Scope = "t"; r.Issuer = other })), refuse, ErrScopeMismatch},
		{"other issuer, lower number", proposal{record: mine}, at(with(rec(1, 1, 1), func(r *Record) { r.Issuer = other })), refuse, ErrIssuerMismatch},
		{"other issuer, higher number", proposal{record: mine}, at(with(rec(9, 1, 1), func(r *Record) { r.Issuer = other })), refuse, ErrIssuerMismatch},
		{"other issuer, same write", proposal{record: mine}, at(with(mine, func(r *Record) { r.Issuer = other })), refuse, ErrIssuerMismatch},
		{"higher number", proposal{record: mine}, at(rec(6, 1, 1)), refuse, ErrStale},
		{"higher number, my write id", proposal{record: mine}, at(rec(6, 1, 9)), refuse, ErrStale},
		{"same number, higher sequence", proposal{record: mine}, at(rec(5, 3, 1)), refuse, ErrStale},
		{"same fence, other write", proposal{record: mine}, at(rec(5, 2, 1)), refuse, ErrReplayed},
		{"same write", proposal{record: mine}, at(mine), alreadyApplied, ""},
		{"same write, other bytes", proposal{record: mine}, observation{exists: true, etag: "e", record: mine.String(), differs: true}, refuse, ErrReplayed},
		{"same number, lower sequence", proposal{record: mine}, at(rec(5, 1, 1)), replace, ""},
		{"lower number", proposal{record: mine}, at(rec(4, 9, 1)), replace, ""},
		{"lower number, my write id", proposal{record: mine}, at(rec(4, 9, 9)), replace, ""},
		{"lower number, create only", proposal{record: mine, createOnly: true}, at(rec(4, 9, 1)), refuse, ErrExists},
		{"tombstone, create only", proposal{record: mine, createOnly: true}, at(with(rec(4, 9, 1), func(r *Record) { r.State = Deleted })), replace, ""},
		{"tombstone of a higher number", proposal{record: mine}, at(with(rec(6, 1, 1), func(r *Record) { r.State = Deleted })), refuse, ErrStale},

		{"delete, nothing there", proposal{record: gone, intent: intentDelete}, observation{}, missing, ""},
		{"delete even so", proposal{record: gone, intent: intentDelete, evenAbsent: true}, observation{}, create, ""},
		{"delete, lower number", proposal{record: gone, intent: intentDelete}, at(rec(4, 1, 1)), replace, ""},
		{"delete, higher number", proposal{record: gone, intent: intentDelete}, at(rec(6, 1, 1)), refuse, ErrStale},
		{"delete, same write put it", proposal{record: gone, intent: intentDelete}, at(mine), refuse, ErrReplayed},
		{"delete, applied", proposal{record: gone, intent: intentDelete}, at(gone), alreadyApplied, ""},
		{"delete, deleted already", proposal{record: gone, intent: intentDelete}, at(dead(4)), missing, ""},
		{"delete, deleted already, even so", proposal{record: gone, intent: intentDelete, evenAbsent: true}, at(dead(4)), replace, ""},
		{"delete, deleted by a newer owner", proposal{record: gone, intent: intentDelete}, at(dead(6)), refuse, ErrStale},
		{"put, the same write deleted it", proposal{record: mine}, at(gone), refuse, ErrReplayed},

		{"change, nothing there", proposal{record: mine, intent: intentChange}, observation{}, missing, ""},
		{"change, lower number", proposal{record: mine, intent: intentChange}, at(four), replace, ""},
		{"change, higher number", proposal{record: mine, intent: intentChange}, at(six), refuse, ErrStale},
		{"change, deleted already", proposal{record: mine, intent: intentChange}, at(dead(4)), missing, ""},

		{"adopt, nothing there", proposal{record: mine, intent: intentAdopt}, observation{}, missing, ""},
		{"adopt, unfenced", proposal{record: mine, intent: intentAdopt}, observation{exists: true, etag: "e"}, replace, ""},
		{"adopt, fenced", proposal{record: mine, intent: intentAdopt}, at(rec(4, 1, 1)), alreadyFenced, ""},
		{"adopt, fenced with a higher number", proposal{record: mine, intent: intentAdopt}, at(rec(6, 1, 1)), alreadyFenced, ""},
		{"adopt, applied", proposal{record: mine, intent: intentAdopt}, at(mine), alreadyApplied, ""},
		{"adopt, corrupt", proposal{record: mine, intent: intentAdopt}, observation{exists: true, etag: "e", record: "48"}, refuse, ErrCorruptRecord},
		{"adopt, other issuer", proposal{record: mine, intent: intentAdopt}, at(foreign), refuse, ErrIssuerMismatch},
		{"adopt, other issuer, named", proposal{record: mine, intent: intentAdopt, from: other}, at(foreign), replace, ""},
		{"adopt, other issuer than named", proposal{record: mine, intent: intentAdopt, from: IssuerID{3}}, at(foreign), refuse, ErrIssuerMismatch},
		{"adopt, own issuer named", proposal{record: mine, intent: intentAdopt, from: id}, at(rec(4, 1, 1)), alreadyFenced, ""},
		{"adopt, other scope of the issuer named", proposal{record: mine, intent: intentAdopt, from: id}, at(with(six, func(r *Record) { r.Scope = "t" })), replace, ""},
		{"put, other issuer named", proposal{record: mine, from: other}, at(foreign), refuse, ErrIssuerMismatch},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := decide(tt.offer, tt.seen)
			if v.action != tt.action || v.reason != tt.reason {
				t.Errorf("got action %d reason %q, want %d %q", v.action, v.reason, tt.action, tt.reason)
			}
			if v.action == replace && v.etag != tt.seen.etag {
				t.Errorf("replace would match %q, seen was %q", v.etag, tt.seen.etag)
			}
		})
	}
}

// Whatever is observed, the verdicts keep the promise: an object is replaced only by a higher
// fence of its own issuer and scope, under its ETag, and created only if the key is absent.
func TestDecideKeepsThePromise(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		gen := func(name string) Record {
			return Record{
				Issuer:   IssuerID{byte(rapid.IntRange(0, 1).Draw(t, name+" issuer"))},
				Scope:    rapid.SampledFrom([]string{"a", "b"}).Draw(t, name+" scope"),
				Number:   rapid.Int64Range(1, 3).Draw(t, name+" number"),
				Sequence: rapid.Int64Range(1, 3).Draw(t, name+" sequence"),
				WriteID:  WriteID{byte(rapid.IntRange(0, 2).Draw(t, name+" write"))},
				State:    rapid.SampledFrom([]State{Live, Deleted}).Draw(t, name+" state"),
			}
		}
		held := gen("held")
		o := proposal{
			record: gen("offered"), intent: rapid.SampledFrom([]intent{intentPut, intentDelete, intentAdopt}).Draw(t, "kind"),
			createOnly: rapid.Bool().Draw(t, "create only"),
			evenAbsent: rapid.Bool().Draw(t, "even absent"),
			from:       IssuerID{byte(rapid.IntRange(0, 2).Draw(t, "from"))},
		}
		s := observation{exists: rapid.Bool().Draw(t, "exists"), etag: "e", differs: rapid.Bool().Draw(t, "differs")}
		text := rapid.SampledFrom([]string{"", held.String(), held.String()[1:]}).Draw(t, "text")
		if s.exists {
			s.record = text
		}
		above := func(r Record) bool {
			return sameCounter(o.record, r) && o.record.Fence().Compare(r.Fence()) > 0 ||
				o.intent == intentAdopt && r.Issuer == o.from && !sameCounter(o.record, r)
		}
		v := decide(o, s)
		switch v.action {
		case create:
			if s.exists || o.intent == intentAdopt {
				t.Fatalf("created by %+v over %+v", o, s)
			}
		case replace:
			switch {
			case !s.exists || v.etag != "e":
				t.Fatalf("replaced %+v under %q", s, v.etag)
			case s.record == "":
				if o.createOnly {
					t.Fatalf("%+v replaced an object", o)
				}
			case s.record != held.String() || !above(held):
				t.Fatalf("replaced %+v by %+v", held, o)
			}
		case alreadyApplied:
			if r := held; s.record != r.String() || r.WriteID != o.record.WriteID || r.Fence() != o.record.Fence() || s.differs {
				t.Fatalf("took %+v for %+v", held, o)
			}
		case missing:
			if s.exists && (o.intent != intentDelete || held.State != Deleted) {
				t.Fatalf("%+v took %+v for nothing", o, s)
			}
		case alreadyFenced:
			if o.intent != intentAdopt || !s.exists || !sameCounter(held, o.record) {
				t.Fatalf("%+v took %+v for fenced", o, held)
			}
		case refuse:
			if v.reason == "" {
				t.Fatal("refused without a reason")
			}
			if !s.exists {
				t.Fatalf("refused as %s where nothing is", v.reason)
			}
		}
	})
}

// Each verdict is compared whole: what it holds besides the action decides what is sent.
func TestVerdicts(t *testing.T) {
	rec := func(n int64, state State) *Record {
		return &Record{Issuer: IssuerID{1}, Scope: "s", Number: n, Sequence: 1, WriteID: WriteID{byte(n)}, State: state}
	}
	mine, four, six, dead := rec(5, Live), rec(4, Live), rec(6, Live), rec(4, Deleted)
	for name, tt := range map[string]struct {
		intent intent
		want   verdict
	}{
		"replaced":        {intentPut, verdict{action: replace, etag: "e", held: four}},
		"stale":           {intentPut, verdict{action: refuse, reason: ErrStale, held: six}},
		"applied":         {intentPut, verdict{action: alreadyApplied, held: mine}},
		"fenced already":  {intentAdopt, verdict{action: alreadyFenced, held: four}},
		"deleted already": {intentDelete, verdict{action: missing, held: dead}},
	} {
		got := decide(proposal{record: *mine, intent: tt.intent}, observation{exists: true, etag: "e", record: tt.want.held.String()})
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
	}
}

// A fence admits its own counter's tokens from its own number on.
func TestShutsOut(t *testing.T) {
	for fence, want := range map[Record]Reason{
		{Number: 4}: "", {Number: 5, Sequence: 9}: "", {Number: 6}: ErrStale, {Issuer: IssuerID{2}, Number: 4}: ErrIssuerMismatch,
	} {
		if got := shutsOut(fence, Record{Number: 5, Sequence: 1}); got != want {
			t.Errorf("%v: got %q, want %q", fence, got, want)
		}
	}
}

func TestOutcome(t *testing.T) {
	for _, tt := range []struct {
		action    action
		own, want Outcome
	}{{create, "", Created}, {replace, "", Replaced}, {replace, Adopted, Adopted}, {create, Removed, Removed}} {
		if got := (verdict{action: tt.action}).outcome(tt.own); got != tt.want {
			t.Errorf("action %d of a kind with outcome %q: %s, want %s", tt.action, tt.own, got, tt.want)
		}
	}
}

// An unordered write replaces any sequence of its own number, and is otherwise like any other.
func TestDecideUnordered(t *testing.T) {
	at := func(number, sequence int64, state State) observation {
		r := Record{Issuer: IssuerID{1}, Scope: "s", Number: number, Sequence: sequence, WriteID: WriteID{1}, State: state}
		return observation{exists: true, etag: "e", record: r.String()}
	}
	for i, tt := range []struct {
		offer proposal
		seen  observation
		want  Reason
	}{
		{proposal{unordered: true}, at(5, 9, Live), ""},
		{proposal{unordered: true}, at(6, 1, Live), ErrStale},
		{proposal{unordered: true, createOnly: true}, at(5, 9, Live), ErrExists},
		{proposal{unordered: true, createOnly: true}, at(5, 9, Deleted), ""},
		{proposal{unordered: true, createOnly: true}, at(6, 1, Live), ErrStale},
		{proposal{createOnly: true}, at(5, 9, Live), ErrStale},
	} {
		tt.offer.record = Record{Issuer: IssuerID{1}, Scope: "s", Number: 5, Sequence: 2, WriteID: WriteID{2}, State: Live}
		if v := decide(tt.offer, tt.seen); v.reason != tt.want || tt.want == "" && v.action != replace {
			t.Errorf("%d: %+v, want %q", i, v, tt.want)
		}
	}
}
