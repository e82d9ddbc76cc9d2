package guard

import "time"

const (
	// DefaultPartSize is the approximate size of a part, in bytes.
	DefaultPartSize = 8 << 20
	// DefaultConcurrency is how many parts are sent at once.
	DefaultConcurrency = 8
)

// PutOptions refine a Put. The zero value of each field means its default.
type PutOptions struct {
	Headers
	Tags map[string]string
	// SSE requests encryption: AES256, aws:kms or aws:kms:dsse. Default: the bucket's.
	// SSEKMSKeyID selects a key for the kms ones.
	SSE, SSEKMSKeyID string
	// Sequence numbers the writes under one token: 1, 2, 3, counted by the
	// token's holder. Default: 1.
	Sequence int64
	// WriteID makes a repeated write recognisable: with the same id, token and sequence it
	// is already applied instead of replayed.
	// Default: random.
	WriteID WriteID
	// CreateOnly refuses with ErrExists if there is a live object.
	CreateOnly bool
	// IfETag, if set, replaces the object only if it has this ETag, as the caller saw it. A
	// different or missing object is [ErrPreconditionFailed].
	IfETag string
	// Read spares a write with IfETag its HEAD, in a shared scope. It is what this Guard's Get of the key has
	// returned within the last second, with [GetOptions.ToReplace]. Any other Info is ignored.
	Read *Info
	// Adopt allows overwriting an unfenced object without adopting it first, so a writer that
	// bypasses the guard goes unnoticed. In a bucket that keeps versions, it also allows creating a
	// key again that has expired or was deleted without the guard, even with CreateOnly. That may
	// have to wait, like a replacement. In both cases the token must be higher than that of every
	// version. Default: such keys are [ErrUnfenced] and [ErrFenceLost].
	Adopt bool
	// ExpectAbsent is a hint that does no harm if wrong: in a bucket without versions, the
	// first request is the write itself, so that a new key takes one request.
	ExpectAbsent bool
	// Overtake sends the write although an earlier request of this Guard for the key got no answer,
	// and could still undo it, as on S3 itself. The next owner waits for that request regardless.
	// Default: in an exclusive scope, the write waits until that request can no longer land.
	Overtake bool
	// KnownMD5 is the MD5 of the bytes in base64, if the caller is sure of it. It is not verified. An
	// object that is written in parts gets it as the metadata [MD5Key], if there is room.
	KnownMD5 string
	// PartSize is the approximate part size for a large body, in bytes: the salt makes the
	// parts up to a quarter smaller, or up to 1 MiB larger than [MinPart]. Default:
	// [DefaultPartSize], and twice that for a Body of 256 MiB or more. It grows if more than
	// [MaxParts] parts would be needed.
	PartSize int64
	// Concurrency is how many parts are sent at once. Default: [DefaultConcurrency].
	Concurrency int
	// Stage sends a body in parts to a key under .s3fence/staging/ first, and then has the
	// store copy it, so that the upload at the key itself begins and ends within moments. AWS
	// does not complete an upload over an object that was written after the upload began. A
	// body that can be read again is then resent through staging; a stream can't be. Default:
	// a stream is staged if the object was written by another owner less than a minute ago.
	Stage bool
	// AcceptRepeatableETag disables the ETag rule for this write: a writer that was paused
	// before it can then overwrite it, if the bytes are the same as those that it saw. This
	// is logged, and the result says repeatable. It has no effect where the store refuses
	// late requests, except for an empty object whose key ends in a slash.
	AcceptRepeatableETag bool
	// StrictETag requires an ETag that can't come back, even if the store refuses late
	// requests; otherwise replacing is ErrRepeatableETag.
	StrictETag bool
	// Wait, if set, is called before the write waits, up to about 8 minutes, because the
	// object had, or may have had, the same bytes a short while ago. It should inform the user
	// and return at once. While it waits, the write checks the object every 30 seconds, with
	// one HEAD, so that it ends soon if a newer owner has written. If ctx ends meanwhile, the
	// error is a [*WaitError]. Default: the write does not wait, and is refused as
	// ErrRepeatableETag, with the time in [Refusal.PossibleFrom].
	Wait func(Waiting)
	// Stamp spares a small body that wait, and the refusal, if the body contains the stamp's text. The
	// body is searched for it, and any other is treated as without a Stamp. It has no effect with
	// StrictETag, or on [Guard.NewParts]. An exclusive scope does not need it.
	Stamp *Stamp
	// DryRun observes and decides, but does not write: the result has the outcome that the
	// write would have had.
	DryRun bool
	// Hook, if set, takes part in the write. It is [ErrInvalid] in an exclusive scope, and for
	// [Guard.NewParts].
	Hook *WriteHook
}

// A WriteHook adds an entry to the metadata of a write, and may refuse that write because of the metadata
// that it would replace. It can't allow what the tokens in the store refuse. Package worker uses it to keep
// the order of a stream.
type WriteHook struct {
	// Name and Value are the entry.
	Name, Value string
	// Allows gets the metadata of each observation that the write decides on, which is empty if there
	// is no object. Under a delete marker, it is that of a hidden version. If Allows returns false, the
	// write is [ErrStale]. It may be called from any goroutine. It must be set, unless the hook has
	// only Forgets.
	Allows func(metadata map[string]string) bool
	// NoRoom, if set, is called if the metadata has no room for the entry, and the write goes on
	// without it. Default: the write fails like any other with too much metadata.
	NoRoom func()
	// Forgets, if set, narrows what the Guard's [Memory] refuses at a key that was deleted or set back without
	// the guard. A write above the remembered one passes, even in a bucket with versions. For any other write,
	// Forgets gets the remembered record. If it returns true, the write is decided as in a process that
	// remembers nothing. Otherwise, what only the memory refuses is [ErrFenceLost], even with Adopt. Forgets may
	// be called from any goroutine.
	Forgets func(remembered Record) bool
}

func (o PutOptions) partSize() int64 {
	if o.PartSize == 0 {
		return DefaultPartSize
	}
	return o.PartSize
}

// partSizeOf is partSize for a body of known size. Its parts take no memory, so a large one
// gets larger parts, for half the requests.
func (o PutOptions) partSizeOf(body int64) int64 {
	if o.PartSize == 0 && body >= 256<<20 {
		return 2 * DefaultPartSize
	}
	return o.partSize()
}

func (o PutOptions) concurrency() int {
	if o.Concurrency == 0 {
		return DefaultConcurrency
	}
	return o.Concurrency
}

// A Waiting describes a write that waits: the object had the same bytes a short while ago, or
// may have had them, and an older writer's request, which may still be in flight, could
// mistake the new object for the earlier one.
type Waiting struct {
	Key, URL string
	// For is how long it waits; Until is when that ends, by the store's clock.
	For   time.Duration
	Until time.Time
	// Why explains the wait.
	Why string
	// Over is closed when the write no longer waits, for whatever reason.
	Over <-chan struct{}
}

// A WaitError is the error of a write whose context ended while it waited ([Waiting]), and
// which changed nothing. It wraps the context's error.
type WaitError struct {
	// PossibleFrom is when the write becomes possible, by the store's clock.
	PossibleFrom time.Time
	Err          error
}

func (e *WaitError) Error() string {
	return "interrupted while waiting; nothing was written. Possible from " + e.PossibleFrom.UTC().Format("15:04:05Z")
}

func (e *WaitError) Unwrap() error { return e.Err }

// An Outcome is the result of a write that did not fail.
type Outcome string

// The outcomes.
const (
	Created        Outcome = "created"
	Replaced       Outcome = "replaced"
	AlreadyApplied Outcome = "already-applied"
	// Removed: a tombstone is there now.
	Removed Outcome = "deleted"
	// Adopted: the object is under the guard now.
	Adopted Outcome = "adopted"
	// AlreadyFenced: the object to adopt was under the guard already.
	AlreadyFenced Outcome = "already-fenced"
	// Claimed: the token now owns the scope.
	Claimed Outcome = "claimed"
)

// A Result is the result of a write. With an error it has what is known: the offered record
// and the number of requests.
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
	// SSE is the encryption that the store reported in its answer to the write, if any.
	SSE string
	// SSESimulated: the store only simulated the encryption that it reported.
	SSESimulated bool
	// Waiting is set by a dry run if the write would begin with a wait.
	Waiting *Waiting
	// NearWait, if set, says why more writes like this one would soon have to wait: see [PutOptions.Wait].
	// It is never set for a body with a [Stamp], or under KMS.
	NearWait string
	Bytes    int64
	// Requests made to the store, including failed ones, but not those for the scope fence
	// or the store's profile, which many writes share, or those by which an adapter finds
	// out why the store refused one.
	Requests int
}

// A CopyFrom names the object that [Guard.Copy] copies.
type CopyFrom struct {
	Key string
	// VersionID, if set, is the version to copy instead of the newest.
	VersionID string
	// ETag, if set, is the ETag that the source must have.
	ETag string
	// Store is the source bucket. Default: the guarded one. Bytes from another bucket go
	// through this process.
	Store Store
}
