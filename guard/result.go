package guard

import "github.com/s3fence/s3fence/internal/engine"

// A Result is the result of a write. After an error it holds what is known: the offered record and the number
// of requests.
type Result struct {
	Key, URL string
	Outcome  Outcome
	// Record is the fence record of the write.
	Record Record
	// Previous is the record that it replaced.
	Previous  *Record
	ETag      string
	ETagKind  ETagKind
	VersionID string
	// SSE is the encryption that the store reported in its response to the write, if any.
	SSE string
	// SSESimulated: the store only simulated the encryption that it reported.
	SSESimulated bool
	// Waiting is set by a dry run if the write would begin with a wait.
	Waiting *Waiting
	// NearWait, if set, says why more writes like this one would soon have to wait: see [PutOptions.Wait].
	NearWait string
	Bytes    int64
	// Requests made to the store, including failed ones, but not those for the scope fence or the
	// store's profile, which many writes share.
	Requests int
}

func result(res engine.Result, err error) (Result, error) { return Result(res), err }

// An Outcome is a string that says how an operation has ended.
type Outcome = engine.Outcome

// The outcomes of writes and claims.
const (
	Created  Outcome = engine.Created
	Replaced Outcome = engine.Replaced
	// AlreadyApplied: an earlier call with the same write id has made this write.
	AlreadyApplied Outcome = engine.AlreadyApplied
	// Removed: the object was deleted. In a shared scope, a tombstone has replaced it.
	Removed Outcome = engine.Removed
	// Adopted: the object now has a fence record.
	Adopted Outcome = engine.Adopted
	// AlreadyFenced: the object to adopt already had a fence record of the token's counter.
	AlreadyFenced Outcome = engine.AlreadyFenced
	// Claimed: the token now owns the scope.
	Claimed Outcome = engine.Claimed
)

// An ETagKind is a string that says whether a later write to a key can get the same ETag. It can't if the kind is
// "unique" or "salted". If it is "limited", it can only when no earlier request can be applied any more. If it is
// "repeatable", identical content gets the same ETag.
type ETagKind = engine.ETagKind
