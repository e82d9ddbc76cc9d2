package hint

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/traits"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
	"github.com/s3fence/s3fence/internal/store/s3text"
	"github.com/s3fence/s3fence/internal/storetest/storeprofile"
)

// Fixes for errors that are specific to the command line.
const (
	AllowEmpty       engine.CureKind = "allow-empty"
	AllowEmptySource engine.CureKind = "allow-empty-source"
	NoWildcard       engine.CureKind = "no-wildcard"
	Compare          engine.CureKind = "compare"
	ShowDeletions    engine.CureKind = "show-deletions"
	MoreDeletions    engine.CureKind = "more-deletions"
	ResumePublish    engine.CureKind = "resume-publish"
	LeaveProbe       engine.CureKind = "leave-probe"
	ProveHere        engine.CureKind = "prove-here"
	Save             engine.CureKind = "save"
	CountInBucket    engine.CureKind = "count-in-bucket"
	NarrowScan       engine.CureKind = "narrow-scan"
	Scan             engine.CureKind = "scan"
	Region           engine.CureKind = "region"
	CounterBack      engine.CureKind = "counter-back"
	Stage            engine.CureKind = "stage"
	Upload           engine.CureKind = "upload"
	Download         engine.CureKind = "download"
	SkipLinks        engine.CureKind = "skip-links"
	RealCredentials  engine.CureKind = "real-credentials"
	NameIssuer       engine.CureKind = "name-issuer"
	WriterScope      engine.CureKind = "writer-scope"
	Admin            engine.CureKind = "admin"
	TableARN         engine.CureKind = "table-arn"
	StartAnew        engine.CureKind = "start-anew"
	TokenFile        engine.CureKind = "token-file"
	SeveralFiles     engine.CureKind = "several-files"
	LeaveShared      engine.CureKind = "leave-shared"
	WhichBucket      engine.CureKind = "which-bucket"
	Help             engine.CureKind = "help"
	TakeTurns        engine.CureKind = "take-turns"
	ScopePerFile     engine.CureKind = "scope-per-file"
)

// A hintTemplate is the command-line form of a fix.
type hintTemplate struct {
	// words introduce the command or the flags with a purpose or a condition. By default, the purpose is the fix's
	// text. Braces mark a field of the fix.
	words string
	// command returns the arguments after the program name, or nil if no command applies.
	// In that case words are printed followed by flags; if flags is empty, nothing is
	// printed.
	command func(cmd Command, c engine.Cure) []string
	// flags ends the sentence with the settings whose values only the user knows. A template without a command
	// is advice.
	flags string
	// then is a second command to run after the first.
	then func(cmd Command) (words string, args []string)
	// omitted means that the fix is never printed.
	omitted bool
}

const advice = "" // marks a template whose hint is the fix's text alone

// wordsOf returns the words with which the hint for c begins.
func wordsOf(c engine.Cure) string {
	t := templates[c.Kind]
	switch {
	case t.words != "":
		return strings.NewReplacer("{scope}", c.Scope, "{url}", c.URL, "{table}", c.Table).Replace(t.words)
	case t.command == nil && t.flags == advice:
		return c.String()
	}
	return "to " + c.String()
}

// templates is the table of all hints. TestEveryHintIsRun requires a test that runs each.
var templates = map[engine.CureKind]hintTemplate{
	engine.CureStop:        {flags: advice},
	engine.CureFreshToken:  {omitted: true}, // the same command with a new token would overwrite the newer data
	engine.CureWritten:     {flags: advice},
	engine.CureSequence:    {words: "to write the key again with the same token", command: Command.nextSequence},
	engine.CureSameWriteID: {words: "if this is a retry of the stored write", command: Command.sameWriteID},
	engine.CureRunAgain:    {words: "to repeat the write, which is safe even if it was applied", command: Command.runAgain},
	engine.CureGiveToken:   {words: "if you already have a token", flags: "pass it with --token"},
	engine.CureTakeToken:   {words: "to take a new token", flags: "pass --scope with the URL of the job's prefix, or with a scope's name"},
	engine.CureAdopt: {
		words: "to adopt the object, which keeps its content", flags: "s3fence adopt --scope SCOPE URL", then: Command.afterAdoption,
		command: func(cmd Command, c engine.Cure) []string { return cmd.adopt(c) },
	},
	engine.CureRecover: {flags: "s3fence adopt --recover --scope SCOPE URL", then: Command.afterAdoption, command: func(cmd Command, c engine.Cure) []string {
		return cmd.adopt(c, "--recover")
	}},
	engine.CureTakeOver: {
		words: "to move the object to your scope permanently, if its old scope will never write it again", then: Command.afterAdoption,
		command: func(cmd Command, c engine.Cure) []string { return cmd.adopt(c, "--from-issuer", c.Issuer.String()) },
	},
	engine.CureAudit: {flags: "s3fence audit URL", command: func(cmd Command, c engine.Cure) []string {
		return cmd.other("audit", c.URL)
	}},
	engine.CureStripRecord: {flags: advice},
	engine.CureOwnScope:    {words: "to write the object in its own scope ({scope})", command: Command.underOwnScope, flags: "start s3fence run or serve with that --scope"},
	engine.CureOwnCounter:  {flags: "pass it with --issuer"},
	engine.CureUndo:        {flags: advice},
	engine.CureReadAgain:   {flags: advice},

	engine.CureEncrypt: {flags: "make it the bucket's default encryption", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"sse", "sse-kms-key-id"}, "--sse", "aws:kms")
	}},
	engine.CureGiveKMS:     {flags: advice},
	engine.CureUniqueETags: {flags: advice},
	engine.CureNewKey:      {flags: advice},
	engine.CureAcceptRepeatable: {command: func(cmd Command, _ engine.Cure) []string {
		if cmd.changed("if-absent") { // the two are mutually exclusive
			return nil
		}
		return cmd.retry([]string{"strict-etag"}, "--accept-repeatable-etag")
	}},
	engine.CureNotStrict: {command: func(cmd Command, _ engine.Cure) []string { return cmd.retry([]string{"strict-etag"}) }},
	// Without the time, so that many objects share one hint.
	engine.CureWriteLater: {words: "to let the write wait", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"no-wait"})
	}},
	engine.CureOnePart: {flags: advice},
	engine.CureProve: {flags: "s3fence init s3://BUCKET", command: func(cmd Command, c engine.Cure) []string {
		if cmd.Traits.Scope == traits.Inspects { // it may be about a scope that was left, which init would replace
			return cmd.retestCommand(c)
		}
		args := cmd.given("scope")
		if cmd.changed("number") { // or init would look for an issuer, and give a new scope a counter
			args = append(args, "--numbered")
		}
		return cmd.other("init", append(args, c.URL)...)
	}},
	ProveHere: {
		words: "if this is the same store under another name (never write to a replica, which would have a second owner)",
		flags: retestText, command: Command.retestCommand,
	},
	engine.CureOtherStore: {words: "to test the store again after you have repaired it or its proxy", flags: retestText, command: Command.retestCommand},
	engine.CureVouch:      {command: func(cmd Command, _ engine.Cure) []string { return cmd.with(nil, "--no-proof") }},

	engine.CureReconcile:        reconciling("to raise the counter above every token in use"),
	engine.CureReconcileGone:    reconciling("to rebuild the counter, if no issuer has it any more"),
	engine.CureReconcileNew:     reconciling("to restore the original counter, if it is gone for good"),
	engine.CureReconcileID:      reconciling("to restore the counter's issuer id from the objects"),
	engine.CureReconcileDeleted: reconciling("to rebuild the counter after you have deleted {url} with another S3 tool"),
	CounterBack:                 reconciling("the counter was rolled back, so a new token won't help; to repair it"),
	engine.CureRestoreCounter:   {flags: advice},
	engine.CureRemoveMarker:     {flags: advice},
	engine.CureRemoveCounter:    {flags: advice},
	engine.CureMakeScope:        {words: "if scope {scope} is new", flags: initExclusiveText, command: Command.makeScope},
	engine.CureMakeTable:        {words: "if no Region has the table {table}", command: Command.makeTable, flags: "unset S3FENCE_SCOPE and run s3fence init"},
	engine.CureOtherIssuer:      {words: "if the counter is in another table or Region", flags: "pass the table's name or ARN as --issuer dynamodb://TABLE"},
	engine.CureOtherTable:       {flags: "pass --issuer dynamodb://TABLE"},
	engine.CureOneRegion:        {flags: advice},
	engine.CureOtherScope:       {flags: "pass its name with --scope"},
	engine.CureEndpoint:         {words: "if DynamoDB has its own endpoint", flags: "pass --dynamodb-endpoint-url or set AWS_ENDPOINT_URL_DYNAMODB"},
	engine.CureCountInStore:     {words: "if the scope keeps its counter in a bucket", flags: "pass --issuer s3://BUCKET/PREFIX"},
	engine.CureNewerVersion:     {flags: advice},

	engine.CureWait: {command: func(cmd Command, _ engine.Cure) []string { return cmd.with([]string{"wait"}, "--wait", "1h") }},
	engine.CureWatch: {command: func(cmd Command, c engine.Cure) []string {
		return cmd.other("lease show", "--scope", c.Scope, "--watch")
	}},
	engine.CureOwnerLives: {words: "the owner is still renewing the lease; to stop it if it hangs", command: func(cmd Command, c engine.Cure) []string {
		return cmd.other("lease break", "--scope", c.Scope)
	}},
	engine.CureNewLease: {command: func(cmd Command, _ engine.Cure) []string {
		if cmd.Traits.Hosts == traits.Clients { // its programs are still running, and would get the new token
			return nil
		}
		return cmd.rerun(nil)
	}},
	engine.CureDropLease: {flags: advice},

	engine.CureMakeExclusive: {flags: initExclusiveText},
	engine.CureOwnPrefix:     {words: "if the job must write under several prefixes", flags: "see docs/troubleshooting.md#owns-only"},
	engine.CureScopeRoot:     {command: func(cmd Command, c engine.Cure) []string { return cmd.rerun([]string{"root"}, "--root", c.Root) }},
	engine.CureRebuildFence: {
		words: "to rebuild the fence" + afterRebuild, flags: "s3fence token reconcile --scope SCOPE",
		command: func(cmd Command, c engine.Cure) []string { return cmd.other("token reconcile", "--scope", c.Scope) },
	},
	// Without the time, which the error names.
	engine.CureWaitQuiet: {words: "to wait until those requests have expired", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"no-wait"})
	}},

	engine.CureBucketRegion: {command: func(cmd Command, c engine.Cure) []string {
		return cmd.with([]string{"region"}, "--region", c.Region)
	}},
	engine.CureVirtualHost: {command: func(cmd Command, _ engine.Cure) []string {
		return cmd.with([]string{"addressing"}, "--addressing", "virtual")
	}},
	engine.CureTrust: {flags: "pass --ca-bundle FILE or set AWS_CA_BUNDLE"},
	engine.CureWriteHeaders: {
		words: "if a bucket policy requires an encryption or ACL header",
		flags: "pass --write-headers with sse=AES256, sse=aws:kms,sse-kms-key-id=KEY or acl=bucket-owner-full-control",
	},
	engine.CureCredentials: {flags: "pass --profile NAME, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"},

	engine.CureServe: {
		words: "to write there",
		flags: "pass that URL to s3fence serve, or to run with --guard-bucket (--read-bucket allows only reads)",
	},
	engine.CureAdoptOnWrite: {
		words: "to write a key whose object has expired",
		flags: "use put --adopt, or first delete the key with an S3 client under run --guard-s3 --adopt",
	},
	engine.CureAllowBucketChanges: {flags: "start s3fence run or serve with --allow-bucket-changes"},

	engine.CurePublish:      {flags: advice},
	engine.CureFreshWriteID: {command: Command.nextSequence},

	AllowEmpty: {words: "if the object should be empty", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.with(nil, "--allow-empty")
	}},
	AllowEmptySource: {words: "if the source should be empty (with --delete, this empties the destination)", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.with(nil, "--allow-empty-source")
	}},
	NoWildcard: {words: "a URL has no wildcards; to select files", flags: "pass their prefix and --include GLOB"},
	Compare: {words: "to compare the files by content, once nothing writes to them", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"checksum", "size-only"}, "--checksum")
	}},
	ShowDeletions: {words: "to see what would be deleted", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"max-delete", "dryrun", "quiet"}, "--dryrun", "--max-delete", strconv.Itoa(cmd.deletions))
	}},
	MoreDeletions: {words: "to delete them all", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.retry([]string{"max-delete"}, "--max-delete", strconv.Itoa(cmd.deletions))
	}},
	ResumePublish: {words: "to continue without uploading the finished files again", command: Command.runAgain},
	LeaveProbe: {
		words:   "to test the store anyway, which leaves about 100 small versions until their retention ends",
		command: func(cmd Command, _ engine.Cure) []string { return cmd.with(nil, "--leave-probe") },
	},
	storeprofile.CureSaveAgain: {words: "another doctor command may have saved its result first; to try again", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.rerun(nil)
	}},
	Save: {words: "the result was not saved; to save it", command: func(cmd Command, _ engine.Cure) []string {
		return cmd.with(nil, "--save")
	}},
	CountInBucket: {words: "to keep the counter in a bucket instead of DynamoDB (later commands need the same --issuer)",
		flags: "pass --issuer s3://BUCKET", command: func(cmd Command, _ engine.Cure) []string {
			bucket, _, err := s3text.ParseURL(cmd.target())
			if err != nil {
				return nil
			}
			return cmd.with([]string{"issuer"}, "--issuer", "s3://"+bucket)
		}},
	NarrowScan: {words: "to skip the objects that have tokens of another counter", flags: "pass a narrower --scan URL or --root"},
	Scan: {words: "to scan the scope's objects" + eachScan, flags: "pass --scan s3://BUCKET/PREFIX", command: func(cmd Command, _ engine.Cure) []string {
		if b := cmd.bucket(); b != "" {
			return cmd.rerun(nil, "--scan", "s3://"+b)
		}
		return nil
	}},
	Region:   {words: "to choose the Region of the bucket and the table", flags: "pass --region or set AWS_REGION"},
	Stage:    {words: "to send the stream again through a staging key", command: func(cmd Command, _ engine.Cure) []string { return cmd.with(nil, "--stage") }},
	Upload:   {words: "to upload a local file", command: Command.asUpload},
	Download: {words: "to download, which replaces an existing file", flags: "s3fence get URL FILE", command: Command.asDownload},
	SkipLinks: {words: "to skip all symbolic links", command: func(cmd Command, _ engine.Cure) []string {
		if !cmd.many() { // a published set would lose the files behind the other links
			return nil
		}
		// A run can't be resumed with another selection of files.
		return cmd.retry([]string{"follow-symlinks", "no-follow-symlinks", "resume"}, "--no-follow-symlinks")
	}},
	RealCredentials: {words: "to let s3fence commands in the job reach the store", flags: "start s3fence run without --only-s3"},
	NameIssuer:      {words: "check that DynamoDB is reachable; if the counter is elsewhere", flags: "pass --issuer or set AWS_ENDPOINT_URL_DYNAMODB"},
	WriterScope: {
		words: "to choose the scope that the writer uses", flags: "pass its URL or name with --scope",
		command: func(cmd Command, _ engine.Cure) []string {
			if _, prefix, _ := s3text.ParseURL(cmd.target()); prefix == "" {
				return nil
			}
			return cmd.with(nil, "--scope", cmd.target())
		},
	},
	Admin:        {words: "to choose the administrator", flags: "pass --admin-arn with the full ARN that aws iam get-role or get-user prints"},
	TableARN:     {words: "to include the table's ARN", flags: "pass --region REGION --account ACCOUNT"},
	StartAnew:    {words: "to start over", flags: "stop serve and every program that writes through it, and remove the directory FILE.tokens"},
	TokenFile:    {words: "to read the token from that file", flags: "put @ before its name", command: Command.tokenFromFile},
	SeveralFiles: {words: "to upload several files", flags: "use put -r --include GLOB DIR URL", command: Command.asFolderUpload},
	LeaveShared: {
		words:   "a shared scope has written there; to end that whole scope permanently (use the --root of its writers)",
		command: Command.leaveShared,
	},
	TakeTurns: {
		words: "if the newer owner writes only other files, to take turns with it (CMD is each job's upload)",
		command: func(cmd Command, c engine.Cure) []string {
			return append(cmd.other("run", "--scope", c.Scope, "--wait", "1h"), job.texts...)
		},
	},
	ScopePerFile: {words: "to upload concurrently, give each file its own scope", flags: "as in docs/troubleshooting.md#stale-token"},
	WhichBucket:  {words: "if your scopes are URLs, which need no table", flags: "s3fence status s3://BUCKET"},
	Help: {words: "to see the arguments and examples", command: func(cmd Command, _ engine.Cure) []string {
		return append([]string{"help"}, cmd.path()...)
	}},
}

// reconciling returns the template of a fix that repairs a counter.
func reconciling(words string) hintTemplate {
	return hintTemplate{words: words + eachScan, command: Command.reconcile, flags: "s3fence token reconcile --scope SCOPE --scan s3://BUCKET/PREFIX"}
}

// Kinds returns the kinds of fix that have a hint.
func Kinds() []engine.CureKind { return slices.Sorted(maps.Keys(templates)) }

const (
	eachScan          = " (add a --scan for every other place that the scope writes to)"
	afterRebuild      = " (the next owner then waits up to 13 minutes)"
	adoptInGateway    = "to overwrite such objects"
	retestText        = "s3fence doctor --save s3://BUCKET"
	initExclusiveText = "s3fence init --scope SCOPE --exclusive s3://BUCKET/PREFIX"
)

// aboutToken lists the flags that select the token and identify the write under it.
var aboutToken = []string{"token", "scope", "number", "sequence", "write-id"}

// WalkFlags lists the flags that select the files of a directory.
var WalkFlags = []string{"include", "exclude", "exclude-from", "follow-symlinks", "no-follow-symlinks"}

// ForClient formats a fix for a gateway's client. It is never a command: the client must not see the
// arguments of this process.
func ForClient(c engine.Cure) string {
	flags := strings.Replace(templates[c.Kind].flags, "--scope SCOPE", "--scope "+cmp.Or(c.Scope, "SCOPE"), 1)
	switch {
	case c.Kind == engine.CureOwnPrefix:
		return scope.CorrectKey
	case c.Kind == engine.CureTakeOver:
		flags = "s3fence adopt --scope " + c.Scope + " --from-issuer " + c.Issuer.String() + " " + s3text.ShellWord(c.URL)
	case c.Kind == engine.CureAdoptOnWrite:
		return adoptInGateway + ", start s3fence run or serve with --adopt; " + waitOnAdoption
	case c.Kind == engine.CureProve, c.Kind == engine.CureOtherStore:
		flags += ", and then restart s3fence run or serve"
	case flags == "":
		return c.String()
	}
	if c.Advice != "" {
		return c.Advice + "; " + withFlags(wordsOf(c), flags)
	}
	return withFlags(wordsOf(c), flags)
}

// Outside tells a gateway's client what its exclusive scope owns. It uses only the correction from steps, since
// their commands need the arguments of this process.
func Outside(owns []string, steps []scope.Step) string {
	return "it owns only " + strings.Join(owns, ", ") + "; " + scope.Correction(steps).String()
}

// retestCommand returns the command that tests the store again, and saves its profile where this command
// has looked for it.
func (cmd Command) retestCommand(c engine.Cure) []string {
	if c.Root != "" && len(cmd.given("root")) == 0 { // the home of an exclusive scope
		return cmd.other("doctor", "--save", "--root", c.Root, c.URL)
	}
	return cmd.other("doctor", "--save", c.URL)
}
