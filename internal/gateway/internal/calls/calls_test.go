package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

var (
	errLost      = fmt.Errorf("%w: no answer", engine.ErrOutcomeUnknown)
	errFencedOut = &engine.Refusal{Reason: engine.ErrStale, Claim: &engine.Record{Number: 8}}
	errExists    = &engine.Refusal{Reason: engine.ErrExists}
)

// behind is the refusal of a write of token 7 at a key that holds this sequence of the same token.
func behind(sequence int64) *engine.Refusal {
	return &engine.Refusal{Reason: engine.ErrStale, Offered: engine.Record{Number: 7}, Held: &engine.Record{Number: 7, Sequence: sequence}}
}

// An answer is what becomes of one guarded write.
type answer struct {
	lands bool
	err   error
}

var (
	lands     = answer{lands: true}
	landsLost = answer{lands: true, err: errLost}
	lost      = answer{err: errLost}
)

// A keyFixture is a key with its guard and its session. Ids and sequences count from 1.
type keyFixture struct {
	Guard
	table    Table
	ids      byte
	sequence int64
	held     *engine.Record
	// noID and noStat are the errors of NewWriteID and Stat.
	noID, noStat error
	// sent has "sequence/id" for each guarded write.
	sent []string
}

func (w *keyFixture) NewWriteID() (engine.WriteID, error) {
	w.ids++
	return engine.WriteID{w.ids}, w.noID
}

func (w *keyFixture) Stat(_ context.Context, key string) (info engine.Info, err error) {
	if key != "k" {
		return info, engine.ErrNotFound
	}
	info.Record, info.ETag, info.VersionID, info.SSE = w.held, "etag", "version", "AES256"
	return info, w.noStat
}

func (w *keyFixture) request(r Request, answers ...answer) *Request {
	r.Key = "k"
	r.InTurn = func(ctx context.Context, write func(context.Context, int64) error) error {
		w.sequence++
		return write(ctx, w.sequence)
	}
	r.Do = func(_ context.Context, sequence int64, id engine.WriteID) (engine.Result, error) {
		w.sent = append(w.sent, fmt.Sprintf("%d/%d", sequence, id[0]))
		if r.Once {
			id = engine.WriteID{99}
		}
		res, a := engine.Result{Key: "k", Record: engine.Record{Number: 7, Sequence: sequence, WriteID: id}}, lands
		if len(answers) > 0 {
			a, answers = answers[0], answers[1:]
		}
		if a.lands {
			w.held = &res.Record
		}
		if a.err == nil && a.lands {
			res.Outcome, res.ETag, res.VersionID, res.SSE = engine.Created, "etag", "version", "AES256"
		} else if a.err == nil {
			return engine.Result{}, nil
		}
		return res, a.err
	}
	return &r
}

// A step is one request, and what it must send and be told.
type step struct {
	before  func(*keyFixture)
	r       Request
	answers []answer
	sent    []string
	outcome engine.Outcome
	err     error
	doubt   bool
}

func overwritten(w *keyFixture) {
	w.held = &engine.Record{Number: 7, Sequence: 5, WriteID: engine.WriteID{50}}
}

func stream(content string, err error) func() (string, error) {
	return func() (string, error) { return content, err }
}

func TestWrite(t *testing.T) {
	const created, replayed = engine.Created, engine.AlreadyApplied
	put := func(n int) Request { return Request{Number: n, Content: "a"} }
	other := func(n int) Request { return Request{Number: n, Content: "b"} }
	swap := func(n int) Request { return Request{Number: n, Content: "a", Conditional: true} }
	complete := func(parts string) Request { return Request{Content: parts, Once: true} }
	streamed := func(n int, content string, err error) Request { return Request{Number: n, Rest: stream(content, err)} }
	writes := func(r Request, sent ...string) step { return step{r: r, sent: sent, outcome: created} }
	replays := func(r Request) step { return step{r: r, outcome: replayed} }
	unsure := func(r Request, a answer, sent string) step {
		return step{r: r, answers: []answer{a}, sent: []string{sent}, err: a.err, doubt: true}
	}
	fails := func(r Request, err error, sent string) step {
		return step{r: r, answers: []answer{{err: err}}, sent: []string{sent}, err: err}
	}
	after := func(before func(*keyFixture), s step) step {
		s.before = before
		return s
	}
	tagged := func(w *keyFixture) { w.table.NoteChange() }
	perhaps := behind(5)
	perhaps.MayHaveApplied = true

	for name, steps := range map[string][]step{
		"a retry is answered from the object":        {writes(put(1), "1/1"), replays(put(2)), replays(put(3))},
		"a lost answer is found at the object":       {unsure(put(1), landsLost, "1/1"), replays(put(2)), after(overwritten, writes(put(3), "2/2"))},
		"a lost write keeps its sequence and its id": {unsure(swap(1), lost, "1/1"), writes(swap(2), "1/1")},
		"an object that can't be read proves nothing": {
			unsure(put(1), landsLost, "1/1"), after(func(w *keyFixture) { w.noStat = engine.ErrDenied }, writes(put(2), "1/1")),
		},
		"a refused write begins anew":                 {fails(put(1), engine.ErrDenied, "1/1"), fails(other(2), errFencedOut, "2/2")},
		"a refused write is not found at the object":  {{r: put(1), answers: []answer{{true, engine.ErrDenied}}, sent: []string{"1/1"}, err: engine.ErrDenied}, writes(put(2), "2/2")},
		"a plain write is repeated after another":     {writes(put(1), "1/1"), after(overwritten, writes(put(2), "2/2"))},
		"a plain write is repeated after a change":    {writes(put(1), "1/1"), after(tagged, writes(put(2), "2/2")), replays(put(3))},
		"a conditional write is never repeated":       {writes(swap(1), "1/1"), after(overwritten, replays(swap(2))), after(tagged, replays(swap(3)))},
		"a lost conditional write survives a change":  {unsure(swap(1), landsLost, "1/1"), after(tagged, replays(swap(2)))},
		"a write that changed nothing is made again":  {{r: swap(1), answers: []answer{{}}, sent: []string{"1/1"}}, writes(swap(2), "2/2")},
		"calls without ids are writes of their own":   {writes(swap(0), "1/1"), fails(swap(0), errExists, "2/2")},
		"the same number is another call":             {writes(swap(1), "1/1"), fails(swap(1), errExists, "2/2"), writes(swap(2), "3/3"), fails(swap(3), errExists, "4/4")},
		"a lower number is another call":              {writes(swap(2), "1/1"), writes(swap(1), "2/2")},
		"other bytes are another call":                {writes(put(1), "1/1"), fails(other(2), errFencedOut, "2/2"), writes(other(3), "3/3")},
		"other bytes don't take the id of a lost one": {unsure(put(1), landsLost, "1/1"), writes(other(2), "2/2")},
		"another name is another call":                {writes(swap(1), "1/1"), writes(Request{Name: "b", Number: 2, Content: "a"}, "2/2"), replays(swap(2))},

		"a deposed owner is told that it may have written": {unsure(put(1), lost, "1/1"), unsure(put(2), answer{err: errFencedOut}, "1/1"), unsure(put(3), answer{err: errFencedOut}, "1/1")},
		"a deposed owner is not told that nothing changed": {writes(put(1), "1/1"), after(overwritten, unsure(put(2), answer{err: errFencedOut}, "2/2"))},
		"doubt outlasts a call without an id":              {unsure(swap(0), lost, "1/1"), unsure(swap(0), answer{err: errExists}, "2/2")},
		"success ends the doubt":                           {unsure(put(0), lost, "1/1"), writes(put(0), "2/2"), fails(put(0), errFencedOut, "3/3")},
		"an object does not end the doubt of a create":     {unsure(swap(1), lost, "1/1"), unsure(swap(2), answer{err: errExists}, "1/1")},
		"a repetition in doubt has no result": {
			writes(put(1), "1/1"), after(overwritten, unsure(put(2), lost, "2/2")), unsure(put(3), answer{err: errExists}, "2/2"), writes(put(4), "2/2"),
		},

		"an overtaken write goes on": {{r: swap(1), answers: []answer{{err: behind(5)}, {err: behind(9)}}, sent: []string{"1/1", "6/1", "10/1"}, outcome: created}},
		"an overtaken write gives up": {{
			r: put(1), answers: slices.Repeat([]answer{{err: behind(5)}}, 33), sent: append([]string{"1/1"}, slices.Repeat([]string{"6/1"}, 32)...), err: ErrContended,
		}},
		"an overtaken write stops if it may have landed": {unsure(put(1), answer{err: perhaps}, "1/1")},
		"a lost plain write goes on":                     {unsure(put(1), lost, "1/1"), {r: put(2), answers: []answer{{err: behind(5)}}, sent: []string{"1/1", "6/1"}, outcome: created}},
		"a lost conditional write does not":              {unsure(swap(1), landsLost, "1/1"), after(overwritten, unsure(swap(2), answer{err: behind(5)}, "1/1"))},
		"nothing is sent without an id":                  {{before: func(w *keyFixture) { w.noID = io.EOF }, r: put(1), err: io.EOF}},

		"an upload is completed once":           {writes(complete("a"), "1/1"), after(overwritten, replays(complete("a"))), {r: complete("b"), err: ErrOtherParts}, replays(complete("a"))},
		"a lost completion is found by its id":  {unsure(complete("a"), landsLost, "1/1"), {r: complete("b"), err: ErrOtherParts}, replays(complete("a"))},
		"a refused completion may be corrected": {fails(complete("a"), engine.ErrRejected, "1/1"), writes(complete("b"), "2/2"), replays(complete("b"))},

		"a stream is compared to its end":       {writes(streamed(1, "a", nil), "1/1"), replays(streamed(2, "a", nil)), {r: streamed(3, "b", nil), err: ErrContended}, writes(streamed(4, "b", nil), "2/2")},
		"a lost stream is compared too":         {unsure(streamed(1, "a", nil), landsLost, "1/1"), {r: streamed(2, "b", nil), err: ErrContended}},
		"another stream that was written is in": {writes(streamed(1, "a", nil), "1/1"), after(overwritten, writes(streamed(2, "b", nil), "2/2")), writes(streamed(3, "b", nil), "3/3")},
		"a broken stream is not acknowledged":   {writes(streamed(1, "a", nil), "1/1"), {r: streamed(2, "", io.EOF), err: io.EOF}, replays(streamed(3, "a", nil))},
		"a broken stream leaves the doubt":      {unsure(streamed(1, "", io.EOF), lost, "1/1")},
		"a refused stream is not read":          {fails(streamed(1, "a", nil), engine.ErrDenied, "1/1"), writes(streamed(2, "b", nil), "2/2"), replays(streamed(3, "b", nil))},
		"a stream without an id is not read":    {writes(streamed(0, "", io.EOF), "1/1")},
	} {
		t.Run(name, func(t *testing.T) {
			var w keyFixture
			var written engine.Record
			for i, s := range steps {
				if w.sent = nil; s.before != nil {
					s.before(&w)
				}
				res, err := w.table.Write(t.Context(), &w, w.request(s.r, s.answers...))
				if res.Outcome != s.outcome || !errors.Is(err, s.err) || InDoubt(err) != s.doubt || !slices.Equal(w.sent, s.sent) {
					t.Fatalf("request %d: %q, %v, after sending %v; want %q, %v, in doubt: %v, after sending %v", i+1, res.Outcome, err, w.sent, s.outcome, s.err, s.doubt, s.sent)
				}
				if len(w.sent) > 0 && w.held != nil && s.r.Name == "" {
					written = *w.held
				}
				if s.outcome == replayed && (res.Record != written || res.Key != "k" || res.ETag != "etag" || res.VersionID != "version" || res.SSE != "AES256") {
					t.Fatalf("request %d: %+v, want the result of %v", i+1, res, written)
				}
			}
		})
	}
}

func TestRetryWaitsForFirstRequest(t *testing.T) {
	var w keyFixture
	var table Table
	r := w.request(Request{Number: 1})
	do := r.Do
	r.Do = func(ctx context.Context, sequence int64, id engine.WriteID) (engine.Result, error) {
		if table.find("").mu.TryLock() {
			t.Error("a retry could run beside the first request")
		}
		return do(ctx, sequence, id)
	}
	if _, err := table.Write(t.Context(), &w, r); err != nil || len(w.sent) != 1 {
		t.Errorf("%v, after sending %v", err, w.sent)
	}
}

func TestTableForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Table
		first := table.find("first")
		time.Sleep(15 * time.Minute)
		second := table.find("second")
		if table.find("first") != first {
			t.Error("a call was forgotten within 15 minutes")
		}
		time.Sleep(time.Nanosecond)
		if table.find("second") != second || table.known["first"] != nil {
			t.Errorf("after 15 minutes it knows %v", table.known)
		}
		for i := range 16383 {
			table.find(fmt.Sprint(i))
		}
		if table.known["second"] != second {
			t.Error("one of 16,384 calls was forgotten")
		}
		if table.find("last"); table.known["second"] != nil || len(table.known) != 16384 {
			t.Errorf("it knows %d calls, and the oldest as %v", len(table.known), table.known["second"])
		}
	})
}

func TestOvertaken(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*engine.Refusal)
		want   bool
	}{
		"a later sequence":  {func(*engine.Refusal) {}, true},
		"the same sequence": {func(r *engine.Refusal) { r.Reason = engine.ErrReplayed }, true},
		"another reason":    {func(r *engine.Refusal) { r.Reason = engine.ErrExists }, false},
		"a newer claim":     {func(r *engine.Refusal) { r.Claim = &engine.Record{Number: 8} }, false},
		"a newer number":    {func(r *engine.Refusal) { r.Held.Number++ }, false},
		"an older number":   {func(r *engine.Refusal) { r.Held.Number-- }, false},
		"no record":         {func(r *engine.Refusal) { r.Held = nil }, false},
	} {
		r := behind(5)
		if c.change(r); Overtaken(r) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
