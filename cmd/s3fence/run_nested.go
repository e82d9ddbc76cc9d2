package main

import (
	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/owner"
)

// surroundingRuns returns the runs around the command, also in a container that was given only the
// token and the sequence file of its run.
func (set *settings) surroundingRuns() owner.Runs {
	if len(set.env.runs) == 0 && set.env.sequence != "" {
		return owner.Runs{set.given.token.variable: {set.env.sequence}}
	}
	return set.env.runs
}

// A joinedRun is the surrounding run of the command's scope.
type joinedRun struct {
	token    engine.Token // zero if there is no such run
	sequence string       // the run's file
	// overrides is set if these take the place of S3FENCE_TOKEN and S3FENCE_SEQUENCE, which are the innermost run's.
	overrides bool
}

// findRun returns the surrounding run of the command's scope, whose token and sequence the command
// uses. A new token would put a run that was fenced out ahead of the new owner.
func (set *settings) findRun() (j joinedRun) {
	scope := set.ownScope()
	given := set.given.token
	if given.fromFlag {
		return j
	}
	if tok, err := engine.ParseToken(given.value); err == nil && !scope.fromFlag && tok.Scope() != scope.value {
		return j // the environment's token takes precedence, and is of another scope
	}
	run := set.surroundingRuns().Of(scope.value)
	return joinedRun{run.Token, run.Sequence, !run.Token.IsZero() && (given.value == "" || scope.fromFlag)}
}

// ownToken returns the command's token: that of the run which it has joined, or else the one that was given.
func (set *settings) ownToken() setting {
	if text := set.joined.token.String(); set.joined.overrides {
		return setting{value: text, variable: text}
	}
	return set.given.token
}

// sequenceFile returns the file that counts the writes of a run under [settings.ownToken], or "".
func (set *settings) sequenceFile() string {
	if set.joined.overrides {
		return set.joined.sequence
	}
	return set.env.sequence
}

// inRunOf reports whether a run of the scope has started this command.
func (set *settings) inRunOf(name string) bool {
	return !set.env.runs.Of(name).Token.IsZero() || set.joined.token.Scope() == name
}
