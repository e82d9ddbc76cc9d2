package hint

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/internal/own/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// Fixes for errors that are specific to the command line.
const (
	AllowEmpty       guard.CureKind = "allow-empty"
	AllowEmptySource guard.CureKind = "allow-empty-source"
	NoWildcard       guard.CureKind = "no-wildcard"
	Compare          guard.CureKind = "compare"
	ShowDeletions    guard.CureKind = "show-deletions"
	MoreDeletions    guard.CureKind = "more-deletions"
	ResumePublish    guard.CureKind = "resume-publish"
	LeaveProbe       guard.CureKind = "leave-probe"
	ProveHere        guard.CureKind = "prove-here"
	SaveAgain        guard.CureKind = "save-again"
	Save             guard.CureKind = "save"
	CountInBucket    guard.CureKind = "count-in-bucket"
	NarrowScan       guard.CureKind = "narrow-scan"
	Scan             guard.CureKind = "scan"
	Region           guard.CureKind = "region"
	CounterBack      guard.CureKind = "counter-back"
	Stage            guard.CureKind = "stage"
	Upload           guard.CureKind = "upload"
	Download         guard.CureKind = "download"
	SkipLinks        guard.CureKind = "skip-links"
	RealCredentials  guard.CureKind = "real-credentials"
	NameIssuer       guard.CureKind = "name-issuer"
	WriterScope      guard.CureKind = "writer-scope"
	Admin            guard.CureKind = "admin"
	TableARN         guard.CureKind = "table-arn"
	StartAnew        guard.CureKind = "start-anew"
	TokenFile        guard.CureKind = "token-file"
	SeveralFiles     guard.CureKind = "several-files"
	LeaveShared      guard.CureKind = "leave-shared"
	WhichBucket      guard.CureKind = "which-bucket"
	Help             guard.CureKind = "help"
)

// A hintTemplate is the command-line form of a fix. Its words default to the fix's text.
type hintTemplate struct {
	words string
	// command returns the arguments after the program name, or nil if no command applies.
	// In that case words are printed followed by flags; if flags is empty, nothing is
	// printed.
	command func(cmd Command, c guard.Cure) []string
	// flags names the settings whose values only the user knows. A template without a command
	// is advice.
	flags string
	// then is a second command to run after the first.
	then func(cmd Command) (words string, args []string)
}

const advice = "" // marks a template without a command

// templates is the table of all hints. TestEveryHintIsRun requires a test that runs each.
var templates = map[guard.CureKind]hintTemplate{
	guard.CureStop:        {flags: advice},
	guard.CureFreshToken:  {command: Command.underFreshToken},
	guard.CureWritten:     {flags: advice},
	guard.CureSequence:    {command: Command.nextSequence},
	guard.CureSameWriteID: {command: Command.sameWriteID},
	guard.CureRunAgain:    {command: Command.runAgain},
	guard.CureGiveToken:   {words: "if one was issued earlier, give the token that you hold", flags: "--token TOKEN, --token @FILE or S3FENCE_TOKEN"},
	guard.CureTakeToken:   {words: "take a fresh token for this command", flags: "--scope URL, with the prefix that the job owns, or --scope NAME"},
	guard.CureAdopt: {flags: "s3fence adopt --scope SCOPE URL", then: Command.afterAdoption, command: func(cmd Command, c guard.Cure) []string {
		return cmd.adopt(c)
	}},
	guard.CureRecover: {flags: "s3fence adopt --recover --scope SCOPE URL", then: Command.afterAdoption, command: func(cmd Command, c guard.Cure) []string {
		return cmd.adopt(c, "--recover")
	}},
	guard.CureTakeOver: {then: Command.afterAdoption, command: func(cmd Command, c guard.Cure) []string {
		return cmd.adopt(c, "--from-issuer", c.Issuer.String())
	}},
	guard.CureAudit: {flags: "s3fence audit URL", command: func(cmd Command, c guard.Cure) []string {
		return cmd.other("audit", c.URL)
	}},
	guard.CureStripRecord: {flags: advice},
	guard.CureOwnScope: {
		command: Command.underOwnScope,
		flags:   "start s3fence run or serve with that --scope; if that scope was left, s3fence adopt --from-issuer takes its objects over",
	},
	guard.CureOwnCounter: {flags: "--issuer URL"},
	guard.CureUndo:       {flags: advice},
	guard.CureReadAgain:  {flags: advice},

	guard.CureEncrypt: {flags: "the bucket's default applies here", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"sse", "sse-kms-key-id"}, "--sse", "aws:kms")
	}},
	guard.CureGiveKMS:     {flags: advice},
	guard.CureUniqueETags: {flags: advice},
	guard.CureNewKey:      {flags: advice},
	guard.CureAcceptRepeatable: {command: func(cmd Command, _ guard.Cure) []string {
		if cmd.changed("if-absent") { // the two are mutually exclusive
			return nil
		}
		return cmd.retry([]string{"strict-etag"}, "--accept-repeatable-etag")
	}},
	guard.CureNotStrict: {command: func(cmd Command, _ guard.Cure) []string { return cmd.retry([]string{"strict-etag"}) }},
	// Without the time, so that many objects share one hint.
	guard.CureWriteLater: {words: "let the write wait", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"no-wait"})
	}},
	guard.CureOnePart: {flags: advice},
	guard.CureProve: {flags: "s3fence init s3://BUCKET, then restart s3fence run or serve", command: func(cmd Command, c guard.Cure) []string {
		// These commands may be about a scope that was left, which its init would replace. If the user has
		// named no issuer, none may exist.
		if cmd.Traits.Scope == traits.Inspects && !cmd.Scope.Variable {
			if cmd.changed("issuer") {
				return cmd.other("init", c.URL)
			}
			return cmd.other("init", "--numbered", c.URL)
		}
		args := cmd.given("scope")
		if cmd.changed("number") { // or init would look for an issuer, and give a new scope a counter
			args = append(args, "--numbered")
		}
		return cmd.other("init", append(args, c.URL)...)
	}},
	ProveHere: {words: "if this is a replica, write only at the first site, since each would have an owner of its own; " +
		"if it is the same store, test it under this name too, once",
		flags: "s3fence doctor --save s3://BUCKET, then restart s3fence run or serve", command: Command.retestCommand},
	guard.CureOtherStore: {flags: "s3fence doctor --save s3://BUCKET, then restart s3fence run or serve", command: Command.retestCommand},
	guard.CureVouch:      {command: func(cmd Command, _ guard.Cure) []string { return cmd.with(nil, "--no-proof") }},

	guard.CureReconcile:        {command: Command.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileGone:    {command: Command.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileNew:     {command: Command.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileID:      {command: Command.reconcile, flags: reconcileFlagsText},
	guard.CureReconcileDeleted: {command: Command.reconcile, flags: reconcileFlagsText},
	guard.CureRestoreCounter:   {flags: advice},
	guard.CureRemoveMarker:     {flags: advice},
	guard.CureRemoveCounter:    {flags: advice},
	guard.CureMakeScope:        {flags: initExclusiveText, command: Command.makeScope},
	guard.CureMakeTable:        {command: Command.makeTable, flags: "s3fence init, without S3FENCE_SCOPE"},
	guard.CureOtherIssuer:      {flags: "--issuer URL or S3FENCE_ISSUER; for a table in another Region, the URL is dynamodb://TABLE-ARN"},
	guard.CureOtherTable:       {flags: "--issuer dynamodb://TABLE"},
	guard.CureOneRegion:        {flags: advice},
	guard.CureOtherScope:       {flags: "--scope SCOPE"},
	guard.CureEndpoint:         {flags: "--dynamodb-endpoint-url URL or AWS_ENDPOINT_URL_DYNAMODB"},
	guard.CureCountInStore:     {words: "if the scope has its counter in a bucket, name the issuer that its jobs use", flags: "--issuer s3://BUCKET/PREFIX"},
	guard.CureNewerVersion:     {flags: advice},

	guard.CureWait: {command: func(cmd Command, _ guard.Cure) []string { return cmd.with([]string{"wait"}, "--wait", "1h") }},
	guard.CureWatch: {command: func(cmd Command, c guard.Cure) []string {
		return cmd.other("lease show", "--scope", c.Scope, "--watch")
	}},
	guard.CureOwnerLives: {
		words: "its owner is alive, since the lease changed while we watched; only if it hangs, displace it",
		command: func(cmd Command, c guard.Cure) []string {
			return cmd.other("lease break", "--scope", c.Scope)
		},
	},
	guard.CureNewLease: {command: func(cmd Command, _ guard.Cure) []string {
		if cmd.Traits.Hosts == traits.Clients { // its programs are still running, and would get the new token
			return nil
		}
		return cmd.rerun(nil)
	}},
	guard.CureDropLease: {flags: advice},

	guard.CureMakeExclusive: {flags: initExclusiveText},
	guard.CureOwnPrefix:     {flags: initExclusiveText, command: Command.ownFolder},
	guard.CureScopeRoot:     {command: func(cmd Command, c guard.Cure) []string { return cmd.rerun([]string{"root"}, "--root", c.Root) }},
	guard.CureRebuildFence: {
		words: "rebuild the fence, adding --exclusive URL for each prefix if it no longer names them; its next owner then waits for up to 13 minutes",
		flags: "s3fence token reconcile --scope SCOPE",
		command: func(cmd Command, c guard.Cure) []string {
			return cmd.other("token reconcile", "--scope", c.Scope)
		},
	},
	// Without the time, which the error names.
	guard.CureWaitQuiet: {words: "wait until those requests have expired", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"no-wait"})
	}},

	guard.CureBucketRegion: {command: func(cmd Command, c guard.Cure) []string {
		return cmd.with([]string{"region"}, "--region", c.Region)
	}},
	guard.CureVirtualHost: {command: func(cmd Command, _ guard.Cure) []string {
		return cmd.with([]string{"addressing"}, "--addressing", "virtual")
	}},
	guard.CureTrust:        {flags: "--ca-bundle FILE or AWS_CA_BUNDLE"},
	guard.CureWriteHeaders: {flags: "--write-headers or S3FENCE_WRITE_HEADERS, with sse=AES256, sse=aws:kms,sse-kms-key-id=KEY or acl=bucket-owner-full-control"},
	guard.CureCredentials:  {flags: "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, --profile NAME or AWS_PROFILE"},

	guard.CureServe: {
		flags: "give s3fence run a --guard-bucket s3://BUCKET/PREFIX for each place that it writes, or serve one more URL; " +
			"to only read it, --read-bucket s3://BUCKET",
	},
	guard.CureAdoptOnWrite: {
		flags: "start s3fence run or serve with --adopt; that applies only to S3 clients, so s3fence put needs its own --adopt, " +
			"and its other commands can write an expired key once such a client has deleted it under run --guard-s3 --adopt",
	},
	guard.CureAllowBucketChanges: {flags: "start s3fence run or serve with --allow-bucket-changes"},

	guard.CurePublish:      {flags: advice},
	guard.CureFreshWriteID: {command: Command.nextSequence},

	AllowEmpty: {words: "if the object should be empty, replace it with 0 bytes", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.with(nil, "--allow-empty")
	}},
	AllowEmptySource: {words: "if the source should be empty, mirror it", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.with(nil, "--allow-empty-source")
	}},
	NoWildcard: {words: "a URL has no wildcards: name the prefix, and select files with a pattern", flags: "--include GLOB"},
	Compare: {words: "when nothing writes to the files, sync once by content", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"checksum", "size-only"}, "--checksum")
	}},
	ShowDeletions: {words: "see what would be deleted", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"max-delete", "dryrun", "quiet"}, "--dryrun")
	}},
	MoreDeletions: {words: "if all of these may be deleted, allow it", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.retry([]string{"max-delete"}, "--max-delete", strconv.Itoa(cmd.deletions))
	}},
	ResumePublish: {words: "continue with the same token, sequence and write id; files that were sent are not sent again", command: Command.runAgain},
	LeaveProbe: {
		words: "test it anyway, and leave about a hundred small versions there until their retention ends",
		command: func(cmd Command, _ guard.Cure) []string {
			return cmd.with(nil, "--leave-probe")
		},
	},
	SaveAgain: {words: "another doctor may have saved a profile meanwhile: run it again", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.rerun(nil)
	}},
	Save: {words: "not saved: run it with --save", command: func(cmd Command, _ guard.Cure) []string {
		return cmd.with(nil, "--save")
	}},
	CountInBucket: {words: "if there is no DynamoDB here, keep the counter in a bucket; later commands need this issuer too, as --issuer or S3FENCE_ISSUER",
		flags: "--issuer s3://BUCKET", command: func(cmd Command, _ guard.Cure) []string {
			bucket, _, err := s3text.ParseURL(cmd.target())
			if err != nil {
				return nil
			}
			return cmd.with([]string{"issuer"}, "--issuer", "s3://"+bucket)
		}},
	NarrowScan: {words: "leave out what was written under another counter", flags: "a narrower --scan URL, or --root"},
	Scan: {words: "scan every place that the scope writes to", flags: "--scan s3://BUCKET/PREFIX", command: func(cmd Command, _ guard.Cure) []string {
		if b := cmd.bucket(); b != "" {
			return cmd.rerun(nil, "--scan", "s3://"+b)
		}
		return nil
	}},
	Region: {words: "name the region of the bucket and the table", flags: "--region REGION, AWS_REGION, or region in the profile of ~/.aws/config"},
	CounterBack: {words: "the counter has gone back: it is below that number, and a fresh token does not help. " +
		"Raise it above every number that it issued; name each place that the scope writes to",
		command: Command.reconcile, flags: reconcileFlagsText},
	Stage:    {words: "send the stream again, staged", command: func(cmd Command, _ guard.Cure) []string { return cmd.with(nil, "--stage") }},
	Upload:   {words: "to upload, use put", command: Command.asUpload},
	Download: {words: "to download, use get", flags: "s3fence get URL FILE", command: Command.asDownload},
	SkipLinks: {words: "remove the link, or skip all symbolic links", command: func(cmd Command, _ guard.Cure) []string {
		if !cmd.many() { // a published set would lose the files behind the other links
			return nil
		}
		// A run can't be resumed with another selection of files.
		return cmd.retry([]string{"follow-symlinks", "no-follow-symlinks", "resume"}, "--no-follow-symlinks")
	}},
	RealCredentials: {words: "s3fence talks to the store directly, but this run's credentials work only at its endpoint",
		flags: "start s3fence run without --only-s3"},
	NameIssuer: {words: "check that DynamoDB is reachable; if init created the counter elsewhere, name that place",
		flags: "--issuer URL, --dynamodb-endpoint-url URL or AWS_ENDPOINT_URL_DYNAMODB"},
	WriterScope: {
		words: "name the scopes that the writer takes tokens from, such as the URL that it runs with",
		flags: "--scope SCOPE",
		command: func(cmd Command, _ guard.Cure) []string {
			if _, prefix, _ := s3text.ParseURL(cmd.target()); prefix == "" {
				return nil
			}
			return cmd.with(nil, "--scope", cmd.target())
		},
	},
	Admin:     {words: "name the administrator's role or user", flags: "--admin-arn ARN, as aws iam get-role or get-user prints it, with its path"},
	TableARN:  {words: "to include it, name both", flags: "--region REGION --account ACCOUNT"},
	StartAnew: {words: "to start over, stop serve and every program that writes through it, and remove this directory", flags: "FILE.tokens"},
	TokenFile: {words: "that is a file; to read the token from it, put @ before its name", flags: "@FILE", command: Command.tokenFromFile},
	SeveralFiles: {
		words:   "to upload several files under one token, name their directory and select them",
		flags:   "put -r --include GLOB DIR URL",
		command: Command.asFolderUpload,
	},
	LeaveShared: {
		words:   "that prefix was written in a shared scope; see what ending the whole scope would do, under the --root that its writers use",
		command: Command.leaveShared,
	},
	WhichBucket: {words: "URL scopes need no table: name their bucket", flags: "s3fence status s3://BUCKET"},
	Help: {words: "see the command's arguments and examples", command: func(cmd Command, _ guard.Cure) []string {
		return append([]string{"help"}, cmd.path()...)
	}},
}

// Kinds returns the kinds of fix that have a hint.
func Kinds() []guard.CureKind { return slices.Sorted(maps.Keys(templates)) }

const (
	reconcileFlagsText = "s3fence token reconcile --scope SCOPE --scan s3://BUCKET/PREFIX"
	initExclusiveText  = "s3fence init --scope SCOPE --exclusive s3://BUCKET/PREFIX"
)

// aboutToken lists the flags that select the token and identify the write under it.
var aboutToken = []string{"token", "scope", "number", "sequence", "write-id"}

// WalkFlags lists the flags that select the files of a directory.
var WalkFlags = []string{"include", "exclude", "exclude-from", "follow-symlinks", "no-follow-symlinks"}

// ForClient formats a fix for a gateway's client. It is never a command: the client must not see the
// arguments of this process.
func ForClient(c guard.Cure) string {
	if c.Kind == guard.CureOwnPrefix {
		return correctKey
	}
	if c.Kind == guard.CureTakeOver {
		return withFlags(c.String(), "see --from-issuer in s3fence help adopt")
	}
	text := withFlags(c.String(), strings.Replace(templates[c.Kind].flags, "--scope SCOPE", "--scope "+cmp.Or(c.Scope, "SCOPE"), 1))
	if c.Kind == guard.CureAdoptOnWrite {
		text += "; " + waitAfterAdoption + "; " + anyExclusive
	}
	return text
}

const correctKey = "correct the key or the scope; only a named scope can own several prefixes (see s3fence help init)"

// Outside tells a gateway's client what its exclusive scope owns. It uses only the correction from steps, since
// their commands need the arguments of this process.
func Outside(owns []string, steps []scope.Step) string {
	return "it owns only " + strings.Join(owns, ", ") + "; " + cmp.Or(scope.Correction(steps), correctKey)
}

// retestCommand returns the command that tests the store again, and saves its profile where this command
// has looked for it.
func (cmd Command) retestCommand(c guard.Cure) []string {
	if c.Root != "" && len(cmd.given("root")) == 0 { // the home of an exclusive scope
		return cmd.other("doctor", "--save", "--root", c.Root, c.URL)
	}
	return cmd.other("doctor", "--save", c.URL)
}
