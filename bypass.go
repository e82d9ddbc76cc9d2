package s3fence

// This file connects an [Owner] to the check for writes that bypass s3fence.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
	"github.com/s3fence/s3fence/internal/owner/inprocess"
	"github.com/s3fence/s3fence/internal/store/s3text"
)

// bypassOptions returns the options of the check in the scope s, or nil if the check is off. given is the scope as it
// was passed to [Own], and budget may be nil.
func (o Options) bypassOptions(ctx context.Context, s *owner.Scope, given string, budget *owner.Budget) *owner.BypassOptions {
	if o.SkipBypassCheck {
		return nil
	}
	meansPrefix := !o.File && (isNamed(s) || strings.HasSuffix(given, "/"))
	return &owner.BypassOptions{
		File: o.File, Budget: budget, Claimed: true, Log: s.Site.Options.Logger,
		Progress: func(listed int64) {
			s.Site.Notef("still checking for writes that bypassed s3fence (objects so far: %d)", listed)
		},
		MayBeHidden: func(_, url string) bool {
			bucket, _, err := s3text.ParseURL(url)
			return err == nil && meansPrefix && s.Site.MayHide(ctx, bucket)
		},
		MayBeFile: func(_, url string) bool { return isNamed(s) && url != given },
	}
}

// namedBypasses is how many objects an error names.
const namedBypasses = 10

// checkBypass returns an error if an object was written without s3fence, or if the check is blocked. If the
// work has failed anyway, it only logs that error.
func (o *Owner) checkBypass(ctx context.Context, failed bool) error {
	lost := o.gateway.Lost()
	if errors.Is(lost, engine.ErrCutOff) { // the remaining time is for the release
		return nil
	}
	warn := func(err error) {
		if err != nil {
			o.site.Options.Logger.WarnContext(ctx, inprocess.Show(err, o.scope).Error(), "scope", o.scope)
		}
	}
	var err error
	found := o.gateway.Bypass.End(ctx, lost != nil, namedBypasses)
	if found.Count > 0 {
		err = fmt.Errorf("written without s3fence (objects: %d): %s; write through the owner's client, because no other S3 client is guarded",
			found.Count, strings.Join(found.URLs, ", "))
	}
	if found.Blocked() {
		err = errors.Join(err, found.Incomplete())
	} else {
		warn(found.Incomplete())
	}
	if failed || lost != nil {
		warn(err)
		return nil //nolint:nilerr // the caller already has an error for the work
	}
	return inprocess.Show(err, o.scope)
}
