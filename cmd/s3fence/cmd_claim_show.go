package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/s3fence/s3fence/guard"
)

// exclusiveFenceJSON is what stat and claim --show add for the fence of an exclusive scope.
type exclusiveFenceJSON struct {
	Owns []string `json:"owns,omitempty"`
	// Writers are the owner's processes that hold a permit.
	Writers []string `json:"writers,omitempty"`
	// WaitsFor is set until the requests of a former owner are dead, at Quiet.
	WaitsFor string     `json:"waits_for,omitempty"`
	Quiet    *time.Time `json:"quiet,omitempty"`
}

func newExclusiveFenceJSON(f *guard.ExclusiveScope) exclusiveFenceJSON {
	j := exclusiveFenceJSON{Owns: f.Owns}
	for _, p := range f.Permits {
		j.Writers = append(j.Writers, fmt.Sprintf("%s until %s", cmp.Or(p.Name, p.Holder), p.Until.UTC().Format(time.RFC3339)))
	}
	if !f.SharedUntil.IsZero() {
		j.Writers = append(j.Writers, "many processes until "+f.SharedUntil.UTC().Format(time.RFC3339))
	}
	if !f.Date.After(f.Quiet) {
		j.WaitsFor, j.Quiet = f.WaitsFor, when(f.Quiet)
	}
	return j
}

// rows calls row for each line of text.
func (j exclusiveFenceJSON) rows(row func(name, value string)) {
	for _, url := range j.Owns {
		row("owns", url)
	}
	for _, w := range j.Writers {
		row("permit", w)
	}
	if j.Quiet != nil {
		row("waits for", j.WaitsFor+" until "+j.Quiet.Format(time.RFC3339))
	}
}

// showOwner gives the Info of an exclusive scope's fence the owner's number, since the stored
// one only shuts out older releases. It returns that fence, nil for any other object.
func showOwner(ctx context.Context, g *guard.Guard, info *guard.Info) (*guard.ExclusiveScope, error) {
	r := info.Record
	if r == nil || !guard.IsExclusiveFence(info.Metadata) {
		return nil, nil
	}
	root, ok := strings.CutSuffix(info.Key, guard.ScopeFenceKey("", r.Scope))
	if !ok { // a copy of a fence
		return nil, nil
	}
	f, err := guard.New(g.Store(), nil).ExclusiveScope(ctx, g.Store().URL(root), r.Scope) // whatever --root says
	if err != nil {
		return nil, err
	}
	owner := *r
	owner.Number, info.Record = f.Number, &owner
	return f, nil
}
