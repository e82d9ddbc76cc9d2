package guard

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
	CureStop:        "a newer owner has written: stop",
	CureFreshToken:  "if your data is still current, start over under a fresh token",
	CureWritten:     "a later write under this token has already been applied; its concurrent writes to one key are unordered",
	CureSequence:    "to write again under one token, number the writes with the sequence",
	CureSameWriteID: "if this repeats the stored write, give it that write's id",
	CureRunAgain:    "run it again with the same token, sequence and write id: it is recognised if it was applied",
	CureGiveToken:   "give the token that you hold",
	CureTakeToken:   "take a fresh token from an issuer",
	CureAdopt:       "adopt it, keeping its content and headers",
	CureRecover:     "bring it back under a token",
	CureTakeOver:    "take it over, if nobody writes it with tokens of its scope and issuer ({issuer}) any more",
	CureAudit:       "find out what happened to it, and who changed it",
	CureStripRecord: "first copy the object onto itself without the metadata " + RecordKey +
		" (where versions are kept, remove those that have it); only then can it be adopted",
	CureOwnScope:   "if the object is yours, write it under its own scope, {scope}",
	CureOwnCounter: "use the issuer that token {fence} came from, whose id is {issuer}",
	CureUndo:       "undo it: where versions are kept, remove that version or the delete marker; otherwise remove the object, which will be recreated",
	CureReadAgain:  "read it again later",

	CureEncrypt:          "encrypt with SSE-KMS, or make that the bucket's default (" + storefault.KMSReaders + ")",
	CureGiveKMS:          "configure KMS on the store, test it again, and encrypt with SSE-KMS (" + storefault.KMSReaders + ")",
	CureUniqueETags:      "use a store, or a version of it, whose ETags are unique, and test it",
	CureNewKey:           "write to a key that does not exist yet",
	CureAcceptRepeatable: "accept the repeatable ETag for this write",
	CureNotStrict:        "replace it in a time-limited request, which the store rejects once it has expired",
	CureWriteLater:       "let the write wait until {until}, or put a new Stamp into its bytes",
	CureOnePart:          "send it in one part: a file of less than 5 GiB, not a stream",
	CureProve:            "test the store, once",
	CureOtherStore:       "write elsewhere, or repair the store or its proxy, and then test it again",
	CureVouch:            "declare the store safe yourself",

	CureReconcile: "raise the counter of scope {scope} above every number that it issued; name each place that the scope writes to",
	CureReconcileGone: "if scope {scope} was in use, and its counter is nowhere else, recreate it above the highest token in use; " +
		"name each place that the scope writes to",
	CureReconcileNew: "if the counter of scope {scope} was recreated and the old one is gone permanently, " +
		"restore the old id and raise the counter above every number; name each place that the scope writes to",
	CureReconcileID: "if scope {scope} wrote anything, take its issuer id from its objects; name each place that the scope writes to",
	CureReconcileDeleted: "first delete {url} with another S3 tool, then recreate the counter above the highest token in use; " +
		"name each place that scope {scope} writes to",
	CureRestoreCounter: "restore the newest intact version of {url}, then raise the counter above every number that it issued",
	CureRemoveMarker:   "remove the delete marker of {url}, which brings the counter back",
	CureRemoveCounter:  "if scope {scope} never wrote anything, remove what is left of its counter, including delete markers, and create a new one",
	CureOtherIssuer:    "if the counter is kept elsewhere, use that issuer",
	CureMakeScope:      "if scope {scope} is new, create its counter",
	CureMakeTable:      "create the table {table}",
	CureOtherTable:     "name another table",
	CureOneRegion:      "use a single-Region table",
	CureOtherScope:     "use another scope, for new keys",
	CureEndpoint:       "name DynamoDB's own endpoint; AWS_ENDPOINT_URL applies to every service",
	CureCountInStore:   "keep the counter in the object store",
	CureNewerVersion:   "use a newer version of s3fence",

	CureWait:       "wait for the lease",
	CureWatch:      "check whether its owner is alive; a dead owner's lease is taken over once it has not changed for {ttl}",
	CureOwnerLives: "its owner is alive: the lease changed while we watched; a dead owner's lease is taken over once it has not changed for {ttl}",
	CureNewLease:   "start over with a new lease and its token",
	CureDropLease:  "when nobody holds it, remove the fields whose names start with lease from the counter of scope {scope}",

	CureMakeExclusive: "make scope {scope} exclusive; repeating that finishes an interrupted attempt",
	CureOwnPrefix:     "write under a prefix that scope {scope} owns; only if it should own this prefix too, permanently, add it",
	CureScopeRoot:     "use the scope's own root, {root}",
	CureRebuildFence:  "rebuild the fence of scope {scope}; its next owner then waits for up to 13 minutes",
	CureWaitQuiet:     "wait until {until}",

	CureBucketRegion: "use the bucket's region, {region}",
	CureVirtualHost:  "use virtual-hosted addressing",
	CureTrust:        "if your own authority signed the certificate, trust that authority",
	CureCredentials:  "set an access key or choose a profile",
	CureWriteHeaders: "if a policy demands an encryption or an ACL of every write, name it",

	CureServe:              "add it to what the gateway guards",
	CureAdoptOnWrite:       "let the gateway adopt unfenced or expired objects",
	CureAllowBucketChanges: "let the gateway forward such changes",

	CurePublish:      "publish the set again; or restore an older version of the manifest and write it with a higher token",
	CureFreshWriteID: "publish with a fresh write id, and a sequence of its own",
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
		words = "a newer owner has claimed the scope with {fence}: stop"
	}
	if c.Kind == CureMakeTable && c.Scope != "" {
		words = "only if the table of scope {scope} was deleted, create the table {table}"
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
