package engine

// The comment that opens exclusive_permit.go introduces this file and its neighbours.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/codec"
	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/base/scopename"
)

// An ExclusiveScope is a snapshot of the fence of a scope, which has one owner at a time unless Workers is set. All times are
// by the store's clock. docs/internals/protocol.md describes the protocol.
type ExclusiveScope struct {
	Scope  string
	Issuer IssuerID
	// Number is the owner's number: the highest that has claimed the scope, or 0 if none has.
	Number int64
	// Workers is set if workers share the scope, which then has no owner and no permits. Number is its floor: the
	// lowest number that may write, or 0 if none may.
	Workers bool
	// URL is the location of the fence.
	URL string
	// Owns are the URLs of the prefixes that the scope's tokens may write. Each ends in a slash.
	Owns []string
	// Quiet is the time after which no request of a previous owner can be applied, and WaitsFor names
	// that owner. Both are zero if previous owners left no permit. Quiet moves earlier when a previous
	// owner releases its permit.
	Quiet    time.Time
	WaitsFor string
	// Permits are those of the owner's processes. SharedUntil is the end of the permit that all of
	// them may share, or zero if there is none.
	Permits     []Permit
	SharedUntil time.Time
	// Date is the store's date when the fence was read.
	Date time.Time

	// former are the entries of previous owners, which their holders may still release.
	former []Permit
	// floor is the floor entry. Its Until covers what no holder can release, such as a previous
	// owner's shared permit, so Quiet may be lowered that far and no further. If there is no floor
	// entry, Quiet must not be lowered at all, since it may cover requests that no entry shows.
	floor *Permit

	// etag is the fence's ETag when it was read, and so the condition of a swap. It is empty if there
	// is no fence yet.
	etag string
	// claimant is the holder that claimed Number, in a numbered scope. Two processes may bring
	// the same number there. If a swap is not confirmed, this shows which of them has won.
	claimant string
	// carried is set in a shared scope that was converted, until its first repair. It is the highest claim from before the conversion, or
	// else 1. The conversion ends by making that the floor.
	carried int64
}

// A Permit records when the requests of one process expire. On a store that may keep writes waiting
// behind readers, as MinIO does, Until includes ten minutes for that.
type Permit struct {
	// Holder is a random id. Name is the process's Options.Holder.
	Holder string    `json:"holder"`
	Name   string    `json:"name,omitempty"`
	Until  time.Time `json:"until"`
}

// Covers reports whether the scope owns the object at url. A prefix includes its own name without the
// slash, because programs delete that key when they replace everything under the prefix.
func (s *ExclusiveScope) Covers(url string) bool {
	return slices.ContainsFunc(s.Owns, func(prefix string) bool { return strings.HasPrefix(url+"/", prefix) })
}

// Home returns the URL of the root that has the fence.
func (s *ExclusiveScope) Home() string { return strings.TrimSuffix(s.URL, ScopeFenceKey("", s.Scope)) }

// Kind returns "exclusive" or "shared".
func (s *ExclusiveScope) Kind() string {
	if s.Workers {
		return "shared"
	}
	return "exclusive"
}

// title names the scope in a message.
func (s *ExclusiveScope) title() string {
	if _, ofURL := scopename.Bucket(s.Scope); ofURL && len(s.Owns) > 0 {
		return s.Owns[0]
	}
	return "scope " + s.Scope
}

// Claim returns the owner's number as [Guard.Claimed] does, nil if the scope was never claimed.
func (s *ExclusiveScope) Claim() *Record {
	if s.Number == 0 {
		return nil
	}
	return &Record{Issuer: s.Issuer, Scope: s.Scope, Number: s.Number, Sequence: 1, State: Live}
}

func (s *ExclusiveScope) clone() *ExclusiveScope {
	c := *s
	c.Owns = slices.Clone(s.Owns)
	c.Permits = slices.Clone(s.Permits)
	c.former = slices.Clone(s.former)
	return &c
}

// quietAfter raises Quiet to at and records who causes the wait, unless Quiet is already later.
func (s *ExclusiveScope) quietAfter(at time.Time, who string) {
	if at.After(s.Quiet) {
		s.Quiet = at
		s.WaitsFor = who
	}
}

// floorHolder is the holder id of the floor entry, which is stored among the permits. A claim that drops all
// permits therefore drops it too, and Quiet can't be lowered afterwards.
const floorHolder = "floor"

// applyClaim makes number the owner. The new owner must wait until every permit is released, or its
// requests can no longer be applied.
func (s *ExclusiveScope) applyClaim(number int64, t rules.TimeBounds) {
	formerOwner := "token " + s.Issuer.Label(s.Number)

	// The new floor covers what nobody can release: the old floor and the shared permit.
	floor := s.currentFloor(t)
	if s.SharedUntil.After(floor.Until) {
		floor.Name = "the many processes of " + formerOwner
		floor.Until = s.SharedUntil
		s.quietAfter(t.DeadAfter(floor.Until), floor.Name)
	}

	// The entries now belong to a previous owner, and Quiet covers each of them.
	for _, p := range s.Permits {
		if p.Name != "" {
			p.Name = " (" + p.Name + ")"
		}
		p.Name = formerOwner + p.Name
		s.quietAfter(t.DeadAfter(p.Until), p.Name)
		s.former = append(s.former, p)
	}
	s.former = s.withoutDead(s.former, t)

	// A floor entry is needed only while a release can lower Quiet.
	s.floor = nil
	if len(s.former) > 0 {
		s.floor = &floor
	}
	if s.Date.Sub(s.Quiet) > t.S { // the wait is over by the clock of every node of the store
		s.clearQuiet()
	}

	s.Number = number
	s.Permits = nil
	s.SharedUntil = time.Time{}
	s.claimant = ""
}

// currentFloor returns the floor entry. If there is none, it returns one whose DeadAfter is exactly Quiet.
func (s *ExclusiveScope) currentFloor(t rules.TimeBounds) Permit {
	if s.floor != nil {
		return *s.floor
	}
	if s.Quiet.IsZero() {
		return Permit{Holder: floorHolder}
	}
	return Permit{Holder: floorHolder, Name: s.WaitsFor, Until: s.Quiet.Add(-t.B - t.S)}
}

func (s *ExclusiveScope) clearQuiet() {
	s.Quiet = time.Time{}
	s.WaitsFor = ""
}

// withoutDead removes the entries whose requests can no longer be applied at s.Date.
func (s *ExclusiveScope) withoutDead(permits []Permit, t rules.TimeBounds) []Permit {
	return slices.DeleteFunc(permits, func(p Permit) bool { return s.Date.After(t.DeadAfter(p.Until)) })
}

// lowerQuiet lowers Quiet to the latest DeadAfter of the floor entry and the remaining entries of previous
// owners. A reader may rely on that without a swap, since no previous owner can add an entry or extend one.
func (s *ExclusiveScope) lowerQuiet(t rules.TimeBounds) {
	if s.floor == nil {
		return
	}
	last := *s.floor
	for _, p := range s.former {
		if p.Until.After(last.Until) {
			last = p
		}
	}
	dead := t.DeadAfter(last.Until)
	if last.Until.IsZero() {
		s.clearQuiet()
	} else if dead.Before(s.Quiet) {
		s.Quiet = dead
		s.WaitsFor = last.Name
	}
	if len(s.former) == 0 {
		s.floor = nil
	}
}

// cutEntry applies a release: it shortens a holder's entry to until, or removes it if until is zero.
// It never extends one. It reports whether s has changed.
func (s *ExclusiveScope) cutEntry(holder string, until time.Time, t rules.TimeBounds) (changed bool) {
	for _, list := range []*[]Permit{&s.Permits, &s.former} {
		own := permitOf(*list, holder)
		if own < 0 || !until.Before((*list)[own].Until) {
			continue
		}
		changed = true
		if until.IsZero() {
			*list = slices.Delete(*list, own, own+1)
		} else {
			(*list)[own].Until = until.UTC()
		}
	}
	s.lowerQuiet(t)
	return changed
}

// dropDead removes the entries whose requests can no longer be applied. Only an owner that has finished
// its wait may call it, because it always drops the floor entry and the entries of previous owners.
func (s *ExclusiveScope) dropDead(t rules.TimeBounds) {
	s.Permits = s.withoutDead(s.Permits, t)
	s.former = nil
	s.floor = nil
}

// permitOf returns the index of a holder's permit, -1 if it has none.
func permitOf(permits []Permit, holder string) int {
	return slices.IndexFunc(permits, func(p Permit) bool { return p.Holder == holder })
}

// entries returns the permits as they are stored: in one list.
func (s *ExclusiveScope) entries() []Permit {
	all := slices.Concat(s.former, s.Permits)
	if s.floor != nil {
		all = append(all, *s.floor)
	}
	return all
}

// setEntries sorts the stored entries into their kinds. An entry whose DeadAfter is not later than
// Quiet belongs to a previous owner, because an owner takes its own permits only after Quiet.
func (s *ExclusiveScope) setEntries(all []Permit, t rules.TimeBounds) {
	for _, p := range all {
		switch {
		case p.Holder == floorHolder:
			s.floor = &p
		case t.DeadAfter(p.Until).After(s.Quiet):
			s.Permits = append(s.Permits, p)
		default:
			s.former = append(s.former, p)
		}
	}
	s.lowerQuiet(t)
}

// exclusiveKey is the user metadata key that marks an exclusive fence. Its value is the checksum of
// the fence's bytes.
const exclusiveKey = "fence-exclusive"

// IsExclusiveFence reports whether an object with this user metadata is the fence of an exclusive scope.
// The fence record of such an object holds the highest possible number, so that s3fence versions without
// permits find every token stale. [Guard.ExclusiveScope] returns the owner's real number.
func IsExclusiveFence(metadata map[string]string) bool { return metadata[exclusiveKey] != "" }

const (
	exclusiveFormat = 2
	// workersToken is the field "token" of a shared scope, until it is left. Releases that don't know such scopes
	// see an owner whom nobody can replace.
	workersToken = leftNumber - 1
	// maxFence is the maximum number of bytes read from a fence.
	maxFence = 1 << 20
	// farAhead is further beyond the store's date than any time that a writer records.
	farAhead = time.Hour
)

// exclusiveJSON is the body of an exclusive fence.
type exclusiveJSON struct {
	Format int    `json:"s3fence_scope"`
	Scope  string `json:"scope"`
	Issuer string `json:"issuer"`
	Token  int64  `json:"token"`
	// The floor of a shared scope is in Workers if the scope is a URL's, and otherwise in Floor. Release 0.18.0 would take a
	// fence with Workers and several prefixes for damaged, and then refuse to create any scope near it.
	Workers  *int64    `json:"workers,omitempty"`
	Floor    *int64    `json:"floor,omitempty"`
	Carried  int64     `json:"carried,omitempty"`
	Claimant string    `json:"claimant,omitempty"`
	Owns     []string  `json:"owns"`
	Quiet    time.Time `json:"quiet,omitzero"`
	WaitsFor string    `json:"waits_for,omitempty"`
	Permits  []Permit  `json:"permits,omitempty"`
	Shared   time.Time `json:"shared_until,omitzero"`
	// Expires is when the request that wrote this fence expires.
	Expires time.Time `json:"expires"`
	Nonce   string    `json:"nonce"`
}

// request returns the request that stores s if it arrives within l.
func (s *ExclusiveScope) request(l Limit, nonce WriteID) PutRequest {
	j := exclusiveJSON{
		Format: exclusiveFormat, Scope: s.Scope, Issuer: s.Issuer.String(), Token: s.Number, Claimant: s.claimant, Owns: s.Owns,
		Quiet: s.Quiet.UTC(), WaitsFor: s.WaitsFor, Permits: s.entries(), Shared: s.SharedUntil.UTC(),
		Expires: l.end().UTC(), Nonce: nonce.String(),
	}
	if s.Workers {
		j.Floor = &s.Number
		if _, ofURL := scopename.Bucket(s.Scope); ofURL {
			j.Workers, j.Floor = j.Floor, nil
		}
		j.Carried = s.carried
		j.Token = max(s.Number, workersToken)
	}
	b, err := json.Marshal(j)
	if err != nil {
		panic(err) // strings, numbers and the store's dates always marshal
	}
	b = append(b, '\n')
	highest := Record{Issuer: s.Issuer, Scope: s.Scope, Number: math.MaxInt64, Sequence: 1, WriteID: nonce, State: Live}
	c := IfMatch(s.etag)
	if s.etag == "" {
		c = IfAbsent()
	}
	return PutRequest{Condition: c.Within(l), Body: Bytes(b), Headers: Headers{
		ContentType: reservedHeaders.ContentType,
		Metadata:    map[string]string{RecordKey: highest.String(), exclusiveKey: codec.CheckDigits(string(b))},
	}}
}

var errNewerFence = errors.New("was written by a newer version of s3fence")

// parseExclusive reads the fence of scope. Its errors complete a sentence that begins with "the
// fence". With an error, the fence is returned too if only its dates are wrong.
func parseExclusive(scope string, obj Object, body []byte, t rules.TimeBounds) (*ExclusiveScope, error) {
	var j exclusiveJSON
	err := json.Unmarshal(body, &j)
	floor := cmp.Or(j.Workers, j.Floor)
	intact := obj.Metadata[exclusiveKey] == codec.CheckDigits(string(body))
	switch {
	case intact && j.Format > exclusiveFormat:
		return nil, errNewerFence
	case err == nil && j.Format == 1:
		return nil, errors.New("is from before the scope's conversion: an older one was restored")
	case err != nil || !intact || j.Format != exclusiveFormat:
		return nil, errors.New("was edited or overwritten without s3fence")
	case floor != nil && len(j.Owns) == 0:
		return nil, errors.New("is that of a shared scope, but lists no prefix")
	case j.Scope != scope:
		return nil, fmt.Errorf("was overwritten with that of scope %q", j.Scope)
	}
	s := &ExclusiveScope{
		Scope: scope, Number: j.Token, Owns: j.Owns, Quiet: j.Quiet, WaitsFor: j.WaitsFor,
		SharedUntil: j.Shared, Date: obj.Date, etag: obj.ETag, claimant: j.Claimant, carried: j.Carried,
	}
	if s.Workers = floor != nil; s.Workers && j.Token != leftNumber {
		s.Number = *floor
	}
	s.setEntries(j.Permits, t)
	if s.Issuer, err = ParseIssuerID(j.Issuer); err != nil {
		return nil, fmt.Errorf("has a damaged issuer id: %w", err)
	}
	// A copy may be out of date, unless the scope was left: that fence is final.
	if obj.LastModified.After(t.DeadAfter(j.Expires)) && j.Token != leftNumber {
		return s, fmt.Errorf("was restored or copied: it was stored at %s, by a request that expired at %s", formatDate(obj.LastModified), formatDate(j.Expires))
	}
	next := s.clone() // as the next owner would find it
	next.applyClaim(0, t)
	if next.Quiet.Sub(s.Date) > farAhead {
		return s, fmt.Errorf("is dated ahead: it has owners wait until %s, and the store's date is %s", formatDate(next.Quiet), formatDate(s.Date))
	}
	return s, nil
}

// beforeRebuild is the WaitsFor of a rebuilt fence. It also marks that fence for [holder.checkEntry],
// until a claim after the wait clears it. Stored fences have these words, so they must not change.
const beforeRebuild = "the owners before the fence was rebuilt"

// inRepair reports whether s is that of a shared scope whose repair has not finished. Its floor is then 0.
func (s *ExclusiveScope) inRepair() bool { return s.Number == 0 && s.WaitsFor == beforeRebuild }

// isBeingCreated reports whether s is that of a new shared scope which has no floor yet.
func (s *ExclusiveScope) isBeingCreated() bool {
	return s.Workers && s.Number == 0 && s.carried == 0 && !s.inRepair()
}

// neverOwned reports whether the scope has had no owner. A fence that starts at an inherited number is
// marked with beforeRebuild, but has no Quiet.
func (s *ExclusiveScope) neverOwned() bool {
	return s.Number == 0 || (s.WaitsFor == beforeRebuild && s.Quiet.IsZero())
}
