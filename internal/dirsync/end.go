package dirsync

import (
	"errors"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/state"
)

// EndOptions describe how a run with a journal has ended.
type EndOptions struct {
	// Err is nil if the run has written every file. Otherwise it wraps the run's errors.
	Err error
	// TokenGiven reports whether [BeginOptions.Token] was set, so that the next run won't take
	// another token.
	TokenGiven bool
	// DryRun leaves the journal as it is.
	DryRun bool
}

// End closes the journal that [Begin] returned, which may be nil. A run that failed can be continued,
// unless its token was refused as stale or replayed. That token would be refused again, so the run is
// abandoned, and the next one takes a fresh token and writes all files again.
func End(j *state.Journal, e EndOptions) (abandoned bool, err error) {
	if j == nil {
		return false, nil
	}
	refused := errors.Is(e.Err, engine.ErrStale) || errors.Is(e.Err, engine.ErrReplayed)
	abandoned = refused && !e.TokenGiven
	if unfinished := e.Err != nil && !abandoned; unfinished || e.DryRun {
		return false, j.Close()
	}
	return abandoned, j.Finish()
}
