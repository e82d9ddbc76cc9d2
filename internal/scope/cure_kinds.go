package scope

import "github.com/s3fence/s3fence/internal/engine"

// The fixes for the first use of a URL. Package advice has their words. A comment names the facts of a fix. Where a
// fix creates a scope, its Issuer says whether that is numbered.
const (
	CureOwnBucket engine.CureKind = "own-bucket" // URL
	CureOwnFile   engine.CureKind = "own-file"   // URL
	CureMakeNamed engine.CureKind = "make-named" // URL
	CureStartOver engine.CureKind = "start-over" // URL
)

// The fixes for a prefix that another scope overlaps. Scope is that scope as a user passes it, and Root is set if it is
// not the user's.
const (
	CureJoinScope    engine.CureKind = "join-scope"    // Scope, Root, and URL if its prefix is not the user's
	CureAsPipeline   engine.CureKind = "as-pipeline"   // Scope, Root
	CureInnerURL     engine.CureKind = "inner-url"     // URL
	CureAvoidWorkers engine.CureKind = "avoid-workers" // URL
	CureSplitScope   engine.CureKind = "split-scope"   // Scope, Root, URL
	CureEndScope     engine.CureKind = "end-scope"     // Scope, Root, URL
)

// The fixes for a job that has a number and should have none, or the reverse.
const (
	CureAsBuild    engine.CureKind = "as-build"    // Issuer and Fence of the last build
	CureDropNumber engine.CureKind = "drop-number" // Scope
)

// The fixes for a scope that has lost some of its state.
const (
	CureRebuildOther engine.CureKind = "rebuild-other" // Scope, Root, Issuer
	CureEndLost      engine.CureKind = "end-lost"      // URL
	CureRestoreSign  engine.CureKind = "restore-sign"  // URL, Root
)

// The sentences that several places share.
var (
	// Unownable is the fix for a prefix that no scope can own.
	Unownable = engine.Fix("no scope can own that prefix, so check it for an extra slash, or a path segment that is empty, . or ..")

	seeOverlap = engine.Fix("to merge, split or backfill scopes, see docs/troubleshooting.md#it-overlaps")
	seeIssuer  = engine.Fix("to keep the counter at that issuer, see docs/troubleshooting.md#the-given-issuer-is-ignored")
	dropRoot   = engine.Fix("leave out the root, so that the URL can get its own scope")
)
