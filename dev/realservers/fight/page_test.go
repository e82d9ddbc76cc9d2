//go:build unix

package fight

import (
	"bytes"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

//go:embed page.html
var pageHTML string

//go:embed page.css
var pageCSS string

// draw writes the page of -lease.html: what each process did, and how writes were refused.
// It is one file, which loads nothing and runs no script.
func draw(t *testing.T, fights []history) {
	if *fightPage == "" {
		return
	}
	page, err := render(fights)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(*fightPage, page, 0o644); err != nil {
		t.Fatal(err)
	}
	t.Logf("the page is %s", *fightPage)
}

func render(fights []history) ([]byte, error) {
	hash := sha256.Sum256([]byte(pageCSS))
	v := struct {
		CSS    template.CSS
		CSP    string
		Fights []drawing
	}{
		CSS: template.CSS(pageCSS), //nolint:gosec // our own
		CSP: "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(hash[:]) + "'; base-uri 'none'; form-action 'none'",
	}
	for i, h := range fights {
		v.Fights = append(v.Fights, newDrawing(h, i))
	}
	page, err := template.New("fight").Parse(pageHTML)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = page.Execute(&b, v)
	return b.Bytes(), err
}

// The sizes of the timelines, in SVG units.
const (
	left, width, laneHeight = 76.0, 1100.0, 30.0
)

// A drawing is a fight as it is drawn.
type drawing struct {
	Name, Seed                     string
	Made, Refused, Stopped, Killed int
	Owners, Processes              int
	Lanes                          []lane
	Marks                          []mark
	Width, Height                  float64
	Stories                        []story
	Left                           int // refused writes without a story
	start, end                     time.Time
}

// A lane is the timeline of one fighter's slot. Another process takes over from a killed one.
type lane struct {
	Name string
	Y    float64
	// Stops are drawn over Tokens.
	Tokens, Stops []bar
	Ticks         string // a line for each write that was made
	Kills         []float64
}

// A bar is a period with a token, or one in which the process was stopped.
type bar struct {
	X, W  float64
	Class string
	Title string
}

// A mark is a time on the axis.
type mark struct {
	X    float64
	Text string
}

func newDrawing(h history, number int) drawing {
	d := drawing{Name: h.Name[strings.LastIndex(h.Name, "/")+1:], Seed: fmt.Sprint(h.Seed), Processes: len(h.Processes), Width: left + width + 8}
	for _, p := range h.Processes {
		for _, e := range p.Events {
			if d.start.IsZero() || e.At.Before(d.start) {
				d.start = e.At
			}
			if e.At.After(d.end) {
				d.end = e.At
			}
		}
	}
	d.Lanes = make([]lane, fighters)
	for i := range d.Lanes {
		d.Lanes[i] = lane{Name: fmt.Sprintf("fighter %d", i), Y: float64(i) * laneHeight}
	}
	d.Height = fighters*laneHeight + 20
	for s := 0.0; s <= d.end.Sub(d.start).Seconds(); s += max(1, float64(int(d.end.Sub(d.start).Seconds()/12))) {
		d.Marks = append(d.Marks, mark{d.x(d.start.Add(time.Duration(s * float64(time.Second)))), fmt.Sprintf("%.0f s", s)})
	}
	owners := make(map[int64]bool)
	for _, p := range h.Processes {
		d.process(p, owners)
	}
	d.Owners = len(owners)
	d.Stories, d.Left = stories(h, d.start, number)
	for i := range d.Stories {
		s := &d.Stories[i]
		s.X, s.Y = d.x(s.at), d.Lanes[placeOf(s.Processes[0])].Y+7
	}
	return d
}

func (d *drawing) x(at time.Time) float64 {
	return left + width*float64(at.Sub(d.start))/float64(max(1, d.end.Sub(d.start)))
}

// process draws one process into the lane of its slot.
func (d *drawing) process(p process, owners map[int64]bool) {
	l := &d.Lanes[placeOf(p.Name)]
	var ticks strings.Builder
	var token, stop event
	end := func(bars *[]bar, open *event, at time.Time, class, title string) {
		if !open.At.IsZero() {
			x := d.x(open.At)
			*bars = append(*bars, bar{x, max(1, d.x(at)-x), class, fmt.Sprintf("%s, from %.3f s to %.3f s", title, open.At.Sub(d.start).Seconds(), at.Sub(d.start).Seconds())})
		}
		*open = event{}
	}
	held := func(at time.Time) {
		end(&l.Tokens, &token, at, fmt.Sprintf("token o%d", token.Owner%8), fmt.Sprintf("%s with token %d", p.Name, token.Owner))
	}
	last := d.start
	for _, e := range p.Events {
		last = e.At
		switch e.What {
		case took:
			held(e.At)
			token = e
			owners[e.Owner] = true
		case released:
			held(e.At)
		case stopped:
			d.Stopped++
			stop = e
		case woken:
			end(&l.Stops, &stop, e.At, "stop", p.Name+" stopped")
		case killed:
			d.Killed++
			l.Kills = append(l.Kills, d.x(e.At))
		case made:
			d.Made++
			fmt.Fprintf(&ticks, "M%.1f %gv8", d.x(e.At), l.Y+17)
		case refused:
			d.Refused++
		}
	}
	held(last)
	end(&l.Stops, &stop, last, "stop", p.Name+" stopped")
	l.Ticks += ticks.String()
}

// placeOf returns the slot number in a fighter's name.
func placeOf(name string) (place int) {
	_, _ = fmt.Sscanf(name, "fighter-%d", &place) // ring.round assigns the names
	return place
}

// A writer is stopped between its HEAD and its PUT, and another takes over: the page shows
// both, in chronological order.
func TestPage(t *testing.T) {
	start := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC)
	at := func(ms int, e event) event {
		e.At = start.Add(time.Duration(ms) * time.Millisecond)
		return e
	}
	page, err := render([]history{{Name: "TestLeaseFight/unique", Seed: 7, Processes: []process{
		{"fighter-0-0", []event{
			at(0, event{What: begun}),
			at(10, event{What: took, Owner: 1}),
			at(20, event{What: looked, Owner: 1, Key: "k1", Text: "404 Not Found"}),
			at(30, event{What: stopped}),
			at(2000, event{What: woken}),
			at(2010, event{What: sent, Owner: 1, Key: "k1", Text: "1.1, If-None-Match: *"}),
			at(2020, event{What: answered, Owner: 1, Key: "k1", Text: "412 Precondition Failed"}),
			at(2030, event{What: looked, Owner: 1, Key: "k1", Text: "2.1", ETag: `"0123456789abcdef"`}),
			at(2040, event{What: refused, Owner: 1, Key: "k1", Text: "stale: the object holds 2.1"}),
		}},
		{"fighter-1-0", []event{
			at(1500, event{What: took, Owner: 2}),
			at(1600, event{What: made, Owner: 2, Key: "k0", Text: "2.1"}),
			at(1650, event{What: sent, Owner: 2, Key: "k1", Text: "2.1, If-None-Match: *"}),
			at(1700, event{What: made, Owner: 2, Key: "k1", Text: "2.1", ETag: `"0123456789abcdef"`}),
			at(1750, event{What: sent, Owner: 2, Key: "k1", Text: "2.2, If-Match", ETag: `"0123456789abcdef"`}), // killed
		}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	cells := regexp.MustCompile(`<td[^>]*>([^<]*)</td>`).FindAllStringSubmatch(string(page), -1)
	var got []string
	for row := range slices.Chunk(cells, 3) { // the time, and two processes
		got = append(got, row[0][1]+"|"+row[1][1]+"|"+row[2][1])
	}
	want := []string{
		"0.010 s|takes the lease, with token 1|",
		"0.020 s|HEAD: 404 Not Found|",
		"0.030 s|stopped (SIGSTOP)|",
		"1.500 s||takes the lease, with token 2",
		"1.700 s||wrote 2.1, ETag 01234567…",
		"1.750 s||PUT 2.2, If-Match, ETag 01234567…",
		"2.000 s|woken (SIGCONT)|",
		"2.010 s|PUT 1.1, If-None-Match: *|",
		"2.020 s|answer: 412 Precondition Failed|",
		"2.030 s|HEAD: 2.1, ETag 01234567…|",
		"2.040 s|refused, stale: the object holds 2.1|",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if strings.Count(string(page), `<circle class="late"`) != 1 {
		t.Error("no way from the time line to the refused write")
	}
}
