package engine

import (
	"context"
	"math"
	"slices"
	"strconv"
)

// The conversion's sweep in the model of key items; see model_doc_test.go.

const (
	// imSweep is the program of a sweeper, which repeats a delete of the old release. The key begins with that delete's
	// tombstone, which has the first sweeper's token and position.
	imSweep = "S"
	// imTombstone is the ETag of the tombstone. No other object can have it.
	imTombstone imETag = -2
)

// tombstone returns the object that the key begins with, if the configuration has a sweeper.
func (c imConfig) tombstone() (_ imObject, ok bool) {
	i := slices.Index(c.programs, imSweep)
	if i < 0 {
		return imObject{}, false
	}
	return imObject{imTombstone, imWrite{number: c.tokens[i], sequence: 1, event: c.tokens[i], position: c.positions[i], deletes: true}}, true
}

// floor returns the highest floor that admits every worker. A tombstone that is older than all of them is below it.
func (c imConfig) floor() int8 {
	floor := int8(math.MaxInt8)
	for i, program := range c.programs {
		if program != imSweep {
			floor = min(floor, c.tokens[i])
		}
	}
	return floor
}

func (c imConfig) sweeps(i int) bool { return c.programs[i] == imSweep }

// findsTombstone is the first HEAD of [SharedScope.RemoveTombstone].
func (c *imSearch) findsTombstone(s *imState, i int) {
	if s.object.etag != imTombstone {
		c.sweepEnds(s, i)
		return
	}
	s.writers[i].observesAgain()
	c.yield("the sweep finds the tombstone", i, s)
}

// sweepCrashes starts a new process, which knows nothing of the swap or the request in flight. A crash before the swap has
// no effect.
func (c *imSearch) sweepCrashes(s imState, i int) {
	if s.faults > 0 && s.writers[i].stage >= imAwaitsSwap {
		s.faults--
		c.begin(&s, i, 0)
		c.yield("the sweep crashes, and is repeated", i, &s)
	}
}

// sweepEnds ends a sweep that sends no further request.
func (c *imSearch) sweepEnds(s *imState, i int) {
	s.writers[i] = imWriter{}
	if s.object.etag == imTombstone {
		c.yield(imUnswept, i, s)
	}
	c.yield("the sweep finds that the tombstone is gone", i, s)
}

// An imCommitted is a [protocol] that only records the swap of the verdict that it is to commit.
type imCommitted struct {
	protocol
	swap *itemSwap
}

func (p *imCommitted) commit(_ context.Context, v verdict, _ bool, _ committer) (PutResult, error) {
	p.swap = v.swap
	return PutResult{}, nil
}

// askOfSweep calls the engine with the token and the senders that [SharedScope.RemoveTombstone] uses.
func (q imQuestion) askOfSweep(floor int8, bug string) imVerdict {
	tombstone := q.wants.by
	own := imWrite{sequence: 1, deletes: true}.record()
	own.Number = workersToken
	if bug == "the sweep's token is just above the tombstone" {
		own.Number = int64(tombstone.number)
		own.Sequence++
	}
	fence := ExclusiveScope{Issuer: own.Issuer, Scope: own.Scope, Number: int64(floor), Workers: true, Owns: []string{"out/"}}
	if fence.refuseWorker(own, "out/key") != nil {
		return imVerdict{action: refuse}
	}

	remove := &tombstoneSender{record: tombstone.record()}
	if tombstone.position != 0 {
		remove.position = strconv.Itoa(int(tombstone.position))
	}
	var s sender = &ifETagSender{sender: remove, etag: imTombstone.String()}
	switch bug {
	case "the sweep has no IfETag":
		s = remove
	case "the sweep marks the key with its own token":
		s = &ifETagSender{sender: &remove.bodilessSender, etag: imTombstone.String()}
	}
	committed := new(imCommitted)
	w := &write{protocol: committed, res: &Result{Record: own}}
	p := itemProposal{proposal: deleteSpec(DeleteOptions{Absent: true}, s).wants, allows: w.hookAllows}
	p.record = own

	view := q.view(bug)
	v := decideItem(p, view)
	if v.swap == nil {
		return imVerdict{action: v.action}
	}
	if _, err := s.prepare(context.Background(), w, v, view.head, nil); err != nil {
		return imVerdict{action: refuse}
	}
	if _, err := s.send(context.Background(), w, v, view.head); err != nil {
		panic(err)
	}
	result := imVerdict{action: v.action}
	result.listing, result.change = q.stored(committed.swap)
	q.spoil(bug, &result)
	return result
}
