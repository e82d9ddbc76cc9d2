package engine

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
)

// The states and steps of the model of key items; see model_doc_test.go. One tick is the lifetime of an attempt.
// Every verdict and every change of the item comes from the engine's own code.

// An imWrite is a fence record with its position. It is zero for an unfenced object, and for no mark.
type imWrite struct {
	number, sequence int8
	// event stands for the write id. position is 0 if the event has none.
	event, position int8
	deletes         bool
}

func (w imWrite) String() string { return fmt.Sprintf("%d.%d at %d", w.number, w.sequence, w.position) }

func (w imWrite) record() Record {
	r := Record{Issuer: IssuerID{1}, Scope: "s", Number: int64(w.number), Sequence: int64(w.sequence), WriteID: WriteID{byte(w.event)}, State: Live}
	if w.deletes {
		r.State = Deleted
	}
	return r
}

func (w imWrite) metadata() map[string]string {
	if w == (imWrite{}) {
		return nil
	}
	return map[string]string{RecordKey: w.record().String(), rules.PositionKey: strconv.Itoa(int(w.position))}
}

func imWriteOf(metadata map[string]string) imWrite {
	r, err := ParseRecord(metadata[RecordKey])
	if err != nil {
		return imWrite{}
	}
	position, _ := strconv.Atoi(metadata[rules.PositionKey])
	return imWrite{int8(min(r.Number, math.MaxInt8)), int8(r.Sequence), int8(r.WriteID[0]), int8(position), r.State == Deleted}
}

// follows reports whether w comes after held in their stream.
func (w imWrite) follows(held imWrite) bool {
	return held.position != 0 && (w.position > held.position || (w.position == held.position && w.sequence > held.sequence))
}

// outranks reports whether w has the higher fencing number.
func (w imWrite) outranks(held imWrite) bool {
	return w.number > held.number || (w.number == held.number && w.sequence > held.sequence)
}

// An imETag is also the content. Its low bits are a set, to which an update adds.
type imETag int8

const (
	imAbsent imETag = 0
	// imLarge is the first ETag of an upload in parts.
	imLarge imETag = 8
	imAny   imETag = -1
)

func (e imETag) String() string {
	switch e {
	case imAbsent:
		return namesAbsent
	case imAny:
		return namesAny
	}
	return strconv.Itoa(int(e))
}

func imETagOf(names string) imETag {
	if names == namesAny {
		return imAny
	}
	n, _ := strconv.Atoi(names) // 0 for namesAbsent
	return imETag(n)
}

// The writes of a program, besides the puts 'A', 'B' and 'C', and the updates 'a' and 'b', which add A or B to the set.
const (
	imDelete = '-'
	imUpload = 'L'
)

func imIsUpdate(op byte) bool { return op >= 'a' }

type imObject struct {
	etag imETag
	by   imWrite
}

// imSlots is how many attempts of one writer the model keeps track of. A slot is an attempt's id.
const imSlots = 3

type imItem struct {
	exists bool
	// open has a bit for each slot.
	open [2]uint8
	mark imWrite
	// expires is the tick from which the item may vanish, or 0.
	expires int8
}

func (it imItem) has(slot int) bool { return it.open[slot/8]&(1<<(slot%8)) != 0 }

func (it *imItem) set(slot int, open bool) {
	it.open[slot/8] &^= 1 << (slot % 8)
	if open {
		it.open[slot/8] |= 1 << (slot % 8)
	}
}

// An imVersion is what a writer knows of the item's version. Ids never recur, but a missing item does.
type imVersion int8

const (
	imNoItem imVersion = iota
	imCurrent
	imOutdated
)

// An imListing is what the item says of an attempt. The store accepts its request until the end of that tick.
type imListing struct {
	names imETag
	tick  int8
}

// An imAttempt is a swap and the request that follows it.
type imAttempt struct {
	imListing
	// swapping is set while the swap is in flight. change has its mark and its TTL, and the attempts that it removes.
	swapping bool
	version  imVersion
	change   imItem
	// release is for an item in a bucket. While a release is in flight, change is the item that it would store.
	release imRelease
	// copies of the request are in flight. It writes result, and its writer has decided on observed.
	copies           int8
	result, observed imObject
}

type imStage int8

const (
	imDone imStage = iota
	imGets
	imReadsItem
	imHeads
	imAwaitsHead
	imConfirms
	imAwaitsSwap
	imAwaitsResponse
	imReleasesAndRetries
	imReleasesAndEnds
)

type imWriter struct {
	stage imStage
	// write is the place in its program.
	write int8
	// token is the newest that it has taken. second is set if the write uses that token because it was overtaken.
	token  int8
	second bool
	// rounds counts the attempts of an update. got is what its last one has read, and deleted the mark that it has met.
	rounds  int8
	got     imObject
	deleted imWrite
	// uploaded is set once the parts are in the store.
	uploaded bool
	// earlier is the tick of the write's last HEAD. The model begins at 1.
	earlier int8

	item    imItem
	version imVersion
	head    imObject
	date    int8
	slot    int8
	// lost is set if a copy of the request has no response.
	lost bool
}

// observesAgain forgets the observation.
func (w *imWriter) observesAgain() {
	*w = imWriter{
		stage: imReadsItem, write: w.write, token: w.token, second: w.second, rounds: w.rounds, got: w.got, deleted: w.deleted,
		uploaded: w.uploaded, earlier: w.earlier,
	}
}

type imState struct {
	now, faults, counter int8
	object               imObject
	item                 imItem
	// last is the last write that took effect. No step depends on it.
	last     imWrite
	writers  [3]imWriter
	attempts [3 * imSlots]imAttempt
}

// An imConfig is one configuration to explore.
type imConfig struct {
	// object is the content of an unfenced object that the key begins with.
	object   imETag
	programs []string
	// Writers with one token are deliveries of one event.
	tokens, positions [3]int8
	faults, ticks     int8
	// unpredictable says that ETags repeat, but that no writer can compute them.
	unpredictable bool
	// bucket says that the item is an object in a bucket, and not in a table.
	bucket bool
	bug    string
}

// The promises.
const (
	imReordered = "REORDERED: a write takes effect after a newer one"
	imBlind     = "BLIND: a put replaces a write that its writer has not seen"
	imDropped   = "DROPPED: a write is reported as superseded or applied, but the key has an older one"
	imLowered   = "LOWERED: a swap lowers the delete mark"
	imLost      = "LOST: the sweep deletes a live object"
	imUnswept   = "UNSWEPT: the sweep ends, but the tombstone remains"
)

func imIsViolation(step string) bool {
	switch step {
	case imReordered, imBlind, imDropped, imLowered, imLost, imUnswept:
		return true
	}
	return false
}

// imRounds is how often an update starts. It needs two rounds for a deleted key.
const imRounds = 3

// An imSearch explores one configuration.
type imSearch struct {
	imConfig
	verdicts map[imQuestion]imVerdict
	// yield receives a step, and the writer that it is about.
	yield func(step string, writer int, next *imState)
}

func (c *imSearch) start() imState {
	s := imState{now: 1, faults: c.faults, counter: 3, object: imObject{etag: c.object}}
	if tombstone, ok := c.tombstone(); ok {
		s.object = tombstone
		s.last = tombstone.by
	}
	for i := range c.programs {
		s.writers[i].token = c.tokens[i]
		c.begin(&s, i, 0)
	}
	return s
}

// begin starts the write at this place of a program. A deleted key's mark and every token outlive it.
func (c *imSearch) begin(s *imState, i int, place int8) {
	w := &s.writers[i]
	if int(place) == len(c.programs[i]) {
		*w = imWriter{}
		return
	}
	*w = imWriter{stage: imReadsItem, write: place, token: w.token}
	if imIsUpdate(c.programs[i][place]) || c.sweeps(i) {
		w.stage = imGets
	}
}

func (c *imSearch) steps(s *imState) {
	for i := range c.programs {
		c.writerSteps(*s, i)
		if c.sweeps(i) {
			c.sweepCrashes(*s, i)
		}
	}
	for slot := range s.attempts {
		if s.attempts[slot].swapping {
			c.swapArrives(*s, slot)
		}
		if s.attempts[slot].copies > 0 {
			c.requestArrives(*s, slot)
		}
		if s.attempts[slot].release != imNoRelease {
			c.releaseArrives(*s, slot)
		}
	}
	if s.now <= c.ticks {
		next := *s
		next.now++
		c.yield("a tick", -1, &next)
	}
	expired := s.item.expires != 0 && s.item.expires <= s.now
	if s.item.exists && (expired || c.bug == "the table is restored") {
		next := *s
		next.replaceItem(imItem{})
		c.yield("the item expires", -1, &next)
	}
	if c.bug == "an object is deleted without s3fence" {
		next := *s
		next.object = imObject{}
		c.yield("a plain delete", -1, &next)
	}
}

// replaceItem gives the item a new version, or removes it.
func (s *imState) replaceItem(it imItem) {
	s.item = it
	s.newItemETag()
	for i := range s.writers {
		if s.writers[i].version == imCurrent {
			s.writers[i].version = imOutdated
		}
	}
	for i := range s.attempts {
		if s.attempts[i].version == imCurrent {
			s.attempts[i].version = imOutdated
		}
	}
}

func (s *imState) hasVersion(v imVersion) bool {
	return v == imCurrent || (v == imNoItem && !s.item.exists)
}

func (s *imState) readItem(w *imWriter) {
	w.item = s.item
	w.item.expires = 0
	if s.item.exists {
		w.version = imCurrent
	}
}

func (c *imSearch) writerSteps(s imState, i int) {
	w := &s.writers[i]
	switch w.stage {
	case imGets:
		if c.sweeps(i) {
			c.findsTombstone(&s, i)
			return
		}
		w.got = s.object
		switch s.object.etag {
		case imAbsent:
			w.got.by = w.deleted
		case imTombstone: // a read shows only its metadata
			w.got.etag = imAbsent
		}
		w.observesAgain()
		c.yield("GET", i, &s)
	case imReadsItem:
		w.stage = imHeads
		if c.bug == "the HEAD precedes the item" {
			w.head = s.object
			c.yield("HEAD", i, &s)
			return
		}
		s.readItem(w)
		c.yield("GetItem", i, &s)
	case imHeads:
		if c.bug == "the HEAD precedes the item" {
			s.readItem(w)
		} else {
			w.head = s.object
		}
		if s.now <= c.ticks {
			next := s
			next.writers[i].stage = imAwaitsHead
			next.writers[i].date = s.now + 1
			c.yield("a HEAD that will be dated in the next tick", i, &next)
		}
		w.date = s.now
		c.decide(&s, i)
	case imAwaitsHead:
		if w.date <= s.now {
			c.decide(&s, i)
		}
	case imConfirms:
		if s.hasVersion(w.version) {
			c.refused(&s, i, w.item.mark)
			return
		}
		w.observesAgain()
		c.yield("the item has changed since it was read", i, &s)
	case imAwaitsSwap:
		if s.faults > 0 {
			s.faults--
			w.stage = imReleasesAndRetries
			if c.bug == "a swap without a response counts as applied" {
				w.stage = imAwaitsResponse
				s.attempts[w.slot].copies = 1
			}
			c.yield("no response to the swap", i, &s)
		}
	case imAwaitsResponse:
		if s.faults > 0 {
			s.faults--
			next := s
			next.attempts[w.slot].copies++
			next.writers[i].lost = c.bug != "one final response releases an attempt"
			c.yield("no response, and the request is resent", i, &next)
			w.observesAgain()
			c.yield("no response, and the write starts again", i, &s)
		}
	case imReleasesAndRetries, imReleasesAndEnds:
		slot := int(w.slot)
		releases := !w.lost
		before := s
		if w.stage == imReleasesAndEnds {
			c.begin(&s, i, w.write+1)
		} else {
			w.observesAgain()
		}
		if !releases {
			c.yield("the attempt stays open", i, &s)
			return
		}
		if c.bucket && s.item.has(slot) {
			c.releasesInBucket(before, s, slot)
			return
		}
		if s.faults > 0 && !c.bucket {
			next := s
			next.faults--
			c.yield("the release is lost", i, &next)
		}
		s.item.set(slot, false)
		c.yield("a release", i, &s)
	case imDone:
	}
}

// wants returns the object that a writer's current write would leave.
func (c *imSearch) wants(s *imState, i int) imObject {
	if c.sweeps(i) {
		tombstone, _ := c.tombstone()
		return imObject{by: tombstone.by}
	}
	w := &s.writers[i]
	op := c.programs[i][w.write]
	o := imObject{by: imWrite{number: c.tokens[i], sequence: w.write + 1, event: c.tokens[i], position: c.positions[i], deletes: op == imDelete}}
	if w.second || imIsUpdate(op) {
		o.by.number = w.token
	}
	switch {
	case op == imDelete:
	case op == imUpload && c.bug == "parts have fixed sizes":
		o.etag = imLarge
	case op == imUpload:
		o.etag = imLarge * imETag(1+2*i+int(w.write))
	case imIsUpdate(op):
		o.etag = w.got.etag%imLarge | 1<<(op-'a')
		if !o.by.follows(w.got.by) && w.got.by.position != 0 && c.bug != "an update forgets the key's position" {
			o.by.position = w.got.by.position
			o.by.sequence = w.got.by.sequence
		}
	default:
		o.etag = 1 << (op - 'A')
	}
	return o
}

// decide acts on the verdict for a writer's observation.
func (c *imSearch) decide(s *imState, i int) {
	w := &s.writers[i]
	op := c.programs[i][w.write]
	q := imQuestion{wants: c.wants(s, i), op: op, second: w.second, got: w.got, head: w.head, mark: w.item.mark, date: w.date, earlier: w.earlier}
	for slot := range s.attempts {
		if w.item.has(slot) {
			q.open[slot] = s.attempts[slot].imListing
		}
	}
	v, known := c.verdicts[q]
	if !known {
		if c.sweeps(i) {
			v = q.askOfSweep(c.floor(), c.bug)
		} else {
			v = q.ask(c.unpredictable, c.bug)
		}
		if c.bucket {
			v.change.expires = 0
		}
		c.verdicts[q] = v
	}
	w.earlier = w.date
	switch {
	case v.action == wait:
		w.observesAgain()
		c.yield("HEAD, and the write waits", i, s)
	case v.action != replace && c.sweeps(i):
		c.sweepEnds(s, i)
	case v.action != create && v.action != replace:
		if v.mustConfirm {
			w.stage = imConfirms
			w.head = imObject{}
			w.date = 0
			c.yield("HEAD, and the item must be confirmed", i, s)
			return
		}
		c.refused(s, i, v.held)
	case w.got.etag != imAbsent && w.head.etag != w.got.etag: // IfETag
		c.refused(s, i, v.held)
	case op == imUpload && !w.uploaded:
		w.uploaded = true
		w.observesAgain()
		c.yield("HEAD, and the parts are uploaded", i, s)
	default:
		c.opens(s, i, q, v)
	}
}

// opens sends the swap, unless all of the writer's slots are in use.
func (c *imSearch) opens(s *imState, i int, q imQuestion, v imVerdict) {
	w := &s.writers[i]
	version := w.version
	for slot := i * imSlots; slot < (i+1)*imSlots; slot++ {
		if s.attempts[slot] != (imAttempt{}) {
			continue
		}
		s.attempts[slot] = imAttempt{imListing: v.listing, swapping: true, version: version, change: v.change, result: q.wants, observed: imObject{q.head.etag, v.held}}
		if imIsUpdate(q.op) {
			s.attempts[slot].observed.by = q.got.by
		}
		w.observesAgain()
		w.stage = imAwaitsSwap
		w.slot = int8(slot)
		c.yield("HEAD, and the swap is sent", i, s)
		return
	}
}

// refused does what package worker does with a write that held has made unnecessary or impossible.
func (c *imSearch) refused(s *imState, i int, held imWrite) {
	w := &s.writers[i]
	own := c.wants(s, i).by
	isUpdate := imIsUpdate(c.programs[i][w.write])
	switch {
	case isUpdate && held == own:
		c.begin(s, i, w.write+1)
		c.yield("the update was already applied", i, s)
	case isUpdate && w.rounds+1 == imRounds, w.second && own.follows(held):
		*w = imWriter{}
		c.yield("the event fails", i, s)
	case isUpdate:
		s.counter++
		*w = imWriter{stage: imGets, write: w.write, token: s.counter, rounds: w.rounds + 1}
		if held.deletes {
			w.deleted = held
		}
		c.yield("the update starts again", i, s)
	case own.follows(held):
		if w.token == c.tokens[i] {
			s.counter++
			w.token = s.counter
		}
		*w = imWriter{stage: imReadsItem, write: w.write, token: w.token, second: true}
		c.yield("the write is overtaken", i, s)
	default:
		needed := own.outranks(s.last)
		if s.last.position != 0 {
			needed = own.follows(s.last)
		}
		// A tombstone without a position supersedes every lower number, even that of an event which follows a later write.
		if t, ok := c.tombstone(); ok && t.by.position == 0 && t.by.outranks(own) {
			needed = false
		}
		c.begin(s, i, w.write+1)
		if needed {
			c.yield(imDropped, i, s)
		}
		c.yield("the write is superseded, or was already applied", i, s)
	}
}

func (s *imState) awaits(slot int, stage imStage) bool {
	w := &s.writers[slot/imSlots]
	return w.stage == stage && int(w.slot) == slot
}

func (c *imSearch) swapArrives(s imState, slot int) {
	i := slot / imSlots
	a := &s.attempts[slot]
	applied := s.hasVersion(a.version) || c.bug == "the swap has no condition"
	step := "the table refuses the swap"
	if applied {
		step = "the table applies the swap"
		it := imItem{exists: true, mark: a.change.mark, expires: a.change.expires}
		for k := range it.open {
			it.open[k] = s.item.open[k] &^ a.change.open[k]
		}
		it.set(slot, true)
		// Only a worker's delete may lower a mark, and only that of a delete which has not taken effect.
		held := s.item.mark
		mayLower := a.result.by.deletes && !c.sweeps(i) && held.outranks(s.last)
		if held.outranks(it.mark) && !mayLower {
			c.yield(imLowered, i, &s)
		}
		if c.sweeps(i) && held.outranks(a.result.by) {
			step = "the table applies the swap of a sweep that will complete a worker's delete"
			a.result.by = held
		}
		s.replaceItem(it)
		if a.result.by.deletes && s.object.etag == imAbsent { // the mark is the whole delete
			c.takesEffect(&s, i, a.result.by)
		}
	}
	a.swapping = false
	a.version = imNoItem
	a.change = imItem{}
	switch w := &s.writers[i]; {
	case !s.awaits(slot, imAwaitsSwap):
		step += ", late"
	case applied:
		w.stage = imAwaitsResponse
		a.copies = 1
	default:
		w.observesAgain()
	}
	c.yield(step, i, &s)
}

func (c *imSearch) requestArrives(s imState, slot int) {
	i := slot / imSlots
	a := &s.attempts[slot]
	a.copies--
	deletes := a.result.by.deletes // a delete has no condition
	step := "the store applies a request"
	stage := imReleasesAndRetries
	switch {
	case s.now > a.tick && c.bug != "requests have no time limit":
		step = "the store responds: expired"
	case !deletes && s.object.etag != a.observed.etag && c.bug != "puts have no condition":
		step = "the store responds: 412"
	default:
		if !deletes && s.last != a.observed.by && s.last != a.result.by {
			c.yield(imBlind, i, &s)
		}
		if c.sweeps(i) && s.object.etag != imTombstone && s.object.etag != imAbsent {
			c.yield(imLost, i, &s)
		}
		c.takesEffect(&s, i, a.result.by)
		s.object = a.result
		if deletes {
			s.object = imObject{}
		}
		stage = imReleasesAndEnds
	}
	if s.awaits(slot, imAwaitsResponse) {
		if a.copies > 0 {
			c.yield(step+", but nobody waits for that copy", i, &s)
		}
		s.writers[i].stage = stage
	}
	c.yield(step, i, &s)
}

func (c *imSearch) takesEffect(s *imState, i int, w imWrite) {
	if w != s.last && (!w.outranks(s.last) || s.last.follows(w)) {
		c.yield(imReordered, i, s)
	}
	s.last = w
}

// canonical removes what no later step depends on.
func (s *imState) canonical() {
	for slot := range s.attempts {
		a := &s.attempts[slot]
		if a.swapping || a.copies > 0 || a.release != imNoRelease {
			continue
		}
		w := &s.writers[slot/imSlots]
		listed := s.item.has(slot) || (w.stage >= imAwaitsSwap && int(w.slot) == slot)
		for i := range s.writers {
			listed = listed || s.writers[i].item.has(slot)
		}
		*a = imAttempt{imListing: a.imListing}
		if !listed {
			*a = imAttempt{}
		}
	}
}

// An imQuestion has all that a verdict depends on.
type imQuestion struct {
	wants, got, head imObject
	op               byte
	second           bool
	mark             imWrite
	open             [3 * imSlots]imListing
	date, earlier    int8
}

type imVerdict struct {
	action      action
	mustConfirm bool
	// held is the write that the hook was shown.
	held    imWrite
	listing imListing
	change  imItem
}

// A tick has two seconds, and an attempt is dead in the second of them.
func imDate(tick int8) time.Time { return time.Unix(2*int64(tick), 0) }

// ask calls the engine, with the hooks of package worker.
func (q imQuestion) ask(unpredictable bool, bug string) (result imVerdict) {
	own := q.wants.by
	p := itemProposal{proposal: proposal{record: own.record(), createOnly: imIsUpdate(q.op) && q.got.etag == imAbsent}, position: strconv.Itoa(int(own.position))}
	switch {
	case q.op == imDelete:
		p.proposal = proposal{record: own.record(), intent: intentDelete, evenAbsent: true}
	case bug == "an ETag is wrongly taken for the MD5":
		p.etag = "md5"
	case unpredictable:
		p.etag = namesAny
	case q.op != imUpload:
		p.etag = q.wants.etag.String()
	}
	p.allows = func(metadata map[string]string) bool {
		held := imWriteOf(metadata)
		result.held = held
		switch {
		case imIsUpdate(q.op):
			return held == q.got.by || bug == "an update compares only the ETag"
		case q.second:
			return own.follows(held)
		}
		return held.position <= own.position
	}
	view := q.view(bug)
	v := decideItem(p, view)
	result.action = v.action
	result.mustConfirm = view.mustConfirm(v)
	if bug == "the mark is not confirmed" || (bug == "the absence of a mark is not confirmed" && !view.restsOnMark()) {
		result.mustConfirm = false
	}
	if v.swap == nil {
		return result
	}
	result.listing, result.change = q.stored(v.swap)
	q.spoil(bug, &result)
	return result
}

// stored returns what a swap writes into the item.
func (q imQuestion) stored(swap *itemSwap) (_ imListing, it imItem) {
	swap.attempt.id = "new"
	change := swap.change()
	stored, err := parseKeyItem(change.Set)
	if err != nil {
		panic(err)
	}
	it.mark = imWriteOf(itemView{item: stored}.metadata())
	for _, name := range change.Remove {
		slot, _ := strconv.Atoi(name[len(attrOpen):])
		it.set(slot, true)
	}
	if !change.Expires.IsZero() {
		it.expires = q.date + 2
	}
	return imListing{imETagOf(stored.open[0].names), int8(stored.open[0].dead.Unix() / 2)}, it
}

func (q imQuestion) view(bug string) itemView {
	view := itemView{head: observation{date: imDate(q.date)}, earlier: imDate(q.earlier), lifetime: time.Second}
	if q.head.etag != imAbsent {
		metadata := q.head.by.metadata()
		differs := q.head.by == q.wants.by && q.head != q.wants && q.head.etag != imTombstone
		view.head = observation{
			exists: true, etag: `"` + q.head.etag.String() + `"`, record: metadata[RecordKey], differs: differs,
			object: Object{Headers: Headers{Metadata: metadata}}, date: view.head.date,
		}
	}
	mark := q.mark.metadata()
	view.item.deleted = deleteMark{mark[RecordKey], mark[rules.PositionKey]}
	deletes := q.op == imDelete
	for slot, a := range q.open {
		switch {
		case a.tick == 0:
		case bug == "a put does not wait for *" && !deletes && a.names == imAny:
		case bug == "a put does not wait for its own ETag" && !deletes && a.names == q.wants.etag:
		case bug == "a delete waits only for creates and *" && deletes && a.names > 0:
		case bug == "a delete does not wait for creates" && deletes && a.names == imAbsent:
		default:
			view.item.open = append(view.item.open, itemAttempt{strconv.Itoa(slot), a.names.String(), imDate(a.tick).Add(time.Second)})
		}
	}
	switch bug {
	case "the HEAD's own date shows that an attempt is dead":
		view.earlier = view.head.date
	case "the sweep takes every attempt for dead":
		if q.op == imSweep[0] {
			view.earlier = imDate(math.MaxInt8)
		}
	case "the mark does not stand in for the object":
		view.item.deleted = deleteMark{}
	case "the mark also counts beside an object":
		if q.mark.outranks(q.head.by) {
			view.head = observation{date: view.head.date}
		}
	}
	return view
}

// spoil plants a bug in a verdict's swap.
func (q imQuestion) spoil(bug string, v *imVerdict) {
	deletes := q.op == imDelete
	switch {
	case bug == "a delete names its ETag" && deletes, bug == "an identical put names its ETag" && !deletes:
		v.listing.names = q.head.etag
	case bug == "a put erases the mark" && !deletes:
		v.change.mark = imWrite{}
	case bug == "the sweep leaves no mark" && q.op == imSweep[0]:
		v.change.mark = q.mark
	case bug == "the sweep overwrites a later mark" && q.op == imSweep[0]:
		v.change.mark = q.wants.by
	case bug == "the mark forgets the position", bug == "the sweep forgets the position" && q.op == imSweep[0]:
		v.change.mark.position = 0
	case bug == "the mark forgets the sequence" && deletes:
		v.change.mark.sequence = 1
	case bug == "an item with a mark expires":
		v.change.expires = q.date + 2
	case bug == "an item expires before its attempts" && v.change.expires != 0:
		v.change.expires = q.date
	}
}
