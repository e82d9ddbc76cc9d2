package main

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/s3store/policy"
	"github.com/s3fence/s3fence/s3store/probe"
	"github.com/s3fence/s3fence/transfer"
)

// Cures for errors that are specific to the command line.
const (
	cureAllowEmpty       guard.CureKind = "allow-empty"
	cureAllowEmptySource guard.CureKind = "allow-empty-source"
	cureNoWildcard       guard.CureKind = "no-wildcard"
	cureCompare          guard.CureKind = "compare"
	cureShowDeletions    guard.CureKind = "show-deletions"
	cureMoreDeletions    guard.CureKind = "more-deletions"
	cureResumePublish    guard.CureKind = "resume-publish"
	cureLeaveProbe       guard.CureKind = "leave-probe"
	cureSaveAgain        guard.CureKind = "save-again"
	cureSave             guard.CureKind = "save"
	cureCountInBucket    guard.CureKind = "count-in-bucket"
	cureNarrowScan       guard.CureKind = "narrow-scan"
	cureScan             guard.CureKind = "scan"
	cureRegion           guard.CureKind = "region"
	cureCounterBack      guard.CureKind = "counter-back"
	cureStage            guard.CureKind = "stage"
	cureUpload           guard.CureKind = "upload"
	cureDownload         guard.CureKind = "download"
	cureSkipLinks        guard.CureKind = "skip-links"
	cureRealCredentials  guard.CureKind = "real-credentials"
	cureNameIssuer       guard.CureKind = "name-issuer"
	cureWriterScope      guard.CureKind = "writer-scope"
	cureAdmin            guard.CureKind = "admin"
	cureTableARN         guard.CureKind = "table-arn"
	cureStartAnew        guard.CureKind = "start-anew"
	cureHelp             guard.CureKind = "help"
)

// A remedy is the command-line form of a cure. Its words default to the cure's text.
type remedy struct {
	words string
	// command returns the arguments after the program name, or nil if no command applies.
	// In that case words are printed followed by flags; if flags is empty, nothing is
	// printed.
	command func(h here, c guard.Cure) []string
	// flags names the settings whose values only the user knows. A remedy without a command
	// is advice.
	flags string
	// then is a second command to run after the first.
	then func(h here) (words string, args []string)
}

const advice = "" // marks a remedy without a command

// remedies is the table of all hints. TestEveryHintIsRun requires a test that runs each.
var remedies = map[guard.CureKind]remedy{
	guard.CureStop:        {flags: advice},
	guard.CureFreshToken:  {command: here.underFreshToken},
	guard.CureWritten:     {flags: advice},
	guard.CureSequence:    {command: here.nextSequence},
	guard.CureSameWriteID: {command: here.sameWriteID},
	guard.CureRunAgain:    {command: here.runAgain},
	guard.CureGiveToken:   {flags: "--token TOKEN, --token @FILE or S3FENCE_TOKEN"},
	guard.CureTakeToken:   {words: "or take a fresh one for this command", flags: "--scope SCOPE"},
	guard.CureAdopt: {flags: "s3fence adopt --scope SCOPE URL", then: here.afterAdoption, command: func(h here, c guard.Cure) []string {
		return h.adopt(c)
	}},
	guard.CureRecover: {flags: "s3fence adopt --recover --scope SCOPE URL", then: here.afterAdoption, command: func(h here, c guard.Cure) []string {
		return h.adopt(c, "--recover")
	}},
	guard.CureTakeOver: {then: here.afterAdoption, command: func(h here, c guard.Cure) []string {
		return h.adopt(c, "--from-issuer", c.Issuer.String())
	}},
	guard.CureAudit: {flags: "s3fence audit URL", command: func(h here, c guard.Cure) []string {
		return h.other("audit", c.URL)
	}},
	guard.CureStripRecord: {flags: advice},
	guard.CureOwnScope:    {command: here.underOwnScope, flags: "start s3fence run or serve with that --scope; if that scope was left, s3fence adopt --from-issuer takes its objects over"},
	guard.CureOwnCounter:  {flags: "--issuer URL"},
	guard.CureUndo:        {flags: advice},
	guard.CureReadAgain:   {flags: advice},

	guard.CureEncrypt: {flags: "the bucket's default applies here", command: func(h here, _ guard.Cure) []string {
		return h.retry([]string{"sse", "sse-kms-key-id"}, "--sse", "aws:kms")
	}},
	guard.CureGiveKMS:     {flags: advice},
	guard.CureUniqueETags: {flags: advice},
	guard.CureNewKey:      {flags: advice},
	guard.CureAcceptRepeatable: {command: func(h here, _ guard.Cure) []string {
		if h.changed("if-absent") { // the two are mutually exclusive
			return nil
		}
		return h.retry([]string{"strict-etag"}, "--accept-repeatable-etag")
	}},
	guard.CureNotStrict: {command: func(h here, _ guard.Cure) []string { return h.retry([]string{"strict-etag"}) }},
	// Without the time, so that many objects share one hint.
	guard.CureWriteLater: {words: "let the write wait", command: func(h here, _ guard.Cure) []string {
		return h.retry([]string{"no-wait"})
	}},
	guard.CureOnePart: {flags: advice},
	guard.CureProve: {flags: "s3fence init s3://BUCKET, then restart s3fence run or serve", command: func(h here, c guard.Cure) []string {
		return h.other("init", append(h.given("scope"), c.URL)...)
	}},
	guard.CureOtherStore: {flags: advice},
	guard.CureVouch:      {command: func(h here, _ guard.Cure) []string { return h.with(nil, "--no-proof") }},

	guard.CureReconcile:        {command: here.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileGone:    {command: here.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileNew:     {command: here.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileID:      {command: here.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileDeleted: {command: here.reconcile, flags: reconcileFlagsText},
	guard.CureRestoreCounter:   {flags: advice},
	guard.CureRemoveMarker:     {flags: advice},
	guard.CureRemoveCounter:    {flags: advice},
	guard.CureMakeScope:        {command: func(h here, c guard.Cure) []string { return h.other("init", "--scope", c.Scope) }},
	guard.CureMakeTable:        {command: here.makeTable, flags: "s3fence init, without S3FENCE_SCOPE"},
	guard.CureOtherIssuer:      {flags: "--issuer URL or S3FENCE_ISSUER"},
	guard.CureOtherTable:       {flags: "--issuer dynamodb://TABLE"},
	guard.CureOneRegion:        {flags: advice},
	guard.CureOtherScope:       {flags: "--scope SCOPE"},
	guard.CureEndpoint:         {flags: "--dynamodb-endpoint-url URL or AWS_ENDPOINT_URL_DYNAMODB"},
	guard.CureCountInStore:     {words: "if the scope has its counter in a bucket, name the issuer that its jobs use", flags: "--issuer s3://BUCKET/PREFIX"},
	guard.CureNewerVersion:     {flags: advice},

	guard.CureWait: {command: func(h here, _ guard.Cure) []string { return h.with([]string{"wait"}, "--wait", "1h") }},
	guard.CureWatch: {command: func(h here, c guard.Cure) []string {
		return h.other("lease show", "--scope", c.Scope, "--watch")
	}},
	guard.CureOwnerLives: {flags: "if it hangs, s3fence lease break or run --take-over displaces it"},
	guard.CureNewLease: {command: func(h here, _ guard.Cure) []string {
		if h.name() == "serve" { // its programs are still running, and would get the new token
			return nil
		}
		return h.again(nil)
	}},
	guard.CureDropLease: {flags: advice},

	guard.CureMakeExclusive: {flags: initExclusiveText},
	guard.CureOwnPrefix:     {flags: initExclusiveText, command: here.ownFolder},
	guard.CureScopeRoot:     {command: func(h here, c guard.Cure) []string { return h.again([]string{"root"}, "--root", c.Root) }},
	guard.CureRebuildFence: {words: "rebuild the fence, adding --exclusive URL for each prefix if it no longer names them; its next owner then waits for up to three minutes", flags: "s3fence token reconcile --scope SCOPE", command: func(h here, c guard.Cure) []string {
		return h.other("token reconcile", "--scope", c.Scope)
	}},
	// Without the time, which the error names.
	guard.CureWaitQuiet: {words: "wait until those requests have expired", command: func(h here, _ guard.Cure) []string {
		return h.retry([]string{"no-wait"})
	}},

	guard.CureBucketRegion: {command: func(h here, c guard.Cure) []string {
		return h.with([]string{"region"}, "--region", c.Region)
	}},
	guard.CureVirtualHost: {command: func(h here, _ guard.Cure) []string {
		return h.with([]string{"addressing"}, "--addressing", "virtual")
	}},
	guard.CureTrust:       {flags: "--ca-bundle FILE or AWS_CA_BUNDLE"},
	guard.CureCredentials: {flags: "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, --profile NAME or AWS_PROFILE"},

	guard.CureServe:              {flags: "give s3fence run a --guard-bucket s3://BUCKET/PREFIX for each place that it writes, or serve one more URL; to only read it, --read-bucket s3://BUCKET"},
	guard.CureAdoptOnWrite:       {flags: "start s3fence run or serve with --adopt"},
	guard.CureAllowBucketChanges: {flags: "start s3fence run or serve with --allow-bucket-changes"},

	guard.CurePublish:      {flags: advice},
	guard.CureFreshWriteID: {command: here.nextSequence},

	cureAllowEmpty: {words: "if the object should be empty, replace it with 0 bytes", command: func(h here, _ guard.Cure) []string {
		return h.with(nil, "--allow-empty")
	}},
	cureAllowEmptySource: {words: "if the source should be empty, mirror it", command: func(h here, _ guard.Cure) []string {
		return h.with(nil, "--allow-empty-source")
	}},
	cureNoWildcard: {words: "a URL has no wildcards: name the prefix, and select files with a pattern", flags: "--include GLOB"},
	cureCompare: {words: "when nothing writes to the files, sync once by content", command: func(h here, _ guard.Cure) []string {
		return h.retry([]string{"checksum", "size-only"}, "--checksum")
	}},
	cureShowDeletions: {words: "see what would be deleted", command: func(h here, _ guard.Cure) []string {
		return h.retry([]string{"max-delete", "dryrun"}, "--dryrun")
	}},
	cureMoreDeletions: {words: "if all of these may be deleted, allow it", command: func(h here, c guard.Cure) []string {
		return h.retry([]string{"max-delete"}, "--max-delete", strconv.FormatInt(c.Fence.Number, 10))
	}},
	cureResumePublish: {words: "continue with the same token, sequence and write id; files that were sent are not sent again", command: here.runAgain},
	cureLeaveProbe: {words: "prove it anyway, and leave about a hundred small versions there until their retention ends", command: func(h here, _ guard.Cure) []string {
		return h.with(nil, "--leave-probe")
	}},
	cureSaveAgain: {words: "another doctor may have saved a profile meanwhile: run it again", command: func(h here, _ guard.Cure) []string {
		return h.again(nil)
	}},
	cureSave: {words: "not saved: run it with --save", command: func(h here, _ guard.Cure) []string {
		return h.with(nil, "--save")
	}},
	cureCountInBucket: {words: "if there is no DynamoDB here, keep the counter in a bucket; later commands need this issuer too, as --issuer or S3FENCE_ISSUER",
		flags: "--issuer s3://BUCKET", command: func(h here, _ guard.Cure) []string {
			bucket, _, err := parseURL(h.target())
			if err != nil {
				return nil
			}
			return h.with([]string{"issuer"}, "--issuer", "s3://"+bucket)
		}},
	cureNarrowScan: {words: "leave out what was written under another counter", flags: "a narrower --scan URL, or --root"},
	cureScan: {words: "scan every place that the scope writes to", flags: "--scan s3://BUCKET/PREFIX", command: func(h here, _ guard.Cure) []string {
		if b := h.bucket(); b != "" {
			return h.again(nil, "--scan", "s3://"+b)
		}
		return nil
	}},
	cureRegion: {words: "name the region of the bucket and the table", flags: "--region REGION, AWS_REGION, or region in the profile of ~/.aws/config"},
	cureCounterBack: {words: "the counter has gone back: it is below that number, and a fresh token does not help. Raise it above every number that it issued; name each place that the scope writes to",
		command: here.reconcile, flags: reconcileFlagsText},
	cureStage:    {words: "send the stream again, staged", command: func(h here, _ guard.Cure) []string { return h.with(nil, "--stage") }},
	cureUpload:   {words: "to upload, use put", command: here.asUpload},
	cureDownload: {words: "to download, use get", flags: "s3fence get URL FILE", command: here.asDownload},
	cureSkipLinks: {words: "remove the link, or skip all symbolic links", command: func(h here, _ guard.Cure) []string {
		if !h.many() { // a published set would lose the files behind the other links
			return nil
		}
		// A run can't be resumed with another selection of files.
		return h.retry([]string{"follow-symlinks", "no-follow-symlinks", "resume"}, "--no-follow-symlinks")
	}},
	cureRealCredentials: {words: "s3fence talks to the store directly, but this run's credentials work only at its endpoint",
		flags: "start s3fence run without --only-s3"},
	cureNameIssuer: {words: "check that DynamoDB is reachable; if init created the counter elsewhere, name that place",
		flags: "--issuer URL or --dynamodb-endpoint-url URL"},
	cureWriterScope: {words: "name the scopes that the writer takes tokens from", flags: "--scope SCOPE"},
	cureAdmin:       {words: "name the administrator's role or user", flags: "--admin-arn arn:aws:iam::ACCOUNT:role/NAME"},
	cureTableARN:    {words: "to include it, name both", flags: "--region REGION --account ACCOUNT"},
	cureStartAnew:   {words: "to start anew, stop serve and every program that writes through it, and remove this folder", flags: "FILE.tokens"},
	cureHelp: {words: "see the command's arguments and examples", command: func(h here, _ guard.Cure) []string {
		return append([]string{"help"}, h.path()...)
	}},
}

const (
	reconcileFlagsText = "s3fence token reconcile --scope SCOPE --scan s3://BUCKET/PREFIX"
	initExclusiveText  = "s3fence init --scope SCOPE --exclusive s3://BUCKET/PREFIX"
)

// aboutToken lists the flags that select the token and identify the write under it.
var aboutToken = []string{"token", "scope", "number", "sequence", "write-id"}

// aboutWalk lists the flags that select the files of a folder.
var aboutWalk = []string{"include", "exclude", "exclude-from", "follow-symlinks", "no-follow-symlinks"}

// gatewayHint formats a cure for a gateway's client. It is never a command: the client must
// not see the arguments of this process.
func gatewayHint(c guard.Cure) string {
	return withFlags(c.String(), strings.Replace(remedies[c.Kind].flags, "--scope SCOPE", "--scope "+cmp.Or(c.Scope, "SCOPE"), 1))
}

// A curable error has a cure that only the command that encountered it knows.
type curable struct {
	error
	cure guard.CureKind
}

func (c curable) Unwrap() error { return c.error }

// curesOf returns the cures for an error.
func (a *app) curesOf(err error) []guard.Cure {
	var r *guard.Refusal
	var i *issuer.Error
	var l *issuer.LeaseError
	var d *transfer.DeletionsError
	var c curable
	var s spentError
	switch {
	case errors.As(err, &s):
		return []guard.Cure{{Kind: cureStartAnew, URL: s.tokens}}
	case errors.As(err, &r):
		if (r.Reason == guard.ErrStale || r.Reason == guard.ErrReplayed) && a.counterBack(r.Held) {
			return []guard.Cure{{Kind: cureCounterBack, Scope: r.Held.Scope}}
		}
		return r.Cures
	case errors.As(err, &c):
		return []guard.Cure{{Kind: c.cure}}
	case errors.As(err, &i):
		return a.issuerCures(i.Cures)
	case errors.As(err, &l):
		return l.Cures
	case errors.Is(err, transfer.ErrOutdated):
		return []guard.Cure{{Kind: cureCompare}}
	case isEmptySource(err):
		return []guard.Cure{{Kind: cureAllowEmptySource}}
	case errors.As(err, &d):
		return []guard.Cure{{Kind: cureShowDeletions}, {Kind: cureMoreDeletions, Fence: guard.Fence{Number: int64(d.Would)}}}
	case errors.Is(err, errEmptyInput), errors.Is(err, errNoInput):
		return []guard.Cure{{Kind: cureAllowEmpty}}
	case errors.Is(err, probe.ErrRetention):
		return []guard.Cure{{Kind: cureLeaveProbe}}
	case errors.Is(err, transfer.ErrBadLink):
		return []guard.Cure{{Kind: cureSkipLinks}}
	case errors.Is(err, guard.ErrDenied) && underOnlyS3(a):
		return []guard.Cure{{Kind: cureRealCredentials}}
	case noDynamoDB(err) && (here{a: a}).name() == "init":
		return []guard.Cure{{Kind: cureCountInBucket}}
	case noDynamoDB(err): // the scope may be in use, so a new counter won't help
		return []guard.Cure{{Kind: cureNameIssuer}}
	case errors.Is(err, errRegion):
		return []guard.Cure{{Kind: cureRegion}}
	case errors.Is(err, policy.ErrNoScope) && errors.Is(err, policy.ErrNoAdmin):
		return []guard.Cure{{Kind: cureWriterScope}, {Kind: cureAdmin}}
	case errors.Is(err, policy.ErrNoScope):
		return []guard.Cure{{Kind: cureWriterScope}}
	case errors.Is(err, policy.ErrNoAdmin):
		return []guard.Cure{{Kind: cureAdmin}}
	case errors.As(err, new(usageError)):
		return []guard.Cure{{Kind: cureHelp}}
	}
	return nil
}

// issuerCures adds what only the command knows to the cures of an issuer.
func (a *app) issuerCures(cures []guard.Cure) (all []guard.Cure) {
	scope, _ := a.setting("scope")
	for _, c := range cures {
		if c.Kind == guard.CureCountInStore && (here{a: a}).name() == "init" {
			c.Kind = cureCountInBucket
		}
		all = append(all, c)
		if c.Kind == guard.CureMakeTable && scope != "" { // init creates both
			all = append(all, guard.Cure{Kind: guard.CureMakeScope, Scope: scope})
		}
	}
	return all
}
