package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/s3store"
)

// maxHints limits the lines per kind of cure when each object has its own. Hints that
// settle an unknown outcome are always printed, because nothing else can settle it.
const maxHints = 5

// A hintList holds the hints for one error or for the errors of many objects, without
// duplicates.
type hintList struct {
	kinds  []guard.CureKind // in order of first appearance
	lines  map[guard.CureKind][]string
	more   map[guard.CureKind]int // lines that are left out
	then   []string
	advice []string // from s3store.Cause

	// Cures that one command applies to all objects: the highest sequence, and the objects'
	// scopes.
	sequence guard.Cure
	scopes   []guard.Cure
}

// addError adds the cures of err or, if it has none, those of the underlying store error.
func (l *hintList) addError(h here, err error) {
	cures := h.a.curesOf(err)
	if c := s3store.CauseOf(err); c != nil && len(cures) == 0 {
		cures = c.Cures
		for _, line := range c.Advice {
			if len(l.advice) < maxHints && !slices.Contains(l.advice, line) {
				l.advice = append(l.advice, line)
			}
		}
	}
	l.add(h, cures)
}

// add adds the cures of one error.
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
		if len(l.lines[c.Kind]) < maxHints || c.Kind == guard.CureRunAgain {
			l.lines[c.Kind] = append(l.lines[c.Kind], line)
		} else {
			l.more[c.Kind]++
		}
	}
	if then != "" && !slices.Contains(l.then, then) {
		l.then = append(l.then, then)
	}
}

// print prints the hints. sent reports whether the command wrote some objects, in which
// case its arguments were right for those.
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

// hint prints what can be done about an error.
func (a *app) hint(err error) {
	var l hintList
	l.addError(here{a: a}, err)
	l.print(here{a: a}, false)
}

// suggest prints a hint although nothing failed.
func (a *app) suggest(kind guard.CureKind) {
	line, _ := here{a: a}.hint(guard.Cure{Kind: kind})
	a.printHint(line)
}

func (con *console) printHint(line string) {
	fmt.Fprintf(con.stderr, "s3fence: hint: %s\n", printable(oneLine(line)))
}

// peekTimeout limits the time spent reading the counter for a hint.
const peekTimeout = 5 * time.Second

// counterBack reports whether held has a number that the counter can't have issued since
// this command took its token there: the counter has gone back, and no fresh token helps.
func (a *app) counterBack(held *guard.Record) bool {
	ctx, cancel := context.WithTimeout(context.Background(), peekTimeout) // the command may be interrupted
	defer cancel()
	back, err := a.taken.WentBack(ctx, held)
	if err != nil {
		a.log.DebugContext(ctx, "the counter could not be read", "error", err)
	}
	return back
}
