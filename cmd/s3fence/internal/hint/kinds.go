package hint

import "github.com/s3fence/s3fence/internal/engine"

// Fixes for errors that are specific to the command line. Package advice has their words.
const (
	AllowEmpty       engine.CureKind = "allow-empty"
	AllowEmptySource engine.CureKind = "allow-empty-source"
	NoWildcard       engine.CureKind = "no-wildcard"
	Compare          engine.CureKind = "compare"
	awaitWriter      engine.CureKind = "await-writer"
	liveLog          engine.CureKind = "live-log"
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
	EndedRun         engine.CureKind = "ended-run"
	Help             engine.CureKind = "help"
	TakeTurns        engine.CureKind = "take-turns"
	ScopePerFile     engine.CureKind = "scope-per-file"
)

// Fixes for the habits of other tools, and for typing mistakes.
const (
	AddSlash      engine.CureKind = "add-slash"
	NeedNoLeave   engine.CureKind = "need-no-leave"
	WholeLine     engine.CureKind = "whole-line"
	FileScope     engine.CureKind = "file-scope"
	copyDirectory engine.CureKind = "copy-directory"
	copyPrefix    engine.CureKind = "copy-prefix"
	deletePrefix  engine.CureKind = "delete-prefix"
	outnumber     engine.CureKind = "outnumber"
	listScopes    engine.CureKind = "list-scopes"
	checkRoot     engine.CureKind = "check-root"
	checkEndpoint engine.CureKind = "check-endpoint"
)

// Fixes that repeat a write in another scope. [Command.scopeFlags] turns their facts into flags.
const (
	meantScope       engine.CureKind = "meant-scope"
	joinWorkers      engine.CureKind = "next-owner/workers"
	meantNamesake    engine.CureKind = "meant-namesake"
	earlierWriter    engine.CureKind = "earlier-writer"
	nextOwner        engine.CureKind = "next-owner"
	asPipeline       engine.CureKind = "as-pipeline"
	namesakePipeline engine.CureKind = "as-pipeline/namesake"
	lastBuild        engine.CureKind = "last-build"
	newPipeline      engine.CureKind = "new-pipeline"
	newPrefixScope   engine.CureKind = "new-prefix-scope"
	newFileScope     engine.CureKind = "new-file-scope"
)

// Other wordings of a fix, and the lines that follow one.
const (
	adoptAll           engine.CureKind = "adopt/all"
	overwrite          engine.CureKind = "adopt/overwrite"
	waitOnAdoption     engine.CureKind = "wait-on-adoption"
	waitAfterAdoption  engine.CureKind = "wait-after-adoption"
	adoptInGateway     engine.CureKind = "adopt-on-write/client"
	renumber           engine.CureKind = "rebuild-fence/numbered"
	renumberShared     engine.CureKind = "rebuild-fence/shared"
	avoidWaits         engine.CureKind = "see-conversion/waits"
	ownBothKeys        engine.CureKind = "own-both-keys"
	policyOfEitherKind engine.CureKind = "policy/either-kind"
	policyOfName       engine.CureKind = "policy/named"
	excludeLog         engine.CureKind = "live-log/many"
	thenRepeat         engine.CureKind = "then"
	thenCompare        engine.CureKind = "then/compare"
)

// The fixes for a sync that is refused or has kept objects, for a status that may not list, and for a Worker that has run out of time.
const (
	OneScope     engine.CureKind = "one-scope"
	ExcludeKept  engine.CureKind = "exclude-kept"
	uploadOnly   engine.CureKind = "upload-only"
	syncNewScope engine.CureKind = "sync-new-scope"
	adoptKept    engine.CureKind = "adopt-kept"
	takeOverKept engine.CureKind = "take-over-kept"
	deleteKept   engine.CureKind = "delete-kept"
	raiseTimeout engine.CureKind = "raise-timeout"
)
