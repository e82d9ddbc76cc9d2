package engine

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/internal/base/advice"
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
	// Table is the DynamoDB table that holds the issuer's counters, or the URL of the issuer to use.
	Table string
	// Bucket is the name under which the bucket has its scopes.
	Bucket string
	// KMSKey is the key whose use was denied.
	KMSKey string
	// Action is the permission that is missing, such as s3:PutObject.
	Action string
	// Source is where the credentials or a setting came from, such as a flag or variables.
	Source string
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
}

// A CureKind identifies the fix that a [Cure] suggests. Package advice has the words for each.
type CureKind = advice.Kind

// The kinds of fix. An error lists its fixes in the order in which to try them.
const (
	// CureStop: a newer owner has written, or claimed the scope with Fence.
	CureStop CureKind = "stop"
	// cureStopClaimed is the wording of CureStop for a claim.
	cureStopClaimed CureKind = "stop/claimed"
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
	// CurePolicy: give the role the policy of Scope.
	CurePolicy CureKind = "policy"
	// CureExplicitDeny: change the policy that denies the request explicitly.
	CureExplicitDeny CureKind = "explicit-deny"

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

// The fixes that only a Go program can apply. They end the messages of their errors.
const (
	cureSetWait CureKind = "set-wait"
	// CureAllowAdoption: write with the option Adopt.
	CureAllowAdoption CureKind = "allow-adoption"
	// CureCreateCounter: create or rebuild the counter with the issuer's methods.
	CureCreateCounter CureKind = "create-counter"
)

// The fixes that a warning suggests. They are the value of its attribute "hint", as a [GoAdvice].
const (
	// CureRetest: repeat the store test of the bucket at URL.
	CureRetest CureKind = "retest"
	// cureExpireStaged: give the bucket at URL the lifecycle rules for Root.
	cureExpireStaged CureKind = "expire-staged"
)

// String describes the fix.
func (c Cure) String() string {
	words := advice.Of(c.Kind).Text
	if c.Kind == CureStop && c.Fence != (Fence{}) {
		words = advice.Of(cureStopClaimed).Text
	}
	if words == "" {
		return string(c.Kind)
	}
	return Fill(words, c)
}

// GoAdvice is the fixes that end the message of an error, in the words for a Go program. Callers with another
// audience remove them from the message, and word them for that audience.
type GoAdvice []Cure //nolint:errname // it is only a part of an error

func (a GoAdvice) Error() string {
	texts := make([]string, len(a))
	for i, c := range a {
		texts[i] = c.String()
	}
	return strings.Join(texts, "; ")
}

// Advise appends a fix for a Go program to the message of err.
func Advise(err error, cures ...Cure) error { return fmt.Errorf("%w; %w", err, GoAdvice(cures)) }

// Fill puts the facts of c into a text of package advice.
func Fill(text string, c Cure) string {
	return advice.Fill(text, map[string]string{
		"{url}": c.URL, "{root}": c.Root, "{region}": c.Region, "{table}": c.Table, "{bucket}": c.Bucket, "{key}": c.KMSKey,
		"{scope}": c.Scope, "{issuer}": c.Issuer.String(),
		"{fence}":  Record{Issuer: c.Issuer, Number: c.Fence.Number, Sequence: c.Fence.Sequence}.Label(),
		"{number}": c.Issuer.Label(c.Fence.Number), "{sequence}": strconv.FormatInt(c.Fence.Sequence, 10),
		"{action}": c.Action, "{source}": c.Source, "{heal}": storefault.HealTarget(c.URL),
		"{ttl}": c.TTL.String(), "{until}": formatDate(c.Until),
	})
}

// WithCures attaches fixes to err, and leaves its message as it is. They replace any fixes that err has.
func WithCures(err error, cures ...Cure) error { return curable{err, cures} }

type curable struct {
	error
	cures []Cure
}

func (c curable) Unwrap() error { return c.error }

// AttachedCures returns the fixes that [WithCures] has last attached to err, if any.
func AttachedCures(err error) []Cure {
	c, _ := errors.AsType[curable](err)
	return c.cures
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
// A new token is not suggested, because the same write would then replace the newer data.
func overtaken(offered Record, claim Fence) []Cure {
	stop := Cure{Kind: CureStop, Fence: claim}
	if offered.Issuer.Numbered() { // the claim is shown as a build number
		stop.Issuer = offered.Issuer
	}
	return []Cure{stop}
}

// FaultCures returns the fixes for the unsafe store at url: one for each known fault that may be the cause, and then
// a new store test. object is the URL of the object that showed the fault, or "".
func FaultCures(url, object string, faults ...CureKind) (cures []Cure) {
	for _, kind := range faults {
		cures = append(cures, Cure{Kind: kind, URL: object})
	}
	return append(cures, Cure{Kind: CureOtherStore, URL: url})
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
