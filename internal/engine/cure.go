package engine

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/storefault"
)

// A Cure is one suggested fix for an error. It is structured data, so that each program can present it
// in its own way: the command line prints it as a hint with a command. String describes it in this
// library's terms, without naming any program's commands or flags.
//
// The fields other than Kind identify what the fix applies to, as far as that is known.
type Cure struct {
	Kind CureKind
	// URL is the object or the bucket.
	URL string
	// Root is the location of .s3fence/, if that is not the top level of the bucket, or the home of an
	// exclusive scope.
	Root string
	// Region is the bucket's region.
	Region string
	// Table is the DynamoDB table that holds the issuer's counters.
	Table string
	// Scope, Issuer, Fence and WriteID identify the record or counter to use, restore or look for.
	Scope   string
	Issuer  IssuerID
	Fence   Fence
	WriteID WriteID
	// ETag is the caller's condition on the write to repeat, if it had one.
	ETag string
	// TTL is the lease's time to live.
	TTL time.Duration
	// Until is when a wait ends, by the store's clock.
	Until time.Time
	// Advice, with [CureOtherStore] or [CureReconcile], names a known fault of stores that may be the
	// cause, and a configuration that works.
	Advice string
}

// A CureKind identifies the fix that a [Cure] suggests. Its values never change.
type CureKind string

// The kinds of fix. An error lists its fixes in the order in which to try them.
const (
	// CureStop: a newer owner has written, or claimed the scope with Fence.
	CureStop CureKind = "stop"
	// CureFreshToken: start over under a fresh token of Scope.
	CureFreshToken CureKind = "fresh-token"
	// CureWritten: a later write under the same token has already been applied.
	CureWritten CureKind = "written"
	// CureSequence: give the write a sequence above Fence's.
	CureSequence CureKind = "sequence"
	// CureSameWriteID: if this repeats the stored write, give it WriteID.
	CureSameWriteID CureKind = "same-write-id"
	// CureRunAgain: run the write again with the token of Issuer, Scope and Fence,
	// and with WriteID.
	CureRunAgain CureKind = "run-again"
	// CureGiveToken: pass the token that the caller holds.
	CureGiveToken CureKind = "give-token"
	// CureTakeToken: take a token from an issuer.
	CureTakeToken CureKind = "take-token"
	// CureAdopt: adopt the object at URL.
	CureAdopt CureKind = "adopt"
	// CureRecover: adopt the deleted or rolled-back object at URL.
	CureRecover CureKind = "recover"
	// CureTakeOver: adopt the object at URL, which belongs to Issuer.
	CureTakeOver CureKind = "take-over"
	// CureAudit: audit URL.
	CureAudit CureKind = "audit"
	// CureStripRecord: remove the damaged record from the object at URL.
	CureStripRecord CureKind = "strip-record"
	// CureOwnScope: write under Scope, which is the object's.
	CureOwnScope CureKind = "own-scope"
	// CureOwnCounter: take tokens from the counter that issued Fence, whose id is Issuer.
	CureOwnCounter CureKind = "own-counter"
	// CureUndo: undo the change to s3fence's own object at URL.
	CureUndo CureKind = "undo"
	// CureReadAgain: read URL again later.
	CureReadAgain CureKind = "read-again"

	// CureEncrypt: encrypt with SSE-KMS.
	CureEncrypt CureKind = "encrypt"
	// CureGiveKMS: configure KMS on the store and test the store again.
	CureGiveKMS CureKind = "give-kms"
	// CureUniqueETags: use a store whose ETags are unique.
	CureUniqueETags CureKind = "unique-etags"
	// CureNewKey: write to a key that does not exist.
	CureNewKey CureKind = "new-key"
	// CureAcceptRepeatable: accept the repeatable ETag.
	CureAcceptRepeatable CureKind = "accept-repeatable-etag"
	// CureNotStrict: leave out StrictETag, since the store rejects expired requests.
	CureNotStrict CureKind = "not-strict"
	// CureWriteLater: let the write wait until Until, when identical content is allowed again.
	CureWriteLater CureKind = "write-later"
	// CureOnePart: send the body in one part.
	CureOnePart CureKind = "one-part"
	// CureProve: run the store test on the bucket at URL.
	CureProve CureKind = "prove"
	// CureOtherStore: the store failed its test; use another store, or repair it and test it again.
	CureOtherStore CureKind = "other-store"
	// CureVouch: assume that the store is safe, and write without testing it.
	CureVouch CureKind = "vouch"

	// CureReconcile: raise Scope's counter above all of its numbers.
	CureReconcile CureKind = "reconcile"
	// CureReconcileGone: the same for a counter that is gone, if its scope was in use.
	CureReconcileGone CureKind = "reconcile-gone"
	// CureReconcileNew: the same for a counter that was recreated.
	CureReconcileNew CureKind = "reconcile-new"
	// CureReconcileID: the same for a counter whose issuer id is damaged or unknown.
	CureReconcileID CureKind = "reconcile-id"
	// CureReconcileDeleted: delete the counter at URL first, then do the same.
	CureReconcileDeleted CureKind = "reconcile-deleted"
	// CureRestoreCounter: restore an intact version of the counter at URL.
	CureRestoreCounter CureKind = "restore-counter"
	// CureRemoveMarker: remove the delete marker over the counter at URL.
	CureRemoveMarker CureKind = "remove-marker"
	// CureRemoveCounter: remove what is left of the counter of a scope that never wrote.
	CureRemoveCounter CureKind = "remove-counter"
	// CureOtherIssuer: use the issuer that has the counter, if there is one.
	CureOtherIssuer CureKind = "other-issuer"
	// CureMakeScope: create the counter of Scope, if the scope is new. A second counter would
	// split a scope that is in use.
	CureMakeScope CureKind = "make-scope"
	// CureMakeTable: create Table. If Scope is set, that scope exists, so its counter may be in another table.
	CureMakeTable CureKind = "make-table"
	// CureOtherTable: use another table.
	CureOtherTable CureKind = "other-table"
	// CureOneRegion: use a table that one region writes to.
	CureOneRegion CureKind = "one-region"
	// CureOtherScope: use another scope, for new keys.
	CureOtherScope CureKind = "other-scope"
	// CureEndpoint: specify the DynamoDB endpoint.
	CureEndpoint CureKind = "dynamodb-endpoint"
	// CureCountInStore: keep the counter in the object store.
	CureCountInStore CureKind = "count-in-store"
	// CureNewerVersion: use a newer version of this module.
	CureNewerVersion CureKind = "newer-version"

	// CureWait: wait for Scope's lease.
	CureWait CureKind = "wait"
	// CureWatch: check whether the owner of Scope's lease is alive.
	CureWatch CureKind = "watch"
	// CureOwnerLives: the owner of Scope's lease is alive.
	CureOwnerLives CureKind = "owner-lives"
	// CureNewLease: start over with a new lease.
	CureNewLease CureKind = "new-lease"
	// CureDropLease: remove the damaged lease of Scope.
	CureDropLease CureKind = "drop-lease"

	// CureMakeExclusive: make Scope exclusive, or finish doing so.
	CureMakeExclusive CureKind = "make-exclusive"
	// CureOwnPrefix: add a prefix that holds URL to those that Scope owns.
	CureOwnPrefix CureKind = "own-prefix"
	// CureScopeRoot: use Root, where Scope keeps its fence.
	CureScopeRoot CureKind = "scope-root"
	// CureRebuildFence: rebuild the fence of Scope, at URL.
	CureRebuildFence CureKind = "rebuild-fence"
	// CureWaitQuiet: wait until Until, when no earlier request of Scope can be applied any more.
	CureWaitQuiet CureKind = "wait-quiet"

	// CureBucketRegion: send requests to Region.
	CureBucketRegion CureKind = "bucket-region"
	// CureVirtualHost: put the bucket's name into the host name, not into the path.
	CureVirtualHost CureKind = "virtual-host"
	// CureTrust: trust the authority that signed the server's certificate.
	CureTrust CureKind = "trust"
	// CureCredentials: give the client credentials.
	CureCredentials CureKind = "credentials"
	// CureWriteHeaders: give every write the headers that a policy demands.
	CureWriteHeaders CureKind = "write-headers"

	// CureServe: add URL to what a gateway serves.
	CureServe CureKind = "serve"
	// CureAdoptOnWrite: let a gateway adopt the unfenced objects that its clients overwrite.
	CureAdoptOnWrite CureKind = "adopt-on-write"
	// CureAllowBucketChanges: let a gateway forward changes that no token covers.
	CureAllowBucketChanges CureKind = "allow-bucket-changes"

	// CurePublish: publish the set again.
	CurePublish CureKind = "publish"
	// CureFreshWriteID: publish with a fresh write id, and a sequence above Fence's.
	CureFreshWriteID CureKind = "fresh-write-id"
)

// cureWords holds the text of every kind of fix. Braces mark a field of the Cure.
var cureWords = map[CureKind]string{
	CureStop:        "a newer owner has written, so do not retry with the same data",
	CureFreshToken:  "to do the work again, start over with a new token",
	CureWritten:     "a later write with this token was already applied, so retry only if this write adds data, as an append does",
	CureSequence:    "write the key again with a higher sequence number",
	CureSameWriteID: "retry the stored write with its write id",
	CureRunAgain:    "repeat the write with the same token, sequence and write id, which is safe even if it was applied",
	CureGiveToken:   "pass the token that you already have",
	CureTakeToken:   "take a new token from an issuer",
	CureAdopt:       "adopt the object, which keeps its content and headers",
	CureRecover:     "recover the object with a token",
	CureTakeOver:    "move the object to your scope permanently, if nothing writes it with tokens of issuer {issuer} any more",
	CureAudit:       "find out what changed the object",
	CureStripRecord: "before you adopt the object, copy it onto itself without the metadata " + RecordKey +
		", and delete any older versions that have that metadata",
	CureOwnScope:   "write the object in its own scope, {scope}",
	CureOwnCounter: "use the issuer of token {fence} (id {issuer})",
	CureUndo:       "undo the change: delete the new version or delete marker, or in an unversioned bucket, delete the object",
	CureReadAgain:  "read the object again later",

	CureEncrypt:          "encrypt with SSE-KMS (" + storefault.KMSReaders + ")",
	CureGiveKMS:          "configure KMS on the store, test it again, and encrypt with SSE-KMS (" + storefault.KMSReaders + ")",
	CureUniqueETags:      "use a store whose ETags are unique",
	CureNewKey:           "write to a key that does not exist yet",
	CureAcceptRepeatable: "accept the repeatable ETag for this write",
	CureNotStrict:        "replace the object with a time-limited request instead of requiring a unique ETag",
	CureWriteLater:       "let the write wait until {until}, or add a new Stamp to its content",
	CureOnePart:          "upload a file of less than 5 GiB instead of a stream, so that it can be sent in one part",
	CureProve:            "test the store once",
	CureOtherStore:       "use another store, or repair this store or its proxy and test it again",
	CureVouch:            "skip the store test at your own risk",

	CureReconcile:        "raise the counter of scope {scope} above every number that it has issued",
	CureReconcileGone:    "if no issuer has the counter of scope {scope} any more, rebuild it from the scope's objects",
	CureReconcileNew:     "if the original counter of scope {scope} is gone for good, restore its id and number from the scope's objects",
	CureReconcileID:      "restore the issuer id of scope {scope} from the scope's objects",
	CureReconcileDeleted: "delete {url} with another S3 tool, and then rebuild the counter from the objects of scope {scope}",
	CureRestoreCounter:   "restore the newest intact version of {url}, and then raise the counter above every number that it has issued",
	CureRemoveMarker:     "to restore the counter, remove the delete marker of {url}",
	CureRemoveCounter:    "if scope {scope} has never written anything, delete its counter and any delete markers, and create a new counter",
	CureOtherIssuer:      "if the counter is in another table or Region, use that issuer",
	CureMakeScope:        "if scope {scope} is new, create its counter",
	CureMakeTable:        "if no Region has the table {table}, create it",
	CureOtherTable:       "use another table",
	CureOneRegion:        "use a single-Region table",
	CureOtherScope:       "write new keys in another scope",
	CureEndpoint:         "set the endpoint of DynamoDB separately from that of S3",
	CureCountInStore:     "keep the counter in the object store",
	CureNewerVersion:     "use a newer version of s3fence",

	CureWait:       "wait for the lease",
	CureWatch:      "check whether the owner is alive (a dead owner's lease expires after {ttl})",
	CureOwnerLives: "the owner is still renewing the lease, so break the lease only if the owner hangs",
	CureNewLease:   "start over with a new lease and token",
	CureDropLease:  "when no job holds the lease, remove the fields whose names start with \"lease\" from the counter of scope {scope}",

	CureMakeExclusive: "finish making scope {scope} exclusive",
	CureOwnPrefix:     "write under a prefix that scope {scope} owns",
	CureScopeRoot:     "use the scope's own root ({root})",
	CureRebuildFence:  "rebuild the fence of scope {scope} (its next owner then waits up to 13 minutes)",
	CureWaitQuiet:     "wait until {until}",

	CureBucketRegion: "use the bucket's Region ({region})",
	CureVirtualHost:  "use virtual-hosted addressing",
	CureTrust:        "trust a private certificate authority",
	CureCredentials:  "provide AWS credentials",
	CureWriteHeaders: "send an encryption or ACL header that a bucket policy requires",

	CureServe:              "let the gateway guard this location",
	CureAdoptOnWrite:       "let the gateway overwrite objects that have no token",
	CureAllowBucketChanges: "let the gateway forward such changes",

	CurePublish:      "publish the set again",
	CureFreshWriteID: "publish with a new write id and sequence number",
}

// CureKinds returns all kinds, sorted.
func CureKinds() []CureKind { return slices.Sorted(maps.Keys(cureWords)) }

// String describes the fix.
func (c Cure) String() string {
	words, ok := cureWords[c.Kind]
	if !ok {
		return string(c.Kind)
	}
	if c.Kind == CureStop && c.Fence != (Fence{}) {
		words = "a newer owner has claimed the scope with {fence}, so do not retry with the same data"
	}
	if c.Advice != "" {
		words = c.Advice + "; in any case, " + words
	}
	return strings.NewReplacer(
		"{url}", c.URL, "{root}", c.Root, "{region}", c.Region, "{table}", c.Table, "{scope}", c.Scope, "{issuer}", c.Issuer.String(),
		"{fence}", Record{Issuer: c.Issuer, Number: c.Fence.Number, Sequence: c.Fence.Sequence}.Label(),
		"{ttl}", c.TTL.String(), "{until}", formatDate(c.Until),
	).Replace(words)
}

// Token returns the token that a [CureRunAgain] names.
func (c Cure) Token() (Token, error) {
	tok, err := NewToken(c.Issuer, c.Scope, c.Fence.Number)
	if err != nil {
		return tok, err
	}
	return tok.Exclusive(c.Root)
}

// overtaken returns the fixes for when a newer owner has written, or has claimed the scope with claim.
// In a numbered scope the newer owner's data is newer too, so starting over is not suggested.
func overtaken(offered Record, claim Fence) []Cure {
	if offered.Issuer.Numbered() {
		return []Cure{{Kind: CureStop, Issuer: offered.Issuer, Fence: claim}}
	}
	return []Cure{{Kind: CureStop, Fence: claim}, {Kind: CureFreshToken, Scope: offered.Scope}}
}

// undo returns the fixes for one of s3fence's own objects that another tool has changed. A deleted
// object is recreated with a higher number.
func undo(url string) []Cure { return []Cure{{Kind: CureUndo, URL: url}} }

// otherCounter returns the fixes for a scope claimed with another counter's number.
func otherCounter(claim Record) []Cure {
	if claim.Issuer.Numbered() {
		return nil // there is no counter to use or restore
	}
	return []Cure{counterOf(claim), {Kind: CureReconcileNew, Scope: claim.Scope, Issuer: claim.Issuer}}
}

// counterOf returns the fix of using the counter that issued r's number.
func counterOf(r Record) Cure {
	return Cure{Kind: CureOwnCounter, Scope: r.Scope, Issuer: r.Issuer, Fence: r.Fence()}
}
