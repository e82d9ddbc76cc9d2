package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/s3fence/s3fence/dev/bench/rounds"
	"github.com/s3fence/s3fence/internal/engine"
)

// slowRound is how long a round may take before its figure is marked. An adaptive window grows more slowly if an item
// takes longer than this, and shrinks if an item takes four times as long.
const slowRound = 500 * time.Millisecond

const tripLegend = `
Each figure is: sequential round trips / requests / peak MiB. With Python, the memory is that of s3fence's own process.
* marks a run in which one round trip took over half a second, so an adaptive window may have been smaller than usual.
`

type tripResult struct {
	rounds.Count
	peak float64
}

func compareTrips(a, b *tripResult) int {
	return cmp.Or(cmp.Compare(a.Trips, b.Trips), cmp.Compare(len(a.Requests), len(b.Requests)))
}

// A requestKind selects some requests.
type requestKind struct {
	name string
	has  func(rounds.Request) bool
}

var (
	objectPuts = &requestKind{"PUTs", func(r rounds.Request) bool { return r.Operation == http.MethodPut && isForObject(r) }}
	objectGets = &requestKind{"GETs", func(r rounds.Request) bool { return r.Operation == http.MethodGet && isForObject(r) }}
	listings   = &requestKind{"listings", func(r rounds.Request) bool {
		return r.URL.Query().Has("prefix") && !strings.Contains(r.URL.Query().Get("prefix"), engine.OwnPrefix)
	}}
)

// isForObject reports whether a request is for one of the user's objects.
func isForObject(r rounds.Request) bool {
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	return key != "" && !engine.IsOwn(key)
}

func (k *requestKind) count(all []rounds.Request) (n int) {
	for _, r := range all {
		if k.has(r) {
			n++
		}
	}
	return n
}

// cutAtFirstPut keeps the round trips that ended before the first PUT of an object, and their requests.
func (r *tripResult) cutAtFirstPut() error {
	first := slices.IndexFunc(r.Requests, objectPuts.has)
	if first < 0 {
		return errors.New("no object was written")
	}
	r.Trips = r.Requests[first].After
	r.Requests = slices.DeleteFunc(r.Requests, func(q rounds.Request) bool { return q.After >= r.Trips })
	return nil
}

func (r *tripResult) figure(shows *requestKind) string {
	if r == nil {
		return "failed"
	}
	text := fmt.Sprintf("%d / %d / %.0f", r.Trips, len(r.Requests), r.peak)
	if shows != nil {
		text += fmt.Sprintf(" (%d %s)", shows.count(r.Requests), shows.name)
	}
	if r.Longest > slowRound {
		text += " *"
	}
	return text
}

// writeGroup runs the rows of a group, and prints each line when it is known.
func (b *tripBench) writeGroup(ctx context.Context, out io.Writer, g tripGroup) error {
	fmt.Fprintf(out, "\n%s (-only %s)\n\n| row | work |", g.title, g.name)
	for _, c := range b.columns() {
		fmt.Fprintf(out, " %s |", c.title)
	}
	fmt.Fprintf(out, " fastest peer |\n%s|\n", strings.Repeat("|---", len(b.columns())+3))
	for _, row := range g.rows {
		for _, n := range b.sizesOf(row) {
			cells := b.cells(ctx, row, n)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			fmt.Fprintf(out, "| %s | %s | %s |\n", row.name, strings.ReplaceAll(row.title, "$N", strconv.Itoa(n)), strings.Join(cells, " | "))
		}
	}
	return nil
}

// sizesOf returns the values of $N for a row.
func (b *tripBench) sizesOf(row tripRow) (all []int) {
	if len(row.sizes) == 0 {
		return []int{1}
	}
	if b.quick {
		return []int{row.sizes[len(row.sizes)-1].quick}
	}
	for _, s := range row.sizes {
		all = append(all, s.full)
	}
	return all
}

func (b *tripBench) cells(ctx context.Context, row tripRow, n int) (cells []string) {
	for _, c := range b.columns() {
		if row.awsOnly && !c.aws {
			cells = append(cells, "")
			continue
		}
		cells = append(cells, b.repeat(ctx, trial{tripRow: row, column: c, n: n}, c.title).figure(row.shows))
	}
	if len(row.peers) == 0 {
		return append(cells, "")
	}
	name, res := b.fastestPeer(ctx, row, n)
	return append(cells, name+": "+res.figure(row.shows))
}

// requestsShown is how many requests of a round trip are listed.
const requestsShown = 12

// writeRequests lists the requests of each round trip.
func (b *tripBench) writeRequests(label string, res *tripResult) {
	fmt.Fprintf(b.requests, "\n%s\n", label)
	for all := res.Requests; len(all) > 0; {
		n := slices.IndexFunc(all, func(r rounds.Request) bool { return r.After != all[0].After })
		if n < 0 {
			n = len(all)
		}
		for _, r := range all[:min(n, requestsShown)] {
			line := fmt.Sprintf("%4d %s %s %s", r.After+1, r.Operation, r.URL.Path, r.URL.Query().Get("prefix"))
			fmt.Fprintln(b.requests, strings.TrimRight(line, " "))
		}
		if n > requestsShown {
			fmt.Fprintf(b.requests, "%4d and %d more\n", all[0].After+1, n-requestsShown)
		}
		all = all[n:]
	}
}
