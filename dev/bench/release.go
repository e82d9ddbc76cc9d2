package main

import (
	"fmt"
	"slices"
	"strings"
)

const (
	// releasedProgram ends the names of the last release's programs, which the script run puts beside ours.
	releasedProgram = "-released"
	// asReleased ends the names of the contestants that run them.
	asReleased = ", released"
	// tolerated is how much slower or larger than the last release a contestant may be.
	tolerated = 1.1
)

// besideRelease gives each of our contestants a twin of the last release, and the goal of keeping up with it.
func besideRelease(w workload) workload {
	w.goals = slices.Clone(w.goals)
	var all []contestant
	for _, c := range w.contestants {
		all = append(all, c)
		if !strings.HasPrefix(c.name, ours) {
			continue
		}
		twin := c
		twin.name += asReleased
		twin.released = true
		all = append(all, twin)
		w.goals = append(w.goals, wallRatio(c.name, twin.name, tolerated), peakRatio(c.name, twin.name, tolerated))
	}
	w.contestants = all
	return w
}

func peakRatio(who, to string, limit float64) goal {
	return goal{fmt.Sprintf("%s: peak memory at most %.2f x %s", who, limit, to), func(r *results) (string, bool) {
		ratio := r.median(who).Peak / r.median(to).Peak
		return fmt.Sprintf("%.2f", ratio), ratio <= limit
	}}
}

// is reports whether c has this name, or is the twin of the contestant that has.
func (c contestant) is(name string) bool {
	return strings.TrimSuffix(c.name, asReleased) == name
}
