package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// mostHints bounds the lines of one kind of cure, where each object has one of its own.
// What settles an outcome is always printed: nothing else does.
const mostHints = 5

// A hintList holds what can be done about one error, or about those of many objects:
// each line once.
type hintList struct {
	kinds  []guard.CureKind // in the order of the first of each
	lines  map[guard.CureKind][]string
	more   map[guard.CureKind]int // lines that are left out
	then   []string
	advice []string // from s3store.Cause

	// What one command does for all objects: the highest sequence, and the scopes that
	// the objects are of.
	sequence guard.Cure
	scopes   []guard.Cure
}

// addError adds the cures of err or, if it has none, those of the store's error behind it.
func (l *hintList) addError(h here, err error) {
	cures := h.a.curesOf(err)
	if c, ok := errors.AsType[*s3store.Cause](err); ok && len(cures) == 0 {
		cures = c.Cures
		for _, line := range c.Advice {
			if len(l.advice) < mostHints && !slices.Contains(l.advice, line) {
				l.advice = append(l.advice, line)
			}
		}
	}
	l.add(h, cures)
}

// add takes in the cures of one error.
func (l *hintList) add(h here, cures []guard.Cure) {
	for _, c := range cures {
		if !slices.Contains(l.kinds, c.Kind) {
			l.kinds = append(l.kinds, c.Kind)
		}
		switch {
		case h.many() && c.Kind == guard.CureSequence:
			if c.Fence.Compare(l.sequence.Fence) > 0 {
				l.sequence = c
			}
		case h.many() && c.Kind == guard.CureOwnScope:
			if !slices.Contains(l.scopes, c) {
				l.scopes = append(l.scopes, c)
			}
		default:
			l.line(h, c)
		}
	}
}

func (l *hintList) line(h here, c guard.Cure) {
	line, then := h.hint(c)
	if line != "" && !slices.Contains(l.lines[c.Kind], line) {
		if l.lines == nil {
			l.lines, l.more = make(map[guard.CureKind][]string), make(map[guard.CureKind]int)
		}
		if len(l.lines[c.Kind]) < mostHints || c.Kind == guard.CureRunAgain {
			l.lines[c.Kind] = append(l.lines[c.Kind], line)
		} else {
			l.more[c.Kind]++
		}
	}
	if then != "" && !slices.Contains(l.then, then) {
		l.then = append(l.then, then)
	}
}

// print prints the hints. sent says that the command has written some objects: then what
// it was called with is right for them.
func (l *hintList) print(h here, sent bool) {
	if l.sequence.Kind != "" {
		l.line(h, l.sequence)
	}
	if len(l.scopes) == 1 && !sent {
		l.line(h, l.scopes[0])
	}
	for _, kind := range l.kinds {
		for _, line := range l.lines[kind] {
			h.a.printHint(line)
		}
		if n := l.more[kind]; n > 0 {
			fmt.Fprintf(h.a.stderr, "s3fence: and %d more hints like the last one, for other objects\n", n)
		}
	}
	for _, line := range slices.Concat(l.then, l.advice) {
		h.a.printHint(line)
	}
}

func (a *app) printHint(line string) {
	fmt.Fprintf(a.stderr, "s3fence: hint: %s\n", printable(oneLine(line)))
}

// peekTimeout bounds the look at the counter that a hint is made of.
const peekTimeout = 5 * time.Second

// counterBack reports whether held has a number that the counter can't have given since
// this command took its token there: the counter has gone back, and no fresh token helps.
func (a *app) counterBack(held *guard.Record) bool {
	tok := a.taken
	switch {
	case held == nil || tok.IsZero() || held.Issuer != tok.Issuer() || held.Scope != tok.Scope() || held.Number < tok.Number():
		return false
	case held.Number == tok.Number(): // given twice
		return true
	case held.Number <= a.counterAt: // taken meanwhile
		return false
	case a.wentBack || a.takenFrom == nil:
		return a.wentBack
	}
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	id, last, err := a.takenFrom.Peek(ctx, tok.Scope())
	if err != nil {
		a.log.DebugContext(ctx, "the counter was not looked at", "scope", tok.Scope(), "error", err)
		a.takenFrom = nil
		return false
	}
	a.counterAt = last
	a.wentBack = id == tok.Issuer() && held.Number > last
	return a.wentBack
}
