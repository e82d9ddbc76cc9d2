package jobs

import (
	"context"
	"fmt"
	"slices"

	"github.com/s3fence/s3fence/cmd/s3fence/internal/cli"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/console"
	"github.com/s3fence/s3fence/cmd/s3fence/internal/report"
	"github.com/s3fence/s3fence/internal/gateway"
	"github.com/s3fence/s3fence/internal/owner"
)

// BypassJSON is what the check for writes that bypassed s3fence has found.
type BypassJSON struct {
	Bypassed     int64    `json:"bypassed,omitempty"`
	BypassedURLs []string `json:"bypassed_urls,omitempty"`
	// Incomplete says why there may be more.
	Incomplete string `json:"bypass_check_incomplete,omitempty"`
}

// ChecksBypass implements [cli.Host].
func (h *Host) ChecksBypass() bool {
	f := h.proc.Cmd.Flags()
	complete, _ := f.GetBool("check-bypass")
	guards, _ := f.GetBool("guard-s3") // only run has the flag
	return (guards || h.limits().attached) && (complete || !f.Changed("check-bypass"))
}

// beginBypassCheck begins the check. complete is the value of --check-bypass, and commands may be nil. The result is nil
// if there is no check.
func beginBypassCheck(ctx context.Context, h *Host, o gateway.Options, complete bool, commands owner.WriteWatcher) (*owner.BypassCheck, error) {
	if !h.ChecksBypass() {
		return nil, nil
	}
	joins := h.scopes.Choice.HasToken() || slices.ContainsFunc(o.Scopes, func(s gateway.Scope) bool { return h.scopes.Choice.InRunOf(s.Session.Token().Scope()) })
	return owner.NewBypassCheck(ctx, o, owner.BypassOptions{
		Complete: complete, File: h.limits().file, Budget: h.limits().deadline.budget, Claimed: !joins, Progress: h.sayChecking,
		MayBeHidden: func(scope, url string) bool { return h.mayBeHidden(ctx, scope, url) }, MayBeFile: h.scopes.Choice.MayBeFile,
		Log: h.out.Log, Commands: commands,
	})
}

// sayChecking explains why the run has not ended with its job.
func (h *Host) sayChecking(listed int64) {
	if !h.out.Quiet {
		fmt.Fprintf(h.out.Stderr, "s3fence: still checking for writes that bypassed s3fence: %s so far\n", report.Count(listed, "object"))
	}
}

func newBypassJSON(b owner.Bypasses) BypassJSON {
	j := BypassJSON{Bypassed: b.Count, BypassedURLs: b.URLs}
	if b.Cause != nil {
		j.Incomplete = cli.NewFailure(b.Cause).Error
	}
	return j
}

// sayBypassed names the objects even under -q, since nothing else shows that they are not protected.
// For the same reason it says if there may be more, unless that is the error with which the run ends.
func sayBypassed(h *Host, j BypassJSON, endsIncomplete bool) {
	if h.out.JSON {
		return
	}
	for _, url := range j.BypassedURLs[:min(len(j.BypassedURLs), shownFindings)] {
		fmt.Fprintf(h.out.Stderr, "s3fence: written without s3fence: %s\n", console.Printable(url))
	}
	if j.Bypassed > shownFindings {
		fmt.Fprintf(h.out.Stderr, "s3fence: and %d more; --json lists up to %d\n", j.Bypassed-shownFindings, maxFindings)
	}
	if j.Incomplete != "" && h.out.Quiet && !endsIncomplete { // otherwise a warning says so
		fmt.Fprintf(h.out.Stderr, "s3fence: the check for writes that bypassed s3fence is incomplete: %s\n", console.Printable(j.Incomplete))
	}
}

// err returns the error for the objects that were found, or nil.
func (j BypassJSON) err() error {
	if j.Bypassed == 0 {
		return nil
	}
	return cli.WithExitCode(fmt.Errorf("%s written without s3fence: %s", report.Count(j.Bypassed, "object"), whichEndpoint), exitUnguarded)
}

// mayBeHidden reports whether an object whose key equals the prefix at url may hide the scope's objects from listings.
func (h *Host) mayBeHidden(ctx context.Context, scope, url string) bool {
	bucket, _, err := cli.ParseURL(url)
	return err == nil && h.scopes.MeantAsPrefix(scope, url) && h.stores.StoreMayHide(ctx, bucket)
}
