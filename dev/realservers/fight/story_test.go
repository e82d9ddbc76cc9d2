//go:build unix

package fight

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A story is how one write was refused: what its process did, and what others did
// to the same key meanwhile.
type story struct {
	ID, Key   string
	Title     string
	Processes []string // the refused one first
	Steps     []step
	X, Y      float64 // its position in the timelines
	worth     int
	at        time.Time
}

// A step is an event in the column of its process.
type step struct {
	Time   string
	Cells  []cell
	column int
	event  event
}

// A cell is what one process does at a time. An empty one may still say that it is stopped.
type cell struct{ Class, Text string }

const (
	maxStories = 10 // the most telling ones of a fight
	maxOthers  = 3  // processes beside the refused one
	maxRun     = 3  // writes in a row of one process
)

// stories describes the refused writes.
func stories(h history, start time.Time, fight int) (all []story, left int) {
	for i, p := range h.Processes {
		for j, e := range p.Events {
			if e.What == refused {
				all = append(all, newStory(h, i, j, start))
			}
		}
	}
	slices.SortStableFunc(all, func(a, b story) int { return cmp.Compare(b.worth, a.worth) })
	left = max(0, len(all)-maxStories)
	all = all[:len(all)-left]
	slices.SortFunc(all, func(a, b story) int { return a.at.Compare(b.at) })
	for i := range all {
		all[i].ID = fmt.Sprintf("refused-%d-%d", fight+1, i+1)
	}
	return all, left
}

// newStory describes how event j of process i came about.
func newStory(h history, i, j int, start time.Time) story {
	p, e := h.Processes[i], h.Processes[i].Events[j]
	s := story{Key: e.Key, at: e.At, Processes: []string{p.Name}}
	var steps []step
	// Start from the last time that the key was as the process knew it.
	from := j
	for ; from > 0; from-- {
		if x := p.Events[from]; x.What == took || x.Key == e.Key && x.What == made {
			break
		}
	}
	late, paused := false, false
	for _, x := range p.Events[from : j+1] {
		if x.What == refused && x.At != e.At || x.What == made && x.Key != e.Key {
			continue
		}
		if x.Key != "" && x.Key != e.Key && !strings.Contains(x.Key, ".s3fence/") {
			continue
		}
		late = late || x.What == answered && strings.HasPrefix(x.Text, "412")
		paused = paused || x.What == stopped
		steps = append(steps, step{event: x})
	}
	begin := p.Events[from].At
	for k, other := range h.Processes {
		if k == i || len(s.Processes) > maxOthers {
			continue
		}
		column := len(s.Processes)
		did := others(other.Events, e.Key, begin, e.At)
		for _, x := range did {
			steps = append(steps, step{event: x, column: column})
		}
		if len(did) > 0 {
			s.Processes = append(s.Processes, other.Name)
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return a.event.At.Compare(b.event.At) })
	s.Steps = lay(shorten(steps), len(s.Processes), start)
	s.Title = fmt.Sprintf("%s, token %d: %s", e.Key, e.Owner, e.Text)
	if late {
		s.worth += 4
	}
	if paused {
		s.worth += 2
	}
	if len(s.Steps) > 20 {
		s.worth--
	}
	return s
}

// others returns another process's events that are relevant to key: the tokens that it took,
// its writes, and one that it sent but didn't live to report.
func others(events []event, key string, from, to time.Time) (all []event) {
	var unanswered []event
	for _, x := range events {
		switch {
		case x.At.Before(from), x.At.After(to):
		case x.What == took:
			all = append(all, x)
		case x.Key != key:
		case x.What == sent:
			unanswered = []event{x}
		case x.What == made:
			all, unanswered = append(all, x), nil
		case x.What == refused:
			unanswered = nil
		}
	}
	return append(all, unanswered...)
}

// shorten keeps only the first and last of many consecutive writes.
func shorten(steps []step) []step {
	var out []step
	for len(steps) > 0 {
		run := 1
		for run < len(steps) && steps[0].event.What == made && steps[run].event.What == made && steps[run].column == steps[0].column {
			run++
		}
		if run <= maxRun {
			out = append(out, steps[:run]...)
		} else {
			more := steps[1]
			more.event = event{What: "more", At: more.event.At, Text: fmt.Sprintf("%d more writes", run-2)}
			out = append(out, steps[0], more, steps[run-1])
		}
		steps = steps[run:]
	}
	return out
}

// lay puts each step into the column of its process.
func lay(steps []step, columns int, start time.Time) []step {
	off := make([]bool, columns)
	for i := range steps {
		s := &steps[i]
		s.Time = fmt.Sprintf("%.3f s", s.event.At.Sub(start).Seconds())
		switch s.event.What {
		case stopped:
			off[s.column] = true
		case woken:
			off[s.column] = false
		}
		s.Cells = make([]cell, columns)
		for c := range s.Cells {
			if off[c] {
				s.Cells[c].Class = "off"
			}
		}
		s.Cells[s.column] = cell{strings.TrimSpace(s.Cells[s.column].Class + " " + s.event.What), words(s.event)}
	}
	return steps
}

// words describes an event.
func words(e event) string {
	tag := ""
	if e.ETag != "" {
		tag = fmt.Sprintf(", ETag %.8s…", strings.Trim(e.ETag, `"`))
	}
	switch e.What {
	case took:
		return fmt.Sprintf("takes the lease, with token %d", e.Owner)
	case released:
		return "releases the lease"
	case looked:
		if strings.HasPrefix(e.Key, ".s3fence/") {
			return "HEAD of the scope fence: " + e.Text
		}
		return "HEAD: " + e.Text + tag
	case sent:
		return "PUT " + e.Text + tag
	case answered:
		return "answer: " + e.Text
	case made:
		return "wrote " + e.Text + tag
	case refused:
		return "refused, " + e.Text
	case stopped:
		return "stopped (SIGSTOP)"
	case woken:
		return "woken (SIGCONT)"
	}
	return e.Text
}
