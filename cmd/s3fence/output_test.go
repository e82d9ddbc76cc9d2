package main

import (
	"strings"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
)

// Without a terminal, a wait gets one line.
func TestWaitingLine(t *testing.T) {
	var plain strings.Builder
	con := &streams{stderr: &plain}
	con.waiting(engine.Waiting{URL: "s3://b/k", For: 451 * time.Second, Why: "the object had identical content a few minutes ago"})
	const want = "s3fence: s3://b/k: the object had identical content a few minutes ago: waiting up to 7m31s, until every older request has expired (--no-wait refuses instead)\n"
	if plain.String() != want {
		t.Errorf("%q, want %q", plain.String(), want)
	}
}
