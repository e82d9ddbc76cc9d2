package owner

import (
	"strings"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/scope"
)

// The fixes for an owner's errors. Package advice has their words.
const (
	CureCorrectKey    engine.CureKind = "correct-key"
	CurePathStyle     engine.CureKind = "path-style" // URL, with its bucket
	CureOneFile       engine.CureKind = "one-file"
	CureCheckNumbered engine.CureKind = "check-numbered"
	CureMakeNumbered  engine.CureKind = "make-numbered"
	cureHoldersRoot   engine.CureKind = "holders-root"
	CureWaitOnce      engine.CureKind = "wait-once"
)

// Scope returns the owner's scope, or nil for a nil Owner.
func (o *Owner) Scope() *Scope {
	if o == nil {
		return nil
	}
	return o.scope
}

// CureOutside returns the fix for a write to the URL outside, which is under none of the prefixes in owns. s may be nil.
func (s *Scope) CureOutside(owns []string, outside string) engine.Cure {
	for _, url := range owns { // a client with virtual-hosted addressing sends only the key, whose first segment looks like a bucket
		top := scopename.Top(url)
		if whole := top + strings.TrimPrefix(outside, "s3://"); url != top && scopename.Top(outside) != top && strings.HasPrefix(whole, url) {
			return engine.Cure{Kind: CurePathStyle, URL: whole}
		}
	}
	parent := outside[:strings.LastIndex(outside, "/")+1]
	if parent != scopename.Top(outside) && scope.Ownable(parent) != nil {
		return engine.Cure{Kind: scope.CureUnownable}
	}
	if s != nil && s.prefix.file {
		return engine.Cure{Kind: CureOneFile}
	}
	return engine.Cure{Kind: CureCorrectKey}
}
