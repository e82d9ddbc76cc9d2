package scope

import "github.com/s3fence/s3fence/internal/engine"

// The fixes for the first use of a URL, and for the creation of a scope. Package advice has their words. A comment
// names the facts of a fix. Where a fix creates a scope, its Issuer says whether that is numbered.
const (
	CureAddPrefix       engine.CureKind = "add-prefix" // URL, if that overlaps
	CureOwnBucket       engine.CureKind = "own-bucket" // URL
	CureUnownable       engine.CureKind = "unownable"
	CureUsePrefix       engine.CureKind = "use-prefix"
	CureUseParent       engine.CureKind = "use-parent" // URL
	CureOwnFile         engine.CureKind = "own-file"   // URL
	CureDropRoot        engine.CureKind = "drop-root"
	CureMakeNamed       engine.CureKind = "make-named" // URL
	CureOtherName       engine.CureKind = "other-name" // Bucket, and Root for its fences
	CureStartOver       engine.CureKind = "start-over" // URL
	CureSeeEarlierScope engine.CureKind = "see-earlier-scope"
	CureRestartNumbers  engine.CureKind = "restart-numbers" // URL
	CureSeeLeft         engine.CureKind = "see-left"
	CureSeeConversion   engine.CureKind = "see-conversion"
	CureSeeIssuer       engine.CureKind = "see-issuer"
	CureDropIssuer      engine.CureKind = "drop-issuer"
	CureRenameScope     engine.CureKind = "rename-scope"
	CureListPrefixes    engine.CureKind = "list-prefixes"
	CureUseShared       engine.CureKind = "use-shared" // Scope
	CureConvert         engine.CureKind = "convert"    // Scope, URL
)

// The fixes for a prefix that another scope overlaps. Scope is that scope as a user passes it, and Root is set if it is
// not the user's.
const (
	CureJoinScope       engine.CureKind = "join-scope"              // Scope, Root, and URL if its prefix is not the user's
	CureInnerURL        engine.CureKind = "inner-url"               // URL
	CureDisjointPrefix  engine.CureKind = "disjoint-prefix"         // URL
	CureAvoidWorkers    engine.CureKind = "disjoint-prefix/workers" // URL
	CureSeeOverlap      engine.CureKind = "see-overlap"
	CureSeeEnvironments engine.CureKind = "see-environments"
	CureAwaitLeft       engine.CureKind = "await-left" // Scope, Root, URL
	CureEndScope        engine.CureKind = "end-scope"  // Scope, Root, URL
)

// The fixes for a job that has a number and should have none, or the reverse.
const (
	CureAsBuild      engine.CureKind = "as-build"    // Issuer and Fence of the last build
	CureDropNumber   engine.CureKind = "drop-number" // Scope
	CureSeeOtherKind engine.CureKind = "see-other-kind"
)

// The fixes for a scope that has lost some of its state.
const (
	CureRebuildURL   engine.CureKind = "rebuild-url"   // Scope, Root, Issuer
	CureRebuildNamed engine.CureKind = "rebuild-named" // Scope, Root, Issuer
	CureClaimAgain   engine.CureKind = "claim-again"
	CureWasShared    engine.CureKind = "was-shared"
	CureGuardCopies  engine.CureKind = "guard-copies"
	CureAdoptCopy    engine.CureKind = "adopt-copy"   // Issuer
	CureRaiseFence   engine.CureKind = "raise-fence"  // Issuer, Fence
	CureEndLost      engine.CureKind = "end-lost"     // URL
	CureRestoreSign  engine.CureKind = "restore-sign" // URL, Root
	CureEmptyTable   engine.CureKind = "empty-table"  // Table
	CureNameTable    engine.CureKind = "name-table"
	CureRemoveObject engine.CureKind = "remove-object" // URL
)

// The fixes for an administrator's command that lacks an argument, or has one too many.
const (
	CureAddNumbered  engine.CureKind = "add-numbered"
	CureDropPrefixes engine.CureKind = "drop-prefixes"
	CureNameBucket   engine.CureKind = "name-bucket"
	CureRaiseNumber  engine.CureKind = "raise-number"
	CureWasExclusive engine.CureKind = "was-exclusive"
	CureLeaveByName  engine.CureKind = "leave-by-name"
	CureRepairOne    engine.CureKind = "repair-one"
)
