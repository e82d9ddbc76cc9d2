package supervise

import (
	"context"
	"slices"
	"strings"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
)

const unbufferedVariable = "PYTHONUNBUFFERED"

// warnIfUnbuffered warns of the output that a suspended job may lose. SIGSTOP ends a blocked write to a
// pipe after part of the data, and unbuffered Python discards the rest without an error. Removing the
// variable would avoid that, but would reorder the output of scripts that rely on it.
func (j *job) warnIfUnbuffered(ctx context.Context) {
	if !slices.ContainsFunc(j.process.settingsOf(unbufferedVariable), disablesBuffering) {
		return
	}
	console.WarnOfLoss(ctx, j.Log, "the command was suspended with "+unbufferedVariable+" set, so Python may have dropped part of a write to a pipe: "+
		"check the output; to avoid this, unset the variable or use a longer --ttl", "suspended_since", j.since)
}

// disablesBuffering reports whether setting, of the form NAME=VALUE, makes Python unbuffered.
func disablesBuffering(setting string) bool {
	value, ok := strings.CutPrefix(setting, unbufferedVariable+"=")
	return ok && value != "" && value != "0"
}
