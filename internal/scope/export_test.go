package scope

import (
	"context"

	"github.com/s3fence/s3fence/internal/base/scopename"
	"github.com/s3fence/s3fence/internal/engine"
)

// CheckLostOverlaps is the check that [Init] makes before it gives a URL a scope.
func CheckLostOverlaps(ctx context.Context, g *engine.Guard, url string) error {
	return (&Scope{Name: scopename.Of(url), URL: url}).checkLostOverlaps(ctx, g)
}

// Follows reports whether [Find] has met a scope that was left, which [Init] tells its user.
func (s *Scope) Follows() bool { return s.follows }

// Each calls a function for many items at a time.
var Each = each[int]
